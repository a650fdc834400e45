# Build it in the root of the checkout: docker build -f examples/chat/Dockerfile -t chat .
FROM node:26-slim AS build
COPY . /checkout
WORKDIR /checkout
RUN npm run build
RUN cp -r examples/chat /app \
  && npm run install-into -- /app @corosync/adapters @corosync/embedded @corosync/lock @corosync/replica

FROM node:26-slim
COPY --from=build /app /app
RUN install -d -o node -g node /var/lib/chat
USER 1000:1000
ENV NODE_ENV=production STATE_DIRECTORY=/var/lib/chat COROSYNC_SOCKET_DIR=/var/lib/chat/sockets
ENV PATH=/app/node_modules/.bin:$PATH
CMD ["node", "/app/server.mjs"]
