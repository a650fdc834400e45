import { expect, it, onTestFinished, vi } from "vitest";
import { HealthProbes } from "./health-probes.ts";

it("a probe that throws counts as unhealthy, and is repeated", async () => {
  vi.useFakeTimers();
  onTestFinished(() => void vi.useRealTimers());
  const probe = vi.fn(() => {
    throw new Error("no such file");
  });
  const healthy = vi.fn();
  const probes = new HealthProbes(probe, 1000, healthy);
  probes.start();
  await vi.advanceTimersByTimeAsync(2000);
  probes.stop();
  expect(probe.mock.calls.length).toBeGreaterThan(1);
  expect(healthy).not.toHaveBeenCalled();
});

it("a probe that hangs is aborted on time, even if a busy supervisor wakes up only 20 times", () => {
  vi.useFakeTimers();
  onTestFinished(() => void vi.useRealTimers());
  const probe = vi.fn((_signal: AbortSignal) => new Promise<boolean>(() => {}));
  new HealthProbes(probe, 10_000, () => {}).start();
  vi.advanceTimersToNextTimer();
  const [signal] = probe.mock.lastCall!;
  for (let tick = 0; tick < 20; tick++) vi.advanceTimersToNextTimer();
  expect(signal.aborted).toBe(true);
});
