# Three daemons. README.md says how to start them.

x-node: &node
  build:
    context: ../..
    dockerfile: examples/daemon-container/Dockerfile
  init: true
  restart: unless-stopped
  secrets: [authkey]

services:
  node-1:
    <<: *node
    hostname: node-1
    volumes: ["node-1:/var/lib/corosync", "./corosync.conf:/etc/corosync/corosync.conf:ro"]
  node-2:
    <<: *node
    hostname: node-2
    volumes: ["node-2:/var/lib/corosync", "./corosync.conf:/etc/corosync/corosync.conf:ro"]
  node-3:
    <<: *node
    hostname: node-3
    volumes: ["node-3:/var/lib/corosync", "./corosync.conf:/etc/corosync/corosync.conf:ro"]

secrets:
  authkey: { file: "${AUTHKEY:-authkey}" }

volumes:
  node-1:
  node-2:
  node-3:
