/**
 * Lets the thread of a node use native sockets. When a program exits, Node terminates its worker threads, and a datagram
 * that arrives on a native socket at that moment aborts the process. The program's exit therefore first asks the node's
 * thread to end itself, and waits until that thread has closed its socket.
 */
import { isMainThread, type Worker } from "node:worker_threads";
import type { PacketCalls } from "@corosync/totem/internal";
import type { ThreadState, ToThread } from "./thread-messages.ts";

/** The thread of a node runs no code of the program, so it answers within milliseconds. This limit is for a fault. */
const EXIT_WAIT_MS = 2000;
const RUNNING = 0;
const ENDED = 1;

const running = new Map<Worker, ThreadState>();

/** Returns null in a worker thread of the program, because that thread and the node's can be terminated at any time. */
export function newThreadState(): ThreadState | null {
  return isMainThread ? new Int32Array(new SharedArrayBuffer(Int32Array.BYTES_PER_ELEMENT)) : null;
}

/** Makes the program's exit wait until the node's thread has ended itself. */
export function endBeforeExit(worker: Worker, state: ThreadState): void {
  // Node skips the remaining listeners after one that throws, or that calls `process.exit`.
  if (running.size === 0) process.prependListener("exit", endThreads);
  running.set(worker, state);
  worker.once("exit", () => {
    running.delete(worker);
    if (running.size === 0) process.off("exit", endThreads);
  });
}

function endThreads(): void {
  for (const worker of running.keys()) worker.postMessage({ type: "exit" } satisfies ToThread);
  for (const state of running.values()) Atomics.wait(state, 0, RUNNING, EXIT_WAIT_MS);
}

/** For the node's thread. Returns calls whose sockets are closed when the thread ends, also after an exception. */
export async function closedAtExit(loading: Promise<PacketCalls>, state: ThreadState): Promise<PacketCalls> {
  const sockets: { close(): void }[] = [];
  process.once("exit", () => {
    for (const socket of sockets) socket.close();
    Atomics.store(state, 0, ENDED);
    Atomics.notify(state, 0);
  });
  const calls = await loading;
  const { openDatagramSocket: open } = calls;
  if (open === null) return calls;
  return {
    ...calls,
    openDatagramSocket: (options) => {
      const socket = open(options);
      sockets.push(socket);
      return socket;
    },
  };
}
