import { setTimeout as delay } from "node:timers/promises";
import { isMainThread, MessageChannel, type Worker } from "node:worker_threads";
import { CipherSuiteError } from "@corosync/crypto";
import { abortable } from "@corosync/engine";
import { ServiceLoadError } from "@corosync/executive/internal/service-load-error";
import { CsError } from "@corosync/ipc";
import { connectPort, type PortConnection } from "@corosync/ipc/internal";
import { startStoreThread } from "@corosync/replica/internal";
import { emitWarning, startThread } from "@corosync/support/system";
import type { Logger } from "@corosync/totem";
import { RingIdFileError } from "@corosync/totem/internal/ring-id-file-error";
import { connectNode, type EmbeddedCluster } from "./embedded-cluster.ts";
import { permitLoad } from "./guarded-load.ts";
import { notLoaded } from "./load-services.ts";
import { endBeforeExit, newThreadState } from "./orderly-exit.ts";
import type { PeerNodeOptions } from "./peer-node.ts";
import { abandonThreads } from "./stalled-exit.ts";
import { type FromThread, LINE_COUNT_INDEX, type ThreadData, type ToThread } from "./thread-messages.ts";

/** How long a start that has failed waits for the store's thread, after the node's thread has ended. */
const STORE_EXIT_MS = 4000;

const ERROR_CLASSES = new Map(
  Object.entries({ CipherSuiteError, CsError, RingIdFileError, ServiceLoadError }),
);

/** An error from another thread keeps its name and fields, but loses any class that is not built in. */
function withOwnClass(error: Error): Error {
  const ownClass = ERROR_CLASSES.get(error.name);
  return ownClass === undefined ? error : Object.setPrototypeOf(error, ownClass.prototype);
}

/** Runs a node in a thread of its own, and connects to it. */
export async function connectThread(
  options: PeerNodeOptions,
  {
    logger,
    signal,
  }: { readonly logger?: Logger | undefined; readonly signal?: AbortSignal | undefined } = {},
): Promise<EmbeddedCluster> {
  signal?.throwIfAborted();
  const queuedLines =
    logger === undefined ? null : new Int32Array(new SharedArrayBuffer(Int32Array.BYTES_PER_ELEMENT));
  // This path is valid both from the sources and from the build.
  const installed = import.meta.url && new URL("../dist/thread-main.js", import.meta.url);
  const thread = {
    packageName: "@corosync/embedded",
    installed: installed || "",
    bundledName: "corosync-thread",
  } as const;
  const store = startStoreThread();
  store.worker.on("error", ({ message }) =>
    emitWarning(`The thread of the store has failed: ${message}`, "ReplicaWarning"),
  );
  const storeExited = new Promise((resolve) => store.worker.once("exit", resolve));
  const state = newThreadState();
  const data: ThreadData = { options, queuedLines, store: store.ring, state, isTerminable: !isMainThread };
  let worker: Worker;
  try {
    worker = startThread(thread, data, [store.ring]);
  } catch (error) {
    store.ring.close();
    throw error;
  }
  const connections = new Set<PortConnection>();
  const flush = () => {
    for (const connection of connections) connection.flush();
  };
  endBeforeExit(worker, { state, flush });
  let runs = true;
  const exited = new Promise<void>((resolve) => {
    worker.once("exit", () => {
      runs = false;
      resolve();
    });
  });
  const stalled = Promise.withResolvers<void>();
  const abandon = () => {
    runs = false;
    const text = `stateDirectory: ${options.stateDirectory} is not responding. The node has stopped, but the directory stays in use until its disk responds or this program ends.`;
    emitWarning(text, "ClusterWarning");
    abandonThreads([worker, store.worker], Promise.all([exited, storeExited]));
  };
  const stopped = Promise.race([exited, stalled.promise.then(abandon)]);
  const ended = (operation: string) =>
    new CsError("CS_ERR_LIBRARY", operation, { advice: "The thread of this node has ended." });
  const children = new Map<string, Logger>();
  /** Null until the node is ready. */
  let services: readonly string[] | null = null;
  let loss: Error | null = null;
  const ready = new Promise<void>((resolve, reject) => {
    worker.on("message", (message: FromThread) => {
      if (message.type === "ready") {
        services = message.services;
        resolve();
      } else if (message.type === "warning") emitWarning(message.text, message.name);
      else if (message.type === "loss") loss = message.error;
      else if (message.type === "readyToLoad") permitLoad(worker);
      else if (message.type === "stalled") stalled.resolve();
      else if (logger && queuedLines) {
        const { subsys, level, text } = message;
        Atomics.sub(queuedLines, LINE_COUNT_INDEX, 1);
        const child = children.get(subsys) ?? logger.child({ subsys });
        children.set(subsys, child);
        child[level](text);
      }
    });
    worker.on("error", (error: Error) => {
      // After the start there is no call to reject. The program gets a warning, and loses its connections to the node.
      if (services !== null)
        emitWarning(`The thread of this node has failed: ${error.message}`, "ClusterWarning");
      else reject(withOwnClass(error));
    });
    void exited.then(() => reject(ended("openCluster")));
  });
  const post = (message: ToThread) => worker.postMessage(message, "port" in message ? [message.port] : []);
  try {
    await abortable(ready, signal);
  } catch (error) {
    // The thread is not terminated, because its services may be running already, and should stop cleanly.
    post({ type: "end" });
    // The store's thread closes its database and ends by itself, once its port has closed with the node's thread.
    await stopped;
    const overdue = delay(STORE_EXIT_MS, "overdue", { ref: false });
    if ((await Promise.race([storeExited, stalled.promise, overdue])) === "overdue") stalled.resolve();
    throw error;
  }
  const open = async (service: string) => {
    if (!runs) throw ended(`connect to ${service}`);
    if (!services?.includes(service)) throw notLoaded(service);
    const { port1, port2 } = new MessageChannel();
    post({ type: "connect", service, port: port2 });
    const connection = await connectPort(port1, service);
    connections.add(connection);
    void connection.closed.then(() => connections.delete(connection));
    return connection;
  };
  return await connectNode(
    { open, ...(signal && { signal }) },
    {
      stateDirectory: options.stateDirectory,
      storeHost: {
        settings: options.store,
        connect: (port) => (runs ? post({ type: "store", port }) : port.close()),
      },
      end: () => {
        post({ type: "end" });
        return stopped.then(() => loss);
      },
      openPeers: () => open("peers"),
    },
  );
}
