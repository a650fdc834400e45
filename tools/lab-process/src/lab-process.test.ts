import { expect, it, vi } from "vitest";
import { LabProcess } from "./lab-process.ts";
import { testRun } from "./test-run.ts";

const shell = (script: string) => new LabProcess(["sh", "-c", script]);

it("answers a question with a line that comes after it", async () => {
  await using echo = shell("echo got nothing; while read line; do echo got $line; done");
  await echo.waitForLog(/^got/);
  expect(await echo.ask("one", /^got/)).toBe("got one");
  expect(await echo.kill("SIGTERM")).toEqual({ code: null, signal: "SIGTERM" });
});

it("keeps the output exactly, and finds a text across lines", async () => {
  const { log, exited } = shell("printf 'one\\ntwo'");
  await log.waitForText("one\ntw");
  await exited;
  expect([log.text, log.lines]).toEqual(["one\ntwo", ["one", "two"]]);
});

it("fails a wait with the status and the errors of a process that has ended", async () => {
  const wait = shell("echo no room >&2; exit 3").waitForLog(/^ready/);
  await expect(wait).rejects.toThrow(/ended with status 3\s+no room/);
});

it("waits for an exit without a time limit of its own", async () => {
  await using reader = shell("cat");
  vi.useFakeTimers();
  const exit = reader.waitForExit("the end of its input");
  vi.runAllTimers();
  vi.useRealTimers();
  reader.endInput();
  expect(await exit).toEqual({ code: 0, signal: null });
});

it("kills a process whose exit is still awaited when the test ends", async () => {
  const reader = shell("read line");
  const exit = reader.waitForExit("its start");
  for (const wait of testRun.pendingWaits) wait.cancel();
  await expect(exit).rejects.toThrow("no exit after its start before the test ended");
  expect(await reader.exited).toEqual({ code: null, signal: "SIGKILL" });
});
