import childProcess from "node:child_process";
import { syncBuiltinESMExports } from "node:module";
import workerThreads from "node:worker_threads";

/** Every way to start a process or a thread. `spawn`, `fork`, `exec` and `execFile` all call the first. */
const STARTERS: readonly (readonly [owner: object, name: string])[] = [
  [childProcess.ChildProcess.prototype, "spawn"],
  [childProcess, "spawnSync"],
  [childProcess, "execSync"],
  [childProcess, "execFileSync"],
  [workerThreads, "Worker"],
];

/**
 * Calls `prepare` once, just before this thread first starts a process or a thread. `prepare` may start processes
 * itself. If it throws, that start fails with its error, and the next start calls it again.
 * @returns a function that stops watching
 */
export function beforeFirstProgram(prepare: () => void): () => void {
  let state: "unprepared" | "preparing" | "prepared" = "unprepared";
  function prepareOnce(): void {
    if (state !== "unprepared") return;
    state = "preparing";
    try {
      prepare();
      state = "prepared";
    } catch (error) {
      state = "unprepared";
      throw error;
    }
  }

  const restorers = STARTERS.map(([owner, name]) => {
    const original = Reflect.get(owner, name);
    const watched = new Proxy(original, {
      apply(...call) {
        prepareOnce();
        return Reflect.apply(...call);
      },
      construct(...call) {
        prepareOnce();
        return Reflect.construct(...call);
      },
    });
    Reflect.set(owner, name, watched);
    return () => Reflect.set(owner, name, original);
  });
  syncBuiltinESMExports();
  return () => {
    for (const restore of restorers) restore();
    syncBuiltinESMExports();
  };
}
