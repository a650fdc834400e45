import { isMainThread, type Worker } from "node:worker_threads";
import { exitImmediately } from "@corosync/support/system";

/**
 * Lets the program end although these threads of a closed node are waiting for a stalled disk. Node would wait for them
 * at the exit. Nothing changes once they have ended.
 */
export function abandonThreads(workers: readonly Worker[], ended: Promise<unknown>): void {
  for (const worker of workers) worker.unref();
  if (!isMainThread) return;
  const exit = (code: number) => {
    const listeners = process.listeners("exit");
    for (const later of listeners.slice(listeners.indexOf(exit) + 1)) later(code);
    exitImmediately(Number(process.exitCode ?? code));
  };
  process.on("exit", exit);
  void ended.then(() => process.off("exit", exit));
}
