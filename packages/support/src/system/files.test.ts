import { execFileSync } from "node:child_process";
import { closeSync, constants, mkdtempSync, open, openSync, readFileSync, rmSync, statSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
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
