import { execFileSync } from "node:child_process";
import { once } from "node:events";
import {
  closeSync,
  constants,
  mkdtempSync,
  open,
  openSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { Worker } from "node:worker_threads";
import { beforeEach, describe, expect, it, onTestFinished } from "vitest";
import { replaceFile } from "./atomic-write.ts";
import { hasFileThreadCalls, setUsesThreadPool } from "./file-threads.ts";
import { files } from "./files.ts";

const POOL_THREADS = Number(process.env["UV_THREADPOOL_SIZE"] ?? 4);

let folder: string;
let path: string;
beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), "files-"));
  path = join(folder, "file");
  return () => {
    setUsesThreadPool(false);
    rmSync(folder, { recursive: true });
  };
});

/** Returns a named pipe, which keeps every `open` for reading waiting until `release` is called. */
function hangingFile() {
  const pipe = join(folder, "pipe");
  execFileSync("mkfifo", [pipe]);
  const release = () => {
    const writer = openSync(pipe, constants.O_RDWR);
    onTestFinished(() => closeSync(writer));
  };
  return { pipe, release };
}

/** Counts this process's descriptors of a file. */
function linksTo(file: string): number {
  const { ino, dev } = statSync(file);
  const open = readdirSync("/proc/self/fd").map((name) =>
    statSync(`/proc/self/fd/${name}`, { throwIfNoEntry: false }),
  );
  return open.filter((stats) => stats?.ino === ino && stats.dev === dev).length;
}

it("replaces a file while every thread of Node's pool is busy", async () => {
  const { pipe, release } = hangingFile();
  const jobs = Array.from({ length: POOL_THREADS }, () => promisify(open)(pipe, "r").then(closeSync));
  await replaceFile(path, "new", 0o600);
  expect(readFileSync(path, "utf8")).toBe("new");
  release();
  await Promise.all(jobs);
});

it("replaces a file while a call for another file hangs", async () => {
  const { pipe, release } = hangingFile();
  const hanging = files.open(pipe, "r");
  await replaceFile(path, "new", 0o600);
  expect([readFileSync(path, "utf8"), hasFileThreadCalls()]).toEqual(["new", true]);
  release();
  await (await hanging).close();
  expect(hasFileThreadCalls()).toBe(false);
});

it("closes a file without waiting for another call of the thread that has opened it", async () => {
  const { pipe, release } = hangingFile();
  const file = await files.open(path, "w");
  // The thread that was used last takes the next call.
  const hanging = files.open(pipe, "r");
  await file.close();
  expect(linksTo(path)).toBe(1);
  release();
  await (await hanging).close();
  while (hasFileThreadCalls()) await new Promise(setImmediate);
  expect(linksTo(path)).toBe(0);
});

it("below another worker, ends no thread that would close a descriptor which is in use", async () => {
  const { pipe, release } = hangingFile();
  // The first thread opens the file and then hangs, so a second thread is free when the file is closed.
  const program = `
    const { parentPort, workerData: [module, path, pipe] } = require("node:worker_threads");
    import(module).then(async ({ files }) => {
      const file = await files.open(path, "w");
      const hanging = files.open(pipe, "r");
      await files.stat(path);
      await file.close();
      parentPort.postMessage("closed");
      await (await hanging).close();
      await files.stat(path);
      parentPort.once("message", () => {});
      parentPort.postMessage("idle");
    });`;
  const workerData = [new URL("../../dist/system/files.js", import.meta.url).href, path, pipe];
  const worker = new Worker(program, { eval: true, workerData, execArgv: [] });
  await once(worker, "message");
  release();
  await once(worker, "message");
  // These take the lowest free numbers, among them the one that the file had.
  const descriptors = Array.from({ length: 20 }, () => openSync(path, "r"));
  await worker.terminate();
  expect(linksTo(path)).toBe(descriptors.length);
  for (const descriptor of descriptors) closeSync(descriptor);
});

describe.each([false, true])("with usesPool %s", (usesPool) => {
  beforeEach(() => setUsesThreadPool(usesPool));

  it("writes a view of a buffer, leaves the buffer usable, and reads up to the end of the file", async () => {
    const bytes = Buffer.from("abcdef");
    const file = await files.open(path, "w+");
    await file.writeFile("12");
    await file.writeFile(bytes.subarray(0, 1));
    expect(await file.write(bytes.subarray(2, 5), 3)).toBe(3);
    expect([`${await file.read(100, 1)}`, `${bytes}`]).toEqual(["2acde", "abcdef"]);
    expect(await file.stat()).toMatchObject({ size: 6n, ino: statSync(path, { bigint: true }).ino });
    await file.close();
    await expect(file.sync()).rejects.toThrow();
  });

  it("rejects with the system's error", async () => {
    const error = await files.open(path, "r").catch((each) => each);
    expect(error).toBeInstanceOf(Error);
    expect(error).toMatchObject({ code: "ENOENT", errno: -2, syscall: "open", path });
    expect(error.message).toContain(path);
  });

  it("removes a file that may be missing, but reports other errors", async () => {
    await files.remove(path);
    await expect(files.remove(folder)).rejects.toMatchObject({ syscall: "unlink" });
  });
});
