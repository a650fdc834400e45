import { describe, it } from "vitest";
import type { ProfileName } from "../src/index.ts";
import failedSeeds from "./failed-seeds.json" with { type: "json" };
import { holds } from "./run-cluster.ts";

/** Together with the other simulations in the tests, these take about three minutes of CPU time. */
const FRESH: readonly (readonly [count: number, profile: ProfileName])[] = [
  [24, "chaos"],
  [16, "storm"],
  [8, "wrap"],
  [16, "lossy"],
  [8, "merges"],
  [8, "links"],
  [8, "knet"],
];

describe("whole clusters under a seeded scheduler", { timeout: 120_000 }, () => {
  it("keep order, virtual synchrony and liveness under every fault", async () => {
    for (let seed = 1; seed <= 8; seed++) await holds(seed, "chaos", 15, 2 + (seed % 5));
  });

  it("keep them on a network that loses, repeats, delays and damages packets", async () => {
    for (let seed = 1; seed <= 3; seed++) await holds(seed, "lossy", 10);
  });

  it.each(FRESH)("keep them under %i seeds of %s that nobody tried before", async (count, profile) => {
    const first = Date.now() >>> 0;
    for (let i = 0; i < count; i++) await holds((first + i) >>> 0, profile, 15, 2 + (i % 8));
  });

  it("keep them while rings merge under heavy loss, and where service messages are split over packets", async () => {
    for (let seed = 1; seed <= 4; seed++) await holds(seed, "merges", 15, 3 + (seed % 3));
    for (const seed of [38, 77]) await holds(seed, "storm", 18);
  });

  it("keep them under the seeds that ever failed", async () => {
    for (const { seed, profile, seconds, nodes } of failedSeeds)
      await holds(seed, profile as ProfileName, seconds, nodes);
  });

  it("are quorate as their configuration has it, in whatever partitions", async () => {
    for (let seed = 1; seed <= 12; seed++) await holds(seed, "quorum", 5, 2 + (seed % 5));
    // Rare ones: two_node, unequal votes, and a tie that a plain tie-breaker decides (planted/budget.mjs).
    for (const [seed, seconds, nodes] of [
      [45, 5, 2],
      [124, 11, 6],
      [81, 5, 4],
    ] as const)
      await holds(seed, "quorum", seconds, nodes);
    const first = Date.now() >>> 0;
    for (let i = 0; i < 12; i++) await holds((first + i) >>> 0, "quorum", 5, 2 + (i % 6));
  });

  it("keep them while all sequence numbers wrap", async () => {
    for (let seed = 1; seed <= 4; seed++) await holds(seed, "wrap", 12, 2 + (seed % 5));
  });

  it("keep them under a load of messages of up to 1 MiB from processes that come and go", async () => {
    await holds(1, "heavy", 5);
  });
});
