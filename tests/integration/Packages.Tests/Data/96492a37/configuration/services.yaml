cluster: services
key_file: cluster.key
nodes:
  - { name: n1, id: 1, links: ["10.0.0.1:5405"] }
  - { name: n2, id: 2, links: ["10.0.0.2:5405"] }
  - { name: n3, id: 3, links: ["10.0.0.3:5405"] }
alerts:
  - { name: plain, format: json, url: "https://hooks.example.com/events", events: [problem-began, incident-ended] }
  - { name: monitor, format: alertmanager, url: "https://monitor.example.com:9093/api/v2/alerts", ca_file: tls/ca.pem }
  - { name: pager, format: pagerduty, url: "https://pager.example.com/v2/enqueue", routing_key: "${secret_file:secret}" }
  - { name: chat, format: teams, url: "https://chat.example.com/workflow" }
resources:
  - name: front
    type: ip
    address: 10.0.0.100/24
    conflict_check: false
    probes: [{ command: [/bin/true], required: true, run_on: [n1, 2] }]
  - name: notify
    type: hook
    with: front
    started: [/bin/true, master]
    stopped: [/bin/true, backup]
    faulted: [/bin/true, fault]
    on_standby: true
    run_on: n1
    wait: false
