import { describe, it } from "vitest";
import type { ProfileName } from "../src/profile.ts";
import failedSeeds from "./failed-seeds.json" with { type: "json" };
import { expectSeedPasses } from "./run-cluster.ts";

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

describe("whole clusters under a seeded scheduler", () => {
  it("keep order, virtual synchrony and liveness under every fault", async () => {
    for (let seed = 1; seed <= 8; seed++) await expectSeedPasses(seed, "chaos", 15, 2 + (seed % 5));
  });

  it("keep them on a network that loses, repeats, delays and damages packets", async () => {
    for (let seed = 1; seed <= 3; seed++) await expectSeedPasses(seed, "lossy", 10);
  });

  it.each(FRESH)("keep them under %i fresh random seeds of %s", async (count, profile) => {
    const first = Number(process.env["TEST_SEED"]);
    for (let i = 0; i < count; i++) await expectSeedPasses((first + i) >>> 0, profile, 15, 2 + (i % 8));
  });

  it("keep them while rings merge under heavy loss, and where service messages are split over packets", async () => {
    for (let seed = 1; seed <= 4; seed++) await expectSeedPasses(seed, "merges", 15, 3 + (seed % 3));
    for (const seed of [38, 77]) await expectSeedPasses(seed, "storm", 18);
  });

  it("keep them under all seeds that once failed", async () => {
    for (const { seed, profile, seconds, nodes } of failedSeeds)
      await expectSeedPasses(seed, profile as ProfileName, seconds, nodes);
  });

  it("are quorate as configured, in random partitions", async () => {
    for (let seed = 1; seed <= 12; seed++) await expectSeedPasses(seed, "quorum", 5, 2 + (seed % 5));
    // Rare ones: two_node, unequal votes, and a tie that a plain tie-breaker decides.
    for (const [seed, seconds, nodes] of [
      [45, 5, 2],
      [124, 11, 6],
      [81, 5, 4],
    ] as const)
      await expectSeedPasses(seed, "quorum", seconds, nodes);
    const first = Number(process.env["TEST_SEED"]);
    for (let i = 0; i < 12; i++) await expectSeedPasses((first + i) >>> 0, "quorum", 5, 2 + (i % 6));
  });

  it("keep them while all sequence numbers wrap", async () => {
    for (let seed = 1; seed <= 4; seed++) await expectSeedPasses(seed, "wrap", 12, 2 + (seed % 5));
  });

  it("keep them under a load of messages of up to 1 MiB from processes that come and go", async () => {
    await expectSeedPasses(1, "heavy", 5);
  });
});
