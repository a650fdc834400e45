import { spawn } from "node:child_process";
import { once } from "node:events";
import { afterEach, expect, it, onTestFinished, vi } from "vitest";
import { ProcessGroup } from "./process-group.ts";

afterEach(() => vi.useRealTimers());

/** Starts a process group whose only member ignores SIGTERM. */
async function hungGroup() {
  const child = spawn("sh", ["-c", "trap '' TERM; echo ready; exec sleep 1000"], { detached: true });
  onTestFinished(() => void child.kill("SIGKILL"));
  await once(child.stdout, "data");
  return { group: new ProcessGroup(child.pid!), exited: once(child, "exit") };
}

it("kills a hung member on time, even if a busy supervisor wakes up only 20 times", async () => {
  const { group, exited } = await hungGroup();
  vi.useFakeTimers({ toFake: ["setInterval", "clearInterval"] });
  const ended = group.end(1_000_000);
  for (let tick = 0; tick < 20; tick++) vi.advanceTimersToNextTimer();
  await ended;
  expect(await exited).toEqual([null, "SIGKILL"]);
});

it("does not count the time in which the supervisor is stopped", async () => {
  const killAfterMs = 120;
  const { group } = await hungGroup();
  const ended = group.end(killAfterMs);
  // biome-ignore lint/plugin: as after Ctrl-Z, the whole time limit must pass without a turn of the event loop
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, killAfterMs);
  const continuedMs = performance.now();
  await ended;
  expect(performance.now() - continuedMs).toBeGreaterThan(killAfterMs / 2);
});
