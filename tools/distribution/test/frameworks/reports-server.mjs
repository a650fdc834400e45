// An instance with one client in the room "reports". It prints what the client receives.
import { once } from "node:events";
import { createServer } from "node:http";
import { socketIoAdapter } from "@corosync/adapters/socket.io";
import { openCluster } from "@corosync/embedded";
import { Server } from "socket.io";
import { io as connect } from "socket.io-client";

const { SELF: self, PEERS, CLUSTER_SECRET: secret, STATE_DIRECTORY: stateDirectory } = process.env;
const socketDirectory = `${stateDirectory}/sockets`;
const cluster = await openCluster({ self, peers: PEERS.split(","), secret, stateDirectory, socketDirectory });
const http = createServer().listen(0, "127.0.0.1");
await once(http, "listening");
const io = new Server(http, { adapter: await socketIoAdapter(cluster) });
io.on("connection", (socket) => socket.join("reports"));
connect(`http://127.0.0.1:${http.address().port}`).onAny((...event) => console.log(JSON.stringify(event)));
while ((await io.in("reports").fetchSockets()).length < 2)
  await new Promise((resolve) => setTimeout(resolve, 50));
console.log("both clients are connected");
