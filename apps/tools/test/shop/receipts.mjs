// receipts SOCKET_DIRECTORY FOLDER: writes one receipt for each event, as a link from the event's id to its order.
import { symlink } from "node:fs/promises";
import { join } from "node:path";
import { connect } from "@corosync/client";
import { service } from "./service.mjs";

const [socketDirectory, folder] = process.argv.slice(2);
const cluster = await connect({ socketDirectory, reconnect: true });
const receipts = await cluster.service(service).subscribe({ consumer: "receipts" });
console.log("ready");
for await (const delivery of receipts) {
  if (delivery.type === "missed") throw new Error(delivery.reason);
  await symlink(delivery.event.order, join(folder, delivery.id)).catch((error) => {
    if (error.code !== "EEXIST") throw error;
  });
  delivery.acknowledge();
}
