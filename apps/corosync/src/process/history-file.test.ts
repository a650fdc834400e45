import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { replaceFile } from "@corosync/support/system";
import { expect, it, onTestFinished, vi } from "vitest";
import { HistoryFile } from "./history-file.ts";

const RECORD = JSON.stringify({
  time: "2027-01-02T03:12:07.000Z",
  ringId: { representative: 1, sequence: 4 },
  members: [1],
  reason: { cause: { kind: "started", by: [], ms: 0, text: "" }, left: [], joined: [] },
  observations: [{ kind: "ofNewerVersion" }],
});

async function open(content?: string) {
  const directory = mkdtempSync(join(tmpdir(), "history-"));
  onTestFinished(() => {
    vi.useRealTimers();
    rmSync(directory, { recursive: true });
  });
  const path = join(directory, "history");
  if (content !== undefined) writeFileSync(path, content);
  const warnings: string[] = [];
  const replace = vi.fn<typeof replaceFile>(async () => undefined);
  const file = new HistoryFile(path, { previous: async () => null }, (text) => warnings.push(text), replace);
  const { lines } = await file.earlier;
  vi.useFakeTimers();
  const close = () => {
    const watch = vi.fn();
    file.close({ watch });
    return watch.mock.calls[0]![1];
  };
  const changeOften = async (forMs: number) => {
    for (let ms = 100; ms <= forMs; ms += 100) {
      file.save(() => [`${ms}`]);
      await vi.advanceTimersByTimeAsync(100);
    }
  };
  return { path, lines, warnings, replace, close, changeOften };
}

it("keeps the whole lines of a torn file, and logs the damage", async () => {
  const { lines, warnings } = await open(`${RECORD}\n\0\0\0\n${RECORD}\n${RECORD.slice(0, -9)}`);
  expect(lines).toEqual([RECORD, RECORD]);
  expect(warnings).toEqual([expect.stringContaining("Invalid lines that were dropped: 2")]);
});

it("writes at most twice a second, and the last change when it is closed", async () => {
  const { replace, close, changeOften, warnings } = await open();
  await changeOften(5200);
  expect(replace.mock.calls.length).toBeGreaterThan(1);
  expect(replace.mock.calls.length).toBeLessThanOrEqual(10);
  await close();
  expect(replace.mock.lastCall?.[1]).toBe("5200\n");
  expect(warnings).toEqual([]);
});

it("logs a stalled write, begins no other, and catches up afterwards", async () => {
  const { replace, changeOften, warnings } = await open();
  const stalled = Promise.withResolvers<void>();
  replace.mockReturnValueOnce(stalled.promise);
  await changeOften(15_000);
  expect(replace).toHaveBeenCalledOnce();
  expect(warnings).toEqual([expect.stringContaining("The disk is not responding")]);
  stalled.resolve();
  await vi.runAllTimersAsync();
  expect(replace.mock.lastCall?.[1]).toBe("15000\n");
});

it.each(["ENOSPC", "EROFS"])("logs %s once, and tries again", async (code) => {
  const { path, replace, close, changeOften, warnings } = await open();
  replace.mockImplementation(async () => {
    throw Object.assign(new Error(code), { code });
  });
  await changeOften(700);
  await close();
  expect(replace).toHaveBeenCalledTimes(2);
  expect(warnings).toEqual([expect.stringContaining(`Cannot write the membership history ${path}`)]);
});
