import { once } from "node:events";
import { MessageChannel, Worker } from "node:worker_threads";
import type { Cluster } from "@corosync/client";
import { CsError, connectPort } from "@corosync/ipc";
import { connectNode } from "./connect-node.ts";

/** The entry module of the thread. The path is valid both from the sources and from the build. */
const THREAD = new URL("../dist/thread-main.js", import.meta.url);

/**
 * Runs a node in a thread of its own, and connects to it.
 * @param module a module whose default export is the node's options
 */
export async function connectThread(module: URL): Promise<Cluster> {
  // The module may read the program's arguments.
  const worker = new Worker(THREAD, { workerData: module.href, argv: process.argv.slice(2) });
  let runs = true;
  const exited = new Promise<void>((resolve) => {
    worker.once("exit", () => {
      runs = false;
      resolve();
    });
  });
  const ended = (operation: string) =>
    new CsError("CS_ERR_LIBRARY", operation, { advice: "The thread of this node has ended." });
  // Rejects with what the thread threw.
  await Promise.race([once(worker, "message"), exited.then(() => Promise.reject(ended("openCluster")))]);
  // Later errors end the thread. To the program, that looks like a daemon that has died.
  worker.on("error", (error) =>
    process.emitWarning(`The thread of this node has failed: ${error.message}`, "ClusterWarning"),
  );
  const open = (service: string) => {
    if (!runs) return Promise.reject(ended(`connect to ${service}`));
    const { port1, port2 } = new MessageChannel();
    worker.postMessage({ service, port: port2 }, [port2]);
    return connectPort(port1, service);
  };
  return await connectNode({ open }, () => {
    worker.postMessage("end");
    return exited;
  });
}
