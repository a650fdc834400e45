import { once } from "node:events";
import { MessageChannel } from "node:worker_threads";
import type { Cluster } from "@corosync/client";
import { CsError } from "@corosync/ipc";
import { connectPort } from "@corosync/ipc/internal";
import { abortable } from "@corosync/service";
import type { Logger } from "@corosync/totem";
import { connectNode } from "./connect-node.ts";
import type { PeerNode, PeerNodeOptions } from "./peer-node.ts";
import { startThread } from "./start-thread.ts";
import type { FromThread, ToThread } from "./thread-messages.ts";

/** A node that runs in a thread of its own. */
export interface NodeThread {
  readonly cluster: Cluster;
  /** @throws CsError CS_ERR_LIBRARY when the thread has ended */
  readonly setPeers: PeerNode["setPeers"];
}

/** Runs a node in a thread of its own, and connects to it. */
export async function connectThread(
  options: PeerNodeOptions,
  {
    logger,
    signal,
  }: { readonly logger?: Logger | undefined; readonly signal?: AbortSignal | undefined } = {},
): Promise<NodeThread> {
  signal?.throwIfAborted();
  const queuedLines = logger === undefined ? null : new Int32Array(new SharedArrayBuffer(4));
  const worker = startThread({ options, queuedLines });
  let runs = true;
  const exited = new Promise<void>((resolve) => {
    worker.once("exit", () => {
      runs = false;
      resolve();
    });
  });
  const ended = (operation: string) =>
    new CsError("CS_ERR_LIBRARY", operation, { advice: "The thread of this node has ended." });
  const children = new Map<string, Logger>();
  let isReady = false;
  const ready = new Promise<void>((resolve, reject) => {
    worker.on("message", (message: FromThread) => {
      if (message.type === "ready") {
        isReady = true;
        resolve();
      } else if (message.type === "warning") process.emitWarning(message.text, "ClusterWarning");
      else {
        const { subsys, level, text } = message;
        Atomics.sub(queuedLines!, 0, 1);
        if (!children.has(subsys)) children.set(subsys, logger!.child({ subsys }));
        children.get(subsys)![level](text);
      }
    });
    worker.on("error", (error) => {
      // To the program, a later error looks like a daemon that has died.
      if (isReady)
        process.emitWarning(`The thread of this node has failed: ${error.message}`, "ClusterWarning");
      else reject(error);
    });
    void exited.then(() => reject(ended("openCluster")));
  });
  try {
    await abortable(ready, signal);
  } catch (error) {
    await worker.terminate();
    throw error;
  }
  const post = (message: ToThread) => worker.postMessage(message, "port" in message ? [message.port] : []);
  const open = (service: string) => {
    if (!runs) return Promise.reject(ended(`connect to ${service}`));
    const { port1, port2 } = new MessageChannel();
    post({ type: "connect", service, port: port2 });
    return connectPort(port1, service);
  };
  const cluster = await connectNode({ open, ...(signal && { signal }) }, () => {
    post({ type: "end" });
    return exited;
  });
  return {
    cluster,
    setPeers: async (peers) => {
      const { port1, port2 } = new MessageChannel();
      post({ type: "setPeers", peers, port: port2 });
      const answer = await Promise.race([once(port1, "message"), exited]).finally(() => port1.close());
      if (answer === undefined) throw ended("setPeers");
      return answer[0];
    },
  };
}
