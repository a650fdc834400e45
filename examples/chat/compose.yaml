# Three instances on ports 8081 to 8083. README.md says how to start them.

x-environment: &environment
  PEERS: chat-0,chat-1,chat-2
  CLUSTER_SECRET: ${CLUSTER_SECRET:?create one with openssl rand -base64 32}
  COOKIE_SECRET: ${COOKIE_SECRET:?create one with openssl rand -base64 32}

x-instance: &instance
  build:
    context: ../..
    dockerfile: examples/chat/Dockerfile
  init: true
  restart: unless-stopped
  healthcheck:
    test: [CMD, node, -e, "fetch('http://127.0.0.1:8080/ready').then((r) => process.exit(r.ok ? 0 : 1))"]
    interval: 5s

services:
  chat-0:
    <<: *instance
    environment: { <<: *environment, SELF: chat-0 }
    ports: ["127.0.0.1:8081:8080"]
    volumes: ["chat-0:/var/lib/chat"]
  chat-1:
    <<: *instance
    environment: { <<: *environment, SELF: chat-1 }
    ports: ["127.0.0.1:8082:8080"]
    volumes: ["chat-1:/var/lib/chat"]
  chat-2:
    <<: *instance
    environment: { <<: *environment, SELF: chat-2 }
    ports: ["127.0.0.1:8083:8080"]
    volumes: ["chat-2:/var/lib/chat"]

volumes:
  chat-0:
  chat-1:
  chat-2:
