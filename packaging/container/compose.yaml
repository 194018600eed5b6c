# Three nodes and an application on one host, for development.
# docs/recipes/in-containers.md shows how to build the image and create the secrets.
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
  secrets: [cluster.key, ca.pem, node.pem, node.key]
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
  # Two instances, of which one leads. Replace the image and the command with your own: the SDKs read the same variables.
  app:
    image: membership
    pull_policy: never
    restart: unless-stopped
    cap_drop: [ALL]
    deploy: { replicas: 2 }
    entrypoint: [mbr, lock, run, leader, --lease, 10s, --, sh, -c, "echo leading; exec sleep infinity"]
    environment:
      MBR_SOCKET: https://n1:7801,https://n2:7801,https://n3:7801
      MBR_TLS_CA: /run/secrets/ca.pem
      MBR_TLS_CERT: /run/secrets/app.pem
      MBR_TLS_KEY: /run/secrets/app.key
    secrets: [ca.pem, app.pem, app.key]
    depends_on:
      n1: { condition: service_healthy }

configs:
  configuration: { file: membership.yaml }

# A file keeps its owner and mode in the container. A key must belong to the container's root, with mode 0600 or 0440.
secrets:
  cluster.key: { file: cluster.key }
  ca.pem: { file: pki/ca.pem }
  node.pem: { file: pki/node.pem }
  node.key: { file: pki/node.key }
  app.pem: { file: pki/app.pem }
  app.key: { file: pki/app.key }

volumes:
  n1:
  n2:
  n3:
