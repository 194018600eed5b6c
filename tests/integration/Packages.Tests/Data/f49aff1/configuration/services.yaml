cluster: services
key_file: cluster.key
quorum:
  witness: { address: "witness.example:5403", algorithm: lms, key_id: 1, tie_breaker: [n2, n1], fingerprint: "0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef" }
nodes:
  - name: n1
    id: 1
    links: ["10.0.0.1:5405", "10.0.1.1:5405"]
    has: { rack: a, memory: 32 }
    fence: { agent: /bin/false, cuts: power, secret_files: { community: secret } }
  - { name: n2, id: 2, links: ["10.0.0.2:5405", "10.0.1.2:5405"], has: { rack: b, memory: 16 } }
  - { name: n3, id: 3, links: ["10.0.0.3:5405", "10.0.1.3:5405"] }
api: { tcp: "10.0.0.0/24:7801", allow_tls12: true, page: "127.0.0.1:7800", page_shows: names, page_hosts: [cluster.example] }
resources:
  - { name: cache, type: systemd, unit: memcached, copies: all, health: { tcp: "127.0.0.1:11211" } }
  - { name: unit, type: systemd, unit: nginx, with_copy: cache, only: { rack: [a, b] }, needs: { memory: 12 }, check_command: [/bin/true] }
  - name: script
    type: script
    script: /bin/true
    monitor: false
    user: daemon
    group: daemon
    check_command: [/bin/true]
  - { name: checked-script, type: script, script: /bin/true, health: { command: [/bin/true], user: daemon, group: daemon } }
  - name: process
    type: process
    command: [/bin/sleep, "600"]
    user: daemon
    group: daemon
    health: { http: "http://127.0.0.1/", every: 2s, timeout: 1s, fall: 2, rise: 2, status: [2xx, 301], host: web.example, kill_after: 3s }
  - name: hook
    type: hook
    with: process
    started: [/bin/true]
    user: daemon
    group: daemon
    health: { https: "https://127.0.0.1/", ca_file: /etc/ssl/ca.pem }
    start_timeout: 30s
  - { name: checked-hook, type: hook, with: process, started: [/bin/true], check_command: [/bin/true], check: 5s, check_timeout: 4s }
  - name: agent
    type: ocf
    agent: "example:service"
    parameters: { pattern: "a|b" }
    shell_parameters: [pattern]
    secret_files: { password: /nonexistent/service.secret }
    environment: { A: b }
    check_level: 10
    validate: false
    check: 5s
    check_timeout: 4s
    start_timeout: 30s
    check_command: [/bin/true]
  - { name: roles, type: ocf, agent: "ocf:example:roles", copies: [n1, n2], roles: true, may_lose_writes: true }
  - { name: checked-agent, type: ocf, agent: "example:service", health: { https: "https://127.0.0.1/", verify: false } }
  - name: podman
    type: container
    runtime: podman
    image: localhost/wiki
    command: [/usr/bin/httpd, -f]
    environment: { A: b }
    volumes: ["/srv/wiki:/data:ro"]
    ports: ["80:8080"]
    network: backend
    arguments: [--read-only]
    check: 5s
    check_timeout: 4s
    start_timeout: 30s
    check_command: [/bin/true]
  - { name: docker, type: container, runtime: docker, image: localhost/wiki, health: { tcp: "127.0.0.1:8080" } }
  - { name: nspawn, type: container, runtime: nspawn, image: /var/lib/machines/wiki }
