/**
 * Lets a node send its program's last messages when the program exits without closing it. After `process.exit()` or an
 * uncaught exception, the program's event loop does not run again, but the node's thread does. So the exit passes the
 * buffered messages to that thread, and blocks until the thread has sent them and ended itself.
 *
 * Node skips the `exit` listeners if an `uncaughtException` handler throws. The thread is then terminated, and the
 * messages are lost as in a crash.
 */
import { setImmediate as nextTurn } from "node:timers/promises";
import type { Worker } from "node:worker_threads";
import type { PacketCalls } from "@corosync/totem/internal";
import type { ThreadState, ToThread } from "./thread-messages.ts";

/** How long an exit waits for the last messages. This outlasts a membership change of 8 s. */
const SEND_LIMIT_MS = 10_000;
/** The thread of a node runs no code of the program, so it answers within milliseconds. This limit is for a fault. */
const ANSWER_LIMIT_MS = 2000;

/** The words of a `ThreadState`. Each is 0 or 1. */
const HAS_ENDED_AT = 0;
const HAS_LOST_AT = 1;
const STATE_WORDS = 2;

interface RunningThread {
  readonly state: ThreadState;
  /** Passes the messages that are buffered in the program to the thread. */
  readonly flush: () => void;
}

const running = new Map<Worker, RunningThread>();

export function newThreadState(): ThreadState {
  return new Int32Array(new SharedArrayBuffer(STATE_WORDS * Int32Array.BYTES_PER_ELEMENT));
}

/** Makes the program's exit wait until the node's thread has sent the last messages and ended itself. */
export function endBeforeExit(worker: Worker, thread: RunningThread): void {
  // Node skips the remaining listeners after one that throws, or that calls `process.exit`.
  if (running.size === 0) process.prependListener("exit", endThreads);
  running.set(worker, thread);
  worker.once("exit", () => {
    running.delete(worker);
    if (running.size === 0) process.off("exit", endThreads);
  });
}

function endThreads(): void {
  for (const [worker, { flush }] of running) {
    flush();
    worker.postMessage({ type: "exit" } satisfies ToThread);
  }
  const deadlineMs = performance.now() + SEND_LIMIT_MS + ANSWER_LIMIT_MS;
  for (const { state } of running.values()) {
    Atomics.wait(state, HAS_ENDED_AT, 0, deadlineMs - performance.now());
    // `process.emitWarning` needs the event loop.
    if (Atomics.load(state, HAS_LOST_AT) === 1)
      process.stderr.write(
        `ClusterWarning: The last messages of this program may be lost, because the program is exiting and the other nodes have not confirmed them within ${SEND_LIMIT_MS} ms.\n`,
      );
  }
}

/**
 * For the node's thread. Ends the thread, because the program is exiting.
 * @param sendMessages as in `StartedNode`; null if the node has not started
 */
export async function exitWithProgram(
  state: ThreadState,
  sendMessages: ((timeoutMs: number) => Promise<boolean>) | null,
): Promise<never> {
  // The messages were posted first, but to other ports, which may be read only in the next round of the event loop.
  await nextTurn();
  await nextTurn();
  if (sendMessages !== null && !(await sendMessages(SEND_LIMIT_MS))) Atomics.store(state, HAS_LOST_AT, 1);
  process.exit();
}

/**
 * For the node's thread. Returns calls whose sockets are closed when the thread ends, also after an exception. Node
 * closes only the sockets that it has opened itself.
 */
export async function closedAtExit(loading: Promise<PacketCalls>, state: ThreadState): Promise<PacketCalls> {
  const sockets: { close(): void }[] = [];
  process.once("exit", () => {
    for (const socket of sockets) socket.close();
    Atomics.store(state, HAS_ENDED_AT, 1);
    Atomics.notify(state, HAS_ENDED_AT);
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
