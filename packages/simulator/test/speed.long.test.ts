import { describe, expect, it } from "vitest";
import { PROFILES, runSimulation } from "../src/internal.ts";
import { expectSeedPasses } from "./run-cluster.ts";

/** Returns the CPU time in seconds of a purely CPU-bound loop, which is about half a second. */
function calibration(): number {
  const start = process.cpuUsage();
  let hash = 1;
  for (let i = 0; i < 300_000_000; i++) {
    hash = Math.imul(hash ^ i, 0x85ebca6b);
    hash ^= hash >>> 13;
  }
  const { user } = process.cpuUsage(start);
  // The hash is used so that the loop is not optimized away.
  return hash === 0.5 ? 0 : user / 1e6;
}

describe("speed", () => {
  it("needs few events when idle, because the ring holds its token", async () => {
    const perSecond = async (profile: "idle" | "calm", seconds: number) => {
      const { counts, virtualMs, events } = await expectSeedPasses(1, profile, seconds);
      return [counts.packets / (virtualMs / 1000), events / (virtualMs / 1000)] as const;
    };
    const [idlePackets, idleEvents] = await perSecond("idle", 600);
    expect(idlePackets).toBeLessThan(50);
    // Each arriving token also costs a turn of the node's event loop before the next one can pass.
    expect(idleEvents).toBeLessThan(110);
    const [packets, events] = await perSecond("calm", 60);
    expect(packets).toBeLessThan(1000);
    expect(events).toBeLessThan(2000);
  });

  it("simulates an hour of moderate load in the time of a few calibrated loops", async () => {
    const options = { seed: 1, nodeCount: 5, profile: PROFILES.calm };
    await runSimulation({ ...options, durationMs: 60_000 });
    const loop = calibration();
    const start = process.cpuUsage();
    const { virtualMs } = await runSimulation({ ...options, durationMs: 300_000 });
    const seconds = process.cpuUsage(start).user / 1e6;
    // A virtual hour was measured at about 7 loops. A busy machine slows memory access more than it slows the loop.
    expect((seconds / loop) * (3_600_000 / virtualMs)).toBeLessThan(40);
  });

  it("simulates 64 nodes", async () => {
    const { counts, deliveries } = await expectSeedPasses(1, "calm", 12, 64);
    expect(deliveries).toBeGreaterThan(10_000);
    expect(counts.messages).toBeGreaterThan(50);
    expect(process.memoryUsage().rss).toBeLessThan(2 ** 30);
  });
});
