import { describe, it } from "vitest";
import type { ProfileName } from "../src/profile.ts";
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

  it("keep them while rings merge under heavy loss", async () => {
    for (let seed = 1; seed <= 4; seed++) await expectSeedPasses(seed, "merges", 15, 3 + (seed % 3));
  });

  it("are quorate as configured, in random partitions", async () => {
    for (let seed = 1; seed <= 12; seed++) await expectSeedPasses(seed, "quorum", 5, 2 + (seed % 5));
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
