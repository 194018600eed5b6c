cluster: pair
key_file: cluster.key
timing: fast
link_policy: active
quorum: { mode: two-node, wait_for_all: true }
nodes:
  - { name: n1, id: 1, links: ["10.0.0.1:5405"] }
  - { name: n2, id: 2, links: ["10.0.0.2:5405"] }
api: { page: "127.0.0.1:7800", page_shows: names }
telemetry: { otlp: "http://127.0.0.1:4318", protocol: http }
resources:
  - { name: script, type: script, script: /bin/true, status: exit-code, split: serve-both }
