/**
 * Keeps the program from exiting while the node's thread loads koffi. Terminating a thread at that moment aborts the
 * process, and an exit that skips the `exit` listeners terminates the thread without notice.
 *
 * The node's thread therefore asks before it loads. The program's thread answers, and blocks until the load has ended,
 * which takes about 20 ms. A thread that is blocked cannot exit.
 */
import type { MessagePort, Worker } from "node:worker_threads";
import type { FromThread, ToThread } from "./thread-messages.ts";

/** Ends the wait if the node's thread has failed, or the disk is too slow. */
const LOAD_LIMIT_MS = 2000;
const LOADING = 0;
const LOADED = 1;

/** For the program's thread. Lets the node's thread load, and blocks until it has. */
export function permitLoad(worker: Worker): void {
  const progress = new Int32Array(new SharedArrayBuffer(Int32Array.BYTES_PER_ELEMENT));
  worker.postMessage({ type: "load", progress } satisfies ToThread);
  Atomics.wait(progress, 0, LOADING, LOAD_LIMIT_MS);
}

/** For the node's thread. Runs `load` while the program's thread is blocked. */
export async function guardedLoad<T>(program: MessagePort, load: () => Promise<T>): Promise<T> {
  program.postMessage({ type: "readyToLoad" } satisfies FromThread);
  const progress = await new Promise<Int32Array>((resolve) => {
    program.on("message", (message: ToThread) => message.type === "load" && resolve(message.progress));
  });
  try {
    return await load();
  } finally {
    Atomics.store(progress, 0, LOADED);
    Atomics.notify(progress, 0);
  }
}
