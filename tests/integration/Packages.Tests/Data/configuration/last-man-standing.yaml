cluster: shrinking
key_file: cluster.key
timing: wan
link_policy: round-robin
quorum: { mode: last-man-standing, last_man_standing_window: 20s, tie_breaker: highest, wait_for_all: true }
nodes:
  - { name: n1, id: 1, links: ["10.0.0.1:5405"] }
  - { name: n2, id: 2, links: ["10.0.0.2:5405"] }
  - { name: n3, id: 3, links: ["10.0.0.3:5405"] }
api: { page_shows: nothing }
