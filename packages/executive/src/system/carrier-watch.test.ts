import { afterEach, beforeEach, expect, it, onTestFinished, vi } from "vitest";
import { CarrierWatch } from "./carrier-watch.ts";

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

/** A watch on eth0, which has lost its carrier three times before. */
async function setUp() {
  const onLoss = vi.fn();
  const deviceOf = vi.fn((address: string): string | null => (address === "192.0.2.1" ? "eth0" : null));
  const downCount = vi.fn(async (): Promise<number | null> => 3);
  const watch = new CarrierWatch(onLoss, { deviceOf, downCount });
  onTestFinished(() => watch.close());
  watch.watch(["192.0.2.1", "198.51.100.1"]);
  await vi.advanceTimersByTimeAsync(10_000);
  return { watch, onLoss, deviceOf, downCount };
}

it("reports each new loss once, also across a new ring", async () => {
  const { watch, onLoss, downCount } = await setUp();
  expect(onLoss).not.toHaveBeenCalled();
  downCount.mockResolvedValue(4);
  watch.watch(["192.0.2.1"]);
  await vi.advanceTimersByTimeAsync(10_000);
  expect(onLoss.mock.calls).toEqual([["192.0.2.1", "eth0"]]);
});

it("starts no further read while one is stuck", async () => {
  const { downCount } = await setUp();
  downCount.mockClear().mockReturnValue(new Promise(() => undefined));
  await vi.advanceTimersByTimeAsync(60_000);
  expect(downCount).toHaveBeenCalledOnce();
});

it("looks for the address again after its device has gone", async () => {
  const { watch, onLoss, deviceOf, downCount } = await setUp();
  downCount.mockResolvedValueOnce(null);
  await vi.advanceTimersByTimeAsync(10_000);
  deviceOf.mockReturnValue("bond0");
  watch.watch(["192.0.2.1"]);
  await vi.advanceTimersByTimeAsync(10_000);
  downCount.mockResolvedValue(4);
  await vi.advanceTimersByTimeAsync(10_000);
  expect(onLoss.mock.calls).toEqual([["192.0.2.1", "bond0"]]);
});
