cluster: witnessed
key_file: cluster.key
quorum:
  expected_votes_tracking: true
  witness: { address: "10.0.0.9:5403", algorithm: ffsplit, ca_file: tls/ca.pem, certificate_file: tls/node.pem, key_file: tls/node.key }
nodes:
  - { name: n1, id: 1, links: ["10.0.0.1:5405"] }
  - { name: n2, id: 2, links: ["10.0.0.2:5405"] }
