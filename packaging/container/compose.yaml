# Three nodes on one host, for development. docs/recipes/in-containers.md shows how to build the image and create cluster.key.
name: membership

x-node: &node
  image: membership
  pull_policy: never
  restart: unless-stopped
  stop_grace_period: 90s
  cap_drop: [ALL]
  cap_add: [SYS_NICE]
  tmpfs: [/run/membership]
  configs:
    - { source: configuration, target: /etc/membership/membership.yaml }
  secrets: [cluster.key]
  healthcheck:
    test: [CMD, mbr, check, quorum]
    interval: 5s
    start_period: 60s

services:
  n1:
    <<: *node
    hostname: n1
    volumes: ["n1:/var/lib/membership"]
  n2:
    <<: *node
    hostname: n2
    volumes: ["n2:/var/lib/membership"]
  n3:
    <<: *node
    hostname: n3
    volumes: ["n3:/var/lib/membership"]

configs:
  configuration: { file: membership.yaml }

# The file keeps its owner and mode in the container. It must belong to the container's root, with mode 0600 or 0440.
secrets:
  cluster.key: { file: cluster.key }

volumes:
  n1:
  n2:
  n3:
