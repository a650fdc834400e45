import { spawnSync } from "node:child_process";
import { pbkdf2 } from "node:crypto";
import {
  closeSync,
  constants,
  mkdirSync,
  mkdtempSync,
  openSync,
  read,
  readFileSync,
  readSync,
  renameSync,
  rmSync,
  symlinkSync,
  unlinkSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { promisify } from "node:util";
import { waitFor } from "@corosync/lab-process";
import { afterEach, beforeEach, describe, expect, it } from "vitest";
import { FileTarget, type TargetReports } from "./line-target.ts";

let folder = "";
beforeEach(() => {
  events = [];
  folder = mkdtempSync(join(tmpdir(), "corosync-log-"));
});
afterEach(() => rmSync(folder, { recursive: true }));

let events: string[] = [];
const report: TargetReports = {
  dropped: (count) => `${count} dropped`,
  failed: (reason) => events.push(`failed: ${reason}`),
  recovered: () => events.push("recovered"),
};
const FULL = "failed: No space left on device (28)";

describe("FileTarget", () => {
  it("appends lines in order and has them on disk when closed", async () => {
    const path = join(folder, "a.log");
    for (const part of [1, 2]) {
      const target = new FileTarget(path, report);
      for (let i = 0; i < 1000; i++) target.write(`${part} ${i}`);
      await target.close(2_000);
    }
    const lines = readFileSync(path, "utf8").trimEnd().split("\n");
    expect(lines).toHaveLength(2_000);
    expect(lines[0]).toBe("1 0");
    expect(lines.at(-1)).toBe("2 999");
  });

  it("throws when the file cannot be opened", () => {
    expect(() => new FileTarget(join(folder, "no", "such"), report)).toThrow(/ENOENT/);
  });

  it("writes to the new file after a rotation", async () => {
    const path = join(folder, "b.log");
    const target = new FileTarget(path, report);
    target.write("before");
    await waitFor(() => expect(readFileSync(path, "utf8")).toBe("before\n"));
    renameSync(path, `${path}.1`);
    target.reopen();
    target.write("after");
    await target.close(2_000);
    expect(readFileSync(`${path}.1`, "utf8")).toBe("before\n");
    expect(readFileSync(path, "utf8")).toBe("after\n");
  });

  it("flushes all lines on close, even if reopened during a slow write", async () => {
    const path = join(folder, "e.log");
    const target = new FileTarget(path, report);
    target.write("one");
    await waitFor(() => expect(readFileSync(path, "utf8")).toBe("one\n"));
    // Occupy all threads that could do the write.
    const work = Array.from({ length: 4 }, () => promisify(pbkdf2)("", "", 100_000, 64, "sha512"));
    target.write("two");
    renameSync(path, `${path}.1`);
    target.reopen();
    target.write("three");
    await target.close(10_000);
    await Promise.all(work);
    // The slow write is that of "two", or still that of "one" if its end had not been reported. "two" then follows the reopening.
    const [before, after] = [`${path}.1`, path].map((file) => readFileSync(file, "utf8"));
    expect(`${before}|${after}`).toMatch(/^one\n(two\n\||\|two\n)three\n$/);
  });

  it("ignores a line after close, because another target may fail during shutdown", async () => {
    const path = join(folder, "c.log");
    const target = new FileTarget(path, report);
    target.write("before");
    await target.close(2_000);
    expect(() => {
      target.write("after");
      target.reopen();
    }).not.toThrow();
    expect(readFileSync(path, "utf8")).toBe("before\n");
  });

  it("reports once why writing fails, and tries again", async () => {
    const target = new FileTarget("/dev/full", report, { retryMs: 5 });
    for (const line of ["1", "2", "3"]) {
      target.write(line);
      // biome-ignore lint/plugin: the retries run in another thread, and by design report nothing
      await sleep(10);
    }
    await target.close(200);
    expect(events).toEqual([FULL]);
  });

  it("writes buffered lines after recovery, logs how many were lost, and reports the recovery once", async () => {
    const path = join(folder, "log");
    symlinkSync("/dev/full", path);
    const target = new FileTarget(path, report, { retryMs: 5, queueLimitBytes: 1_000 });
    const line = "x".repeat(99);
    for (let i = 0; i < 30; i++) target.write(line);
    await waitFor(() => expect(events).toEqual([FULL]));
    unlinkSync(path);
    target.reopen();
    await waitFor(() => expect(readFileSync(path, "utf8")).toBe(`${`${line}\n`.repeat(10)}20 dropped\n`));
    target.write("after");
    await target.close(2_000);
    expect(events).toEqual([FULL, "recovered"]);
    expect(readFileSync(path, "utf8")).toMatch(/dropped\nafter\n$/);
  });

  it("keeps using the old file until the new one can be opened", async () => {
    const path = join(folder, "d.log");
    const target = new FileTarget(path, report, { retryMs: 5 });
    target.write("one");
    await waitFor(() => expect(readFileSync(path, "utf8")).toBe("one\n"));
    renameSync(path, `${path}.1`);
    mkdirSync(path);
    target.reopen();
    await waitFor(() => expect(events).toEqual(["failed: Is a directory (21)"]));
    target.write("two");
    await waitFor(() => expect(readFileSync(`${path}.1`, "utf8")).toBe("one\ntwo\n"));
    expect(events).toHaveLength(1);
    rmSync(path, { recursive: true });
    await waitFor(() => expect(events).toEqual(["failed: Is a directory (21)", "recovered"]));
    target.write("three");
    await target.close(2_000);
    expect(readFileSync(path, "utf8")).toBe("three\n");
  });

  it("refuses a pipe that nobody reads instead of waiting for a reader", () => {
    const fifo = join(folder, "fifo");
    expect(spawnSync("mkfifo", [fifo]).status).toBe(0);
    expect(() => new FileTarget(fifo, report)).toThrow(/ENXIO/);
  });

  it.each(["kept", "replaced"])(
    "continues when the reader of a pipe has restarted and %s the pipe",
    async (how) => {
      const fifo = join(folder, "fifo");
      const first = newPipe(fifo);
      const target = new FileTarget(fifo, report, { retryMs: 5 });
      closeSync(first);
      target.write("one");
      await waitFor(() => expect(events).toEqual(["failed: Broken pipe (32)"]));
      if (how === "replaced") rmSync(fifo);
      const second = how === "replaced" ? newPipe(fifo) : openReader(fifo);
      target.write("two");
      await waitFor(() => expect(events).toEqual(["failed: Broken pipe (32)", "recovered"]));
      await target.close(2_000);
      const bytes = Buffer.alloc(100);
      expect(bytes.toString("utf8", 0, readSync(second, bytes))).toBe("one\ntwo\n");
      closeSync(second);
    },
  );

  it("reports a target that takes nothing, and leaves the thread pool to others however many there are", async () => {
    const fifo = join(folder, "fifo");
    const reader = newPipe(fifo);
    const targets = Array.from({ length: 8 }, () => new FileTarget(fifo, report, { stalledAfterMs: 40 }));
    for (const target of targets) target.write("x".repeat(500_000));
    await waitFor(() => expect(events).toEqual(Array(8).fill("failed: nothing could be written for 0.04 s")));
    await promisify(pbkdf2)("", "", 1, 64, "sha512");
    closeSync(reader);
    await Promise.all(targets.map((target) => target.close(2_000)));
  });

  it("never blocks on a stalled reader: drops lines, and reports the count when the reader resumes", async () => {
    const fifo = join(folder, "fifo");
    expect(spawnSync("mkfifo", [fifo]).status).toBe(0);
    const reader = openSync(fifo, "r+");
    const target = new FileTarget(fifo, report, { queueLimitBytes: 8_192 });
    const line = "x".repeat(1_000);
    for (let i = 0; i < 500; i++) target.write(line);
    const { text, dropped } = await readUntilReport(reader);
    await target.close(2_000);
    closeSync(reader);
    const kept = text.split("\n").filter((word) => word === line).length;
    expect(dropped).toBeGreaterThan(300);
    expect(kept + dropped).toBe(500);
  });
});

const openReader = (fifo: string) => openSync(fifo, constants.O_RDONLY | constants.O_NONBLOCK);

/** Makes a named pipe, and returns its reader. */
function newPipe(fifo: string): number {
  expect(spawnSync("mkfifo", [fifo]).status).toBe(0);
  return openReader(fifo);
}

async function readUntilReport(fd: number): Promise<{ text: string; dropped: number }> {
  const buffer = Buffer.alloc(65_536);
  let text = "";
  for (;;) {
    const match = /(\d+) dropped\n/.exec(text);
    if (match !== null) return { text, dropped: Number(match[1]) };
    text += await new Promise<string>((resolve, reject) => {
      read(fd, buffer, 0, buffer.length, null, (error, length) => {
        if (error === null) resolve(buffer.toString("latin1", 0, length));
        else reject(error);
      });
    });
  }
}
