import { MessageChannel, type MessagePort, type Worker } from "node:worker_threads";
import { startThread } from "@corosync/support/system";
import { ExitLock } from "../storage/exit-lock.ts";
import type { StoreEndpoint, WorkerData } from "../store/store-messages.ts";

/** Those of the threads that run. They share one listener, because Node warns of more than ten. */
const exitLocks = new Set<ExitLock>();

function takeExitLocks(): void {
  for (const lock of exitLocks) lock.takeForExit();
}

/** Starts the thread of a store. `ring` is the port for its `StoreLink`; the thread ends when that is closed. */
export function startStoreThread(): { readonly worker: Worker; readonly ring: MessagePort } {
  const { port1, port2 } = new MessageChannel();
  return { worker: startWorker({ ring: port2 }, port2), ring: port1 };
}

/** Never terminate the thread; see `ExitLock`. Close its port instead. */
export function startWorker(endpoint: StoreEndpoint, port: MessagePort): Worker {
  // This path is valid both from the sources and from the build.
  const installed = import.meta.url && new URL("../../dist/thread-main.js", import.meta.url);
  const thread = {
    packageName: "@corosync/replica",
    installed: installed || "",
    bundledName: "corosync-store",
  } as const;
  const lock = new ExitLock();
  const worker = startThread(thread, { endpoint, exitLock: lock.word } satisfies WorkerData, [port]);
  // An earlier listener that throws or exits would keep this one from running.
  if (exitLocks.size === 0) process.prependListener("exit", takeExitLocks);
  exitLocks.add(lock);
  return worker.once("exit", () => {
    exitLocks.delete(lock);
    if (exitLocks.size === 0) process.off("exit", takeExitLocks);
  });
}
