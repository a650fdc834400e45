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
