// gateway SOCKET_DIRECTORY HOST: serves the shop on port 5409 of that loopback address.
import { createServer } from "node:http";
import { connect } from "@corosync/client";
import { createHttpListener } from "@corosync/service/http";
import { service } from "./service.mjs";

const [socketDirectory, host] = process.argv.slice(2);
const cluster = await connect({ socketDirectory, reconnect: true });
const listener = createHttpListener(cluster.service(service), {
  operations: ["place", "all"],
  authorize: () => "ann",
});
createServer(listener).listen(5409, host, () => console.log("ready"));
