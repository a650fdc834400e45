import { mkdirSync, mkdtempSync, readdirSync, readFileSync, readlinkSync, rmSync, statSync } from "node:fs";
import { open } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { FlightRecorder, flightDataText } from "@corosync/blackbox";
import { StateDirectory } from "@corosync/executive/internal";
import { afterEach, beforeEach, describe, expect, it, onTestFinished, vi } from "vitest";
import { FlightData, FlightDataDump } from "./flight-data.ts";
import type { LogSystem } from "./log-system.ts";

let folder = "";
beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), "corosync-flight-"));
});
afterEach(() => rmSync(folder, { recursive: true }));

const directory = () => new StateDirectory(folder, () => undefined);
const recorder = new FlightRecorder(1024);
recorder.record({ timeMs: 0, level: 5, tag: 8, function: "MAIN", line: 0, text: "hello" });

/** Local time, as the C daemon names its files. */
const TIME = new Date(2026, 0, 31, 9, 5, 7).getTime();

describe("FlightDataDump", () => {
  it.each(["write", "writeNow"] as const)(
    "%s: a file of the owner's, and a link to the last one",
    async (way) => {
      let now = TIME;
      const dump = new FlightDataDump(directory(), 77, () => now);
      const first = await dump[way](recorder);
      expect(first).toBe(join(folder, "fdata-2026-01-31T09:05:07-77"));
      expect(statSync(first).mode & 0o777).toBe(0o600);
      expect(readlinkSync(join(folder, "fdata"))).toBe(first);
      expect([...flightDataText(readFileSync(join(folder, "fdata")))].at(-1)).toMatch(/MAIN\(0\):8: hello$/);
      now += 1_000;
      const second = await dump[way](recorder);
      expect(readlinkSync(join(folder, "fdata"))).toBe(second);
      expect(readdirSync(folder).sort()).toEqual([
        "fdata",
        "fdata-2026-01-31T09:05:07-77",
        "fdata-2026-01-31T09:05:08-77",
      ]);
    },
  );

  it("leaves no temporary file behind when it fails, and works again when the cause is gone", async () => {
    const dump = new FlightDataDump(directory(), 77, () => TIME);
    mkdirSync(join(folder, "fdata"));
    await expect(dump.write(recorder)).rejects.toThrow(/EISDIR|ENOTEMPTY|EEXIST/);
    expect(() => dump.writeNow(recorder)).toThrow();
    expect(readdirSync(folder).filter((name) => name.startsWith("."))).toEqual([]);
    rmSync(join(folder, "fdata"), { recursive: true });
    await dump.write(recorder);
    expect(readlinkSync(join(folder, "fdata"))).toMatch(/-77$/);
  });

  it("answers requests that come during a write with one more dump, which has their messages", async () => {
    const dump = new FlightDataDump(directory(), 77, () => TIME);
    const own = new FlightRecorder(1024);
    const first = dump.write(own);
    own.record({ timeMs: 0, level: 5, tag: 8, function: "MAIN", line: 0, text: "later" });
    const [second, third] = [dump.write(own), dump.write(own)];
    expect(second).toBe(third);
    expect([...flightDataText(readFileSync(await second))].at(-1)).toMatch(/: later$/);
    await first;
  });

  it.each(["write", "writeNow"] as const)(
    "%s: a second dump within a second leaves the file of a reader as it is",
    async (way) => {
      const dump = new FlightDataDump(directory(), 77, () => TIME);
      const path = await dump[way](recorder);
      const before = readFileSync(path);
      await using reader = await open(path);
      await dump[way](new FlightRecorder(1024));
      expect((await reader.readFile()).equals(before)).toBe(true);
      expect(readFileSync(path).equals(before)).toBe(false);
    },
  );
});

it("a request waits for a slow disk, but fails if the write does not end", async () => {
  vi.useFakeTimers({ toFake: ["setInterval", "clearInterval"] });
  onTestFinished(() => void vi.useRealTimers());
  const stalling = directory();
  const watch = vi.spyOn(stalling, "watch").mockReturnValue(new Promise(() => undefined));
  const log = vi.fn();
  const logs = { recorder, subsystem: () => log } as unknown as LogSystem;
  const answered = vi.fn();
  void new FlightData(logs, stalling).dump().then(answered);
  await watch.mock.calls[0]![1];
  await vi.advanceTimersByTimeAsync(9000);
  expect(answered).not.toHaveBeenCalled();
  await vi.advanceTimersByTimeAsync(1000);
  expect(answered).toHaveBeenCalledWith(false);
  expect(log).toHaveBeenCalledWith("error", expect.stringContaining(`${folder} is not responding`));
});
