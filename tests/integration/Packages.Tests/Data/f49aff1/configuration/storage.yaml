cluster: storage
key_file: cluster.key
quorum:
  witness: { address: "10.0.0.8:5403", algorithm: lms, ca_file: tls/ca.pem, certificate_file: tls/node.pem, key_file: tls/node.key, tie_breaker: none }
nodes:
  - { name: n1, id: 1, links: ["10.0.0.1:5405"] }
  - { name: n2, id: 2, links: ["10.0.0.2:5405"] }
  - { name: n3, id: 3, links: ["10.0.0.3:5405"] }
resources:
  - { name: disk, type: drbd, resource: example, copies: [n1, n2] }
  - name: data
    type: mount
    device: /dev/drbd0
    at: /srv/data
    fstype: ext4
    options: [noatime]
    fsck: always
    with: disk
    check: 5s
    check_timeout: 4s
    start_timeout: 30s
    check_command: [/bin/true]
  - { name: labelled, type: mount, device: "LABEL=logs", at: /srv/logs, fsck: never, health: { command: [/bin/true] } }
  - { name: identified, type: mount, device: "UUID=0f6d2c1e-52b7-4c0e-9d35-7a1b8e4f9c20", at: /srv/mail, fsck: auto }
  - { name: homes, type: mount, device: "filer:/export/home", at: /srv/home, options: [hard], copies: all }
  - { name: bound, type: mount, device: /srv/data/www, at: /var/www, options: [bind], with: data }
  - name: db
    type: postgresql
    copies: all
    data: /var/lib/postgresql/15/main
    config: /etc/postgresql/15/main/postgresql.conf
    bin: /usr/lib/postgresql/15/bin
    user: postgres
    port: 5433
    listen: "*"
    replication: { user: copier, secret_file: secret }
    min_in_sync: 2
    async: [n3]
    max_stall: 10s
    max_retained_wal: 1GiB
    check_timeout: 20s
