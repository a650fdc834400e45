/** Runs a node in this thread with the options that a module exports. The program connects through message ports. */
import { type MessagePort, parentPort, workerData } from "node:worker_threads";
import { type PortServer, servePorts } from "@corosync/ipc";
import { type NodeOptions, startNode } from "./start-node.ts";

const program = parentPort!;
const { default: options } = (await import(workerData)) as { readonly default?: NodeOptions };
if (options === undefined)
  throw new TypeError(`${workerData}: the default export must be the options of a node`);
const servers = new Map<string, PortServer>();
const { leave } = await startNode(options, (service, handler) => {
  const served = servePorts({ service, handler });
  servers.set(service, served);
  return served.server;
});
program.on("message", async (message: "end" | { readonly service: string; readonly port: MessagePort }) => {
  if (message !== "end") servers.get(message.service)?.accept(message.port);
  else {
    await leave();
    process.exit();
  }
});
// When the ring has failed there is nothing left to do here, and the thread ends.
program.unref();
program.postMessage("ready");
