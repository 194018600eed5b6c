cluster: growing
key_file: cluster.key
timing: lan
quorum: { allow_downscale: true, expected_votes: 3, tie_breaker: [n2, n1] }
nodes:
  - { name: n1, id: 1, links: ["10.0.0.1:5405"] }
  - { name: n2, id: 2, links: ["10.0.0.2:5405"] }
  - { name: n3, id: 3, links: ["10.0.0.3:5405"] }
