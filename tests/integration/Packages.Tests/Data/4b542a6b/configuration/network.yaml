cluster: network
key_file: cluster.key
nodes:
  - { name: n1, id: 1, links: ["10.0.0.1:5405"] }
  - { name: n2, id: 2, links: ["10.0.0.2:5405"] }
  - { name: n3, id: 3, links: ["n3.example:5405"] }
resources:
  - { name: gateway, type: ip, address: 10.0.0.100/24 }
  - name: mail
    type: balancer
    with: gateway
    ports: 25
    method: direct
    local_clients: true
    min_servers: 2
    health: { smtp: true }
    notify: { server_up: [/bin/true], server_down: [/bin/true], available: [/bin/true], unavailable: [/bin/true] }
    servers:
      - 10.0.0.11
      - { address: 10.0.0.12, health: { smtp: director.example }, notify: { server_up: [/bin/true, up], server_down: [/bin/true, down] } }
  - { name: web, type: balancer, with: gateway, ports: [80, 8000-8010], method: nat, source_nat: [10.0.1.0/24], servers: [10.0.1.11] }
  - name: names
    type: balancer
    with: gateway
    ports: 53
    protocol: udp
    method: nat
    source_nat: true
    health: { dns: zone.example }
    servers:
      - { address: 10.0.1.21, health: { dns: zone.example, record: A } }
      - { address: 10.0.1.22, health: { dns: zone.example, record: AAAA } }
      - { address: 10.0.1.23, health: { dns: zone.example, record: CNAME } }
      - { address: 10.0.1.24, health: { dns: zone.example, record: MX } }
      - { address: 10.0.1.25, health: { dns: zone.example, record: NS } }
      - { address: 10.0.1.26, health: { dns: zone.example, record: PTR } }
      - { address: 10.0.1.27, health: { dns: zone.example, record: SOA } }
      - { address: 10.0.1.28, health: { dns: zone.example, record: SRV } }
      - { address: 10.0.1.29, health: { dns: zone.example, record: TXT } }
