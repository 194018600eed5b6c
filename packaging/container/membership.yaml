# yaml-language-server: $schema=../schema/membership.schema.json
# The configuration of compose.yaml. Each container selects its node by its host name.
cluster: example
key_file: /run/secrets/cluster.key
nodes:
  - { name: n1, id: 1, links: ["n1:5405"] }
  - { name: n2, id: 2, links: ["n2:5405"] }
  - { name: n3, id: 3, links: ["n3:5405"] }
api:
  tcp: "0.0.0.0:7801"
  tls: { ca: /run/secrets/ca.pem, certificate: /run/secrets/node.pem, key: /run/secrets/node.key }
  roles: { app: ["cert:app"] }
