cluster: network
key_file: cluster.key
quorum:
  witness: { address: "10.0.0.8:5403", algorithm: lms, ca_file: tls/ca.pem, certificate_file: tls/node.pem, key_file: tls/node.key, tie_breaker: highest }
nodes:
  - { name: n1, id: 1, links: ["10.0.0.1:5405"] }
  - { name: n2, id: 2, links: ["10.0.0.2:5405"] }
  - { name: n3, id: 3, links: ["10.0.0.3:5405"] }
resources:
  - { name: gateway, type: ip, address: 10.0.0.100/24, interface: eth0, mac: virtual, health: { tcp: "127.0.0.1:80" }, start_timeout: 30s }
  - { name: uplink, type: route, to: default, via: 10.0.0.254, interface: eth0, source: 10.0.0.100, table: 7, metric: 10, with: gateway }
  - name: vrrp2
    type: ip
    address: 10.0.0.101/24
    vrrp: { id: 51, version: 2, priority: 200, interval: 2s, peers: [10.0.0.9], preempt: false, secret_file: secret }
  - { name: follower, type: ip, address: 10.0.0.102/24, vrrp: vrrp2, with: vrrp2 }
  - { name: vrrp3-auto, type: ip, address: 10.0.0.103/24, vrrp: { id: 52, version: 3, checksum: auto } }
  - { name: vrrp3-pseudo, type: ip, address: 10.0.0.104/24, vrrp: { id: 53, version: 3, checksum: pseudo-header } }
  - { name: vrrp3-plain, type: ip, address: 10.0.0.105/24, vrrp: { id: 54, version: 3, checksum: plain } }
  - { name: carp, type: ip, address: 10.0.0.106/24, carp: { id: 55, base: 2, skew: 10, peers: [10.0.0.9], preempt: false, secret_file: secret } }
  - name: direct
    type: balancer
    with: gateway
    ports: [80, 443]
    protocol: tcp
    method: direct
    scheduler: hash
    persistence: 5m
    idle_timeout: 10m
    on_failure: drain
    fallback: 10.0.0.20
    health: { http: /ready, expect: ready, every: 2s, timeout: 1s, fall: 2, rise: 2, status: 2xx, host: web.example, port: 8080 }
    servers:
      - 10.0.0.11
      - { address: 10.0.0.12, weight: 2, on_failure: remove, health: { https: /ready, ca_file: /etc/ssl/ca.pem, address: 10.0.1.12 } }
      - { address: 10.0.0.13, on_failure: drain, health: { https: /ready, verify: false } }
      - { address: 10.0.0.14, health: { command: [/bin/true], user: daemon, group: daemon } }
      - { address: 10.0.0.15, health: { tcp: 8080 } }
      - { address: 10.0.0.16, health: none }
  - name: nat
    type: balancer
    with: gateway
    ports: 53
    protocol: udp
    method: nat
    scheduler: round-robin
    on_failure: remove
    health: none
    servers: [{ address: 10.0.1.31, port: 5353 }]
    fallback: { address: 10.0.1.32, port: 5353 }
  - { name: by-source, type: balancer, with: gateway, ports: 25, scheduler: source, servers: [10.0.0.11], health: { tcp: true } }
