# Build it in the root of the checkout: docker build -f examples/daemon-container/Dockerfile -t corosync .
FROM node:26.15.1-slim AS build
COPY . /checkout
WORKDIR /checkout
RUN npm run build
RUN mkdir /app && echo {} >/app/package.json \
  && npm run install-into -- /app @corosync/daemon @corosync/tools

FROM node:26.15.1-slim
COPY --from=build /app /app
RUN install -d -m 700 -o node -g node /var/lib/corosync
USER 1000:1000
ENV PATH=/app/node_modules/.bin:$PATH COROSYNC_SOCKET_DIR=/var/lib/corosync
CMD ["corosync", "-f", "-l", "corosync.pid"]
