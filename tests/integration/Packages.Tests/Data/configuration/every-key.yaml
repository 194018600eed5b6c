cluster: web
key_file: cluster.key
timing: { token: 1s, consensus: 2s, link_down: 600ms }
link_policy: passive
link_priorities: [2, 1]
datagram_max: 1400B
ring: { message_max: 1MiB, queue: 8MiB, window: 512KiB, visit: 128KiB, post_token: 8KiB, window_frames: 16384 }
quorum:
  mode: majority
  wait_for_all: false
  start_wait: 30s
  tie_breaker: none
  witness:
    address: "10.0.0.9:5403"
    algorithm: lms
    votes: 1
    ca_file: tls/ca.pem
    certificate_file: tls/node.pem
    key_file: tls/node.key
    timeout: 10s
    heuristics: [/bin/true]
    heuristics_timeout: 5s
    tie_breaker: lowest
nodes:
  - name: n1
    id: 1
    votes: 1
    links: ["10.0.0.1:5405", "10.0.1.1:5405"]
    watchdog: { device: /dev/watchdog, trusted: true }
    fence: { agent: /bin/false, cuts: power, secret_file: secret, off_within: 20s, after: "off", plug: 1 }
  - name: n2
    id: 2
    links: ["10.0.0.2:5405", "10.0.1.2:5405"]
    fence:
      - [{ agent: /bin/false, cuts: power, plug: 2, after: "on" }, { agent: /bin/false, cuts: power, plug: 12 }]
  - { name: n3, id: 3, links: ["10.0.0.3:5405", "10.0.1.3:5405"] }
fencing: { delay: 30s, for_locks: true }
api:
  socket: /run/membership/api.sock
  tcp: "10.0.0.0/24:7801"
  tls: { ca: tls/ca.pem, certificate: tls/node.pem, key: tls/node.key }
  roles: { read: [others], app: ["cert:app"], operate: ["group:root"], admin: ["user:root"] }
  page: "127.0.0.1:7800"
  page_shows: reasons
telemetry: { otlp: "http://127.0.0.1:4317", protocol: grpc, interval: 10s, traces: false, groups: [orders] }
resources:
  - { name: address, type: ip, address: 10.0.0.100/24, interface: eth0, prefer: [n1, n2], only: [n1, n2], failback: after 10m, probes: [/bin/true] }
  - { name: unit, type: systemd, unit: nginx, with: address, check: 5s, check_timeout: 4s, start_timeout: 30s, stop_timeout: 30s, restarts: 2 }
  - name: script
    type: script
    script: /bin/true
    arguments: [r0]
    status: text
    environment: { A: b }
    check: 5s
    check_timeout: 4s
    start_timeout: 30s
    after: [address]
    failback: never
  - name: process
    type: process
    command: [/bin/sleep, "600"]
    directory: /
    check_command: [/bin/true]
    check: 5s
    check_timeout: 4s
    start_timeout: 30s
    environment: { A: b }
    apart_from: [script]
    exclusive: true
    on_stop_failure: block
  - { name: hook, type: hook, with: address, started: [/bin/true], stopped: [/bin/true], environment: { A: b } }
  - { name: consumer, type: consumer, prefer: n2, failback: always, exclusive: true, on_stop_failure: fence }
