cluster: services
key_file: cluster.key
timing: { token: 1s, grace: 15s }
dscp: 46
nodes:
  - { name: n1, id: 1, links: ["10.0.0.1:5405"] }
  - { name: n2, id: 2, links: ["10.0.0.2:5405"] }
  - { name: n3, id: 3, links: ["10.0.0.3:5405"] }
api: { lock_lease_max: 5m, login: { listen: "10.0.0.0/24:7443", configure: true, session: 1h } }
resources:
  - name: process
    type: process
    command: [/bin/sleep, "600"]
    exclusive: true
    freeze: false
    probes: [{ command: [/bin/true], every: 3s, timeout: 2s, fall: 2, rise: 2, weight: 20 }, { command: [/bin/true, uplink] }]
    probe_tolerance: 10
  - { name: agent, type: ocf, agent: "example:service", trust_stop: true, with: process, critical: false }
  - { name: dlm, type: ocf, agent: "membership:dlm", copies: all }
  - { name: shared, type: mount, device: /dev/shared/one, at: /srv/one, fstype: gfs2, copies: all, with_copy: dlm }
  - { name: also-shared, type: mount, device: /dev/shared/two, at: /srv/two, fstype: ocfs2, copies: all, with_copy: dlm }
  - name: db
    type: postgresql
    copies: all
    data: /var/lib/postgresql/15/main
    replication: { user: copier, secret_file: secret }
    parameters: { work_mem: 8MB }
    log: /var/log/postgresql/db.log
    max_copy_rate: 10MiB
  - { name: readers, type: ip, address: 10.0.0.101/24, with_secondary: db }
