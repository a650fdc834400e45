import { once } from "node:events";
import { Worker } from "node:worker_threads";
import { expect, it, onTestFinished, vi } from "vitest";
import { startStoreThread } from "../src/api/store-thread.ts";
import { ExitLock } from "../src/storage/exit-lock.ts";
import { openSqlite, useExitLock } from "../src/storage/sqlite.ts";

/** Counts the starts and the ends of its calls, which last until the program begins to exit. */
const CALLER = `
  const { parentPort, workerData: { url, word, steps } } = require("node:worker_threads");
  import(url).then(({ ExitLock }) => {
    for (const lock = new ExitLock(word); ; parentPort.postMessage("between calls"))
      lock.hold(() => {
        const held = Atomics.load(word, 0);
        Atomics.add(steps, 0, 1);
        parentPort.postMessage("in a call");
        while (Atomics.wait(word, 0, held, 20) !== "not-equal");
        Atomics.add(steps, 0, 1);
      });
  });
`;

it("lets the present call end before an exit, and no other begin", async () => {
  const lock = new ExitLock();
  const steps = new Int32Array(new SharedArrayBuffer(4));
  const url = new URL("../dist/storage/exit-lock.js", import.meta.url).href;
  const worker = new Worker(CALLER, { eval: true, workerData: { url, word: lock.word, steps } });
  await once(worker, "message");
  lock.takeForExit();
  const atExit = Atomics.load(steps, 0);
  await once(worker, "message");
  await worker.terminate();
  expect(atExit).toBe(2);
  expect(steps[0]).toBe(2);
});

it("is taken by the first listener of the program's exit, for as long as the thread runs", async () => {
  const take = vi.spyOn(ExitLock.prototype, "takeForExit").mockReturnValue();
  onTestFinished(() => take.mockRestore());
  const { worker, ring } = startStoreThread();
  const [listener] = process.listeners("exit");
  listener!(0);
  const lock = take.mock.contexts.at(-1);
  take.mockClear();
  ring.close();
  await once(worker, "exit");
  listener!(0);
  expect(lock).toBeInstanceOf(ExitLock);
  expect(take.mock.contexts.includes(lock)).toBe(false);
});

it.each(["exec", "get", "all", "run", "rollBack", "close"] as const)("is held during %s", (method) => {
  const connection = openSqlite(null);
  const lock = new ExitLock();
  const hold = vi.spyOn(lock, "hold");
  useExitLock(lock);
  onTestFinished(() => useExitLock(new ExitLock()));
  connection[method]("SELECT 1");
  expect(hold).toHaveBeenCalled();
});
