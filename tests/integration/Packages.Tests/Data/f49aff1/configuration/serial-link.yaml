cluster: serial
key_file: cluster.key
link_priorities: [2, 1]
link_rates: [any, 115200baud]
quorum: { tie_breaker: lowest }
nodes:
  - { name: n1, id: 1, links: ["10.0.0.1:5405", "10.0.1.1:5405"] }
  - { name: n2, id: 2, links: ["10.0.0.2:5405", "10.0.1.2:5405"] }
