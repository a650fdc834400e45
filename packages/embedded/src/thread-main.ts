/** Runs a node in this thread. The program connects through message ports. */
import { setTimeout as delay } from "node:timers/promises";
import { parentPort, workerData } from "node:worker_threads";
import type { Listen } from "@corosync/executive";
import { type PortServer, servePorts } from "@corosync/ipc/internal";
import { endNameLookups, hasFileThreadCalls, prepareFileThread } from "@corosync/support/system";
import type { Logger } from "@corosync/totem";
import { loadPacketCalls } from "@corosync/totem/internal";
import { guardedLoad } from "./guarded-load.ts";
import { closedAtExit, exitWithProgram } from "./orderly-exit.ts";
import { type PeerNode, startPeerNode } from "./peer-node.ts";
import type { StartedNode } from "./start-node.ts";
import {
  type FromThread,
  LINE_COUNT_INDEX,
  type LoggerMethod,
  type ThreadData,
  type ToThread,
} from "./thread-messages.ts";

/** The most log lines that wait for a busy program. Any more are dropped. */
const QUEUED_LINES_MAX = 10_000;
/** How long the end of the thread waits for the last file calls, such as the closing of a journal. */
const LAST_CALLS_MS = 1000;
const POLL_MS = 2;

if (parentPort === null) throw new Error("this module must run in a worker thread");
const program = parentPort;
const servers = new Map<string, PortServer>();
const post = (message: FromThread) => program.postMessage(message);
const warn = (text: string, name = "ClusterWarning") => post({ type: "warning", text, name });

const listen: Listen = (service, handler) => {
  const served = servePorts({ service, handler });
  servers.set(service, served);
  return served.server;
};

/** A logger that sends its lines to the program. */
function programLogger(queuedLines: Int32Array, subsys = "MAIN"): Logger {
  const at = (level: LoggerMethod) => (text: string) => {
    if (Atomics.load(queuedLines, LINE_COUNT_INDEX) >= QUEUED_LINES_MAX) return;
    Atomics.add(queuedLines, LINE_COUNT_INDEX, 1);
    post({ type: "log", subsys, level, text });
  };
  return {
    child: (bindings) => programLogger(queuedLines, bindings.subsys),
    fatal: at("fatal"),
    error: at("error"),
    warn: at("warn"),
    info: at("info"),
    debug: at("debug"),
    trace: at("trace"),
  };
}

/** Null while the node waits for its address, its port or its store. */
let startingNode: Promise<StartedNode> | null = null;
/** Null until the program can send messages. */
let servingNode: PeerNode | null = null;
let isEnding = false;
let isStoreStalled = false;

// The program may end the node before it is ready.
program.on("message", async (message: ToThread) => {
  if (message.type === "exit") await exitWithProgram(state, servingNode?.sendMessages ?? null);
  if (message.type !== "end") return;
  isEnding = true;
  // The timers that limit the following waits do not keep the thread alive.
  program.ref();
  const node = await startingNode?.catch(() => null);
  const error = await node?.leave();
  if (error) post({ type: "loss", error });
  await endNameLookups();
  for (let leftMs = LAST_CALLS_MS; leftMs > 0 && hasFileThreadCalls(); leftMs -= POLL_MS)
    await delay(POLL_MS);
  if (isStoreStalled || hasFileThreadCalls()) post({ type: "stalled" });
  process.exit();
});

function serve(node: PeerNode): void {
  servingNode = node;
  program.on("message", (message: ToThread) => {
    if (message.type === "connect") servers.get(message.service)?.accept(message.port);
    else if (message.type === "store") node.serveStore(message.port);
  });
  // When the ring has failed there is nothing left to do here, and the thread ends.
  if (!isEnding) program.unref();
  post({ type: "ready", services: [...servers.keys()] });
}

prepareFileThread();
const { options, queuedLines, store, state, isTerminable } = workerData as ThreadData;
const logger = queuedLines === null ? undefined : programLogger(queuedLines);
const starting = (node: Promise<StartedNode>) => {
  startingNode = node;
};
const storeStalled = () => {
  isStoreStalled = true;
};
const loading = guardedLoad(program, () => loadPacketCalls(isTerminable));
const packetCalls = closedAtExit(loading, state);
// There is no top-level await here, because a CommonJS bundle cannot have one.
// An exception, unlike a rejection, ends the thread and reaches the program whatever options Node has.
startPeerNode(options, { listen, logger, warn, store, starting, storeStalled, packetCalls }).then(
  serve,
  (error) =>
    setImmediate(() => {
      if (!isEnding) throw error;
    }),
);
