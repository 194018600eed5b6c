cluster: services
key_file: cluster.key
nodes:
  - { name: n1, id: 1, links: ["10.0.0.1:5405"] }
  - { name: n2, id: 2, links: ["10.0.0.2:5405"] }
  - { name: n3, id: 3, links: ["10.0.0.3:5405"] }
alerts:
  - { name: ops, mail: [ops@example.com, night@example.com], user: nobody, timeout: 20s, retry_for: 2h }
  - name: pager
    url: "https://pager.example.com/events"
    headers: { Authorization: "Bearer ${secret_file:secret}" }
    events: [node-lost, node-fenced, resource-moved, resource-failed, problem-began, problem-ended]
  - { name: ticket, command: [/bin/true, --queue, cluster] }
resources:
  - { name: front, type: ip, address: 10.0.0.100/24, probes: [{ command: [/bin/true], required: true }] }
  - { name: back, type: ip, address: 10.0.0.101/24, same_node_as: front }
  - { name: notify, type: hook, started: [/bin/true, master], stopped: [/bin/true, backup], wait: false, with: front }
  - { name: legacy, type: script, script: /bin/true, grace: 5s }
