import { describe, expect, it } from "vitest";
import { PROFILES, runSimulation } from "../src/internal.ts";
import { PLAIN_QUORUM, type QuorumSettings } from "../src/node/quorum-settings.ts";
import type { Profile } from "../src/profile.ts";
import { LockWorkload } from "../src/workloads/lock-workload.ts";

/** Chaos with a light CPG load. Ring-id files are never lost, because lock tokens depend on them. */
const CHAOS: Profile = { ...PROFILES.chaos, amnesia: 0, load: 5, burst: 4, messageBytes: 2000 };

async function run(seed: number, nodeCount: number, change: Partial<Profile>, seconds: number) {
  const workload = new LockWorkload(seed, nodeCount);
  const profile = { ...CHAOS, ...change };
  const result = await runSimulation({ seed, nodeCount, durationMs: seconds * 1000, profile, workload });
  return { result, checker: workload.checker };
}

describe("locks in the simulator", () => {
  it("have one holder in a quorate ring, growing tokens and an order, under every fault", async () => {
    let grants = 0;
    let losses = 0;
    for (let seed = 1; seed <= 10; seed++) {
      const { result, checker } = await run(seed, 3 + (seed % 4), { partitions: 0.6 }, 12);
      expect(result.violation, `seed ${seed}`).toBeNull();
      grants += checker.grants;
      losses += checker.losses;
    }
    expect(grants).toBeGreaterThan(1000);
    expect(losses).toBeGreaterThan(10);
  });

  it("pass all checks with fresh random seeds", async () => {
    const first = Number(process.env["TEST_SEED"]);
    for (let i = 0; i < 6; i++) {
      const seed = (first + i) >>> 0;
      const { result } = await run(seed, 3 + (i % 4), { partitions: 0.6, crashes: 0.3 }, 15);
      expect(result.violation, `seed ${seed}, ${3 + (i % 4)} nodes`).toBeNull();
    }
  });

  it.each([
    { option: "two_node", nodeCount: 2, seeds: 4 },
    { option: "auto_tie_breaker", nodeCount: 4, seeds: 1 },
    { option: "last_man_standing", nodeCount: 4, seeds: 1 },
    { option: "allow_downscale", nodeCount: 4, seeds: 1 },
  ] as const)("have one holder and growing tokens with $option", async ({ option, nodeCount, seeds }) => {
    const quorum: QuorumSettings = { ...PLAIN_QUORUM, switches: new Set([option]) };
    const profile = { ...CHAOS, partitions: 1, crashes: 0.1 };
    let losses = 0;
    for (let seed = 1; seed <= seeds; seed++) {
      const workload = new LockWorkload(seed, nodeCount);
      const { violation } = await runSimulation({
        seed,
        nodeCount,
        durationMs: 15_000,
        profile,
        workload,
        quorum,
      });
      expect(violation, `seed ${seed}`).toBeNull();
      losses += workload.checker.losses;
    }
    expect(losses).toBeGreaterThan(0);
  });

  it("are granted continuously when there are no faults", async () => {
    const { result, checker } = await run(1, 5, PROFILES.calm, 8);
    expect(result.violation).toBeNull();
    expect(checker.losses).toBe(0);
    expect(checker.grants).toBeGreaterThan(150);
  });

  it("give the same run for the same seed", async () => {
    const hashes = [await run(7, 4, {}, 8), await run(7, 4, {}, 8)];
    expect(hashes[0]!.result.traceHash).toBe(hashes[1]!.result.traceHash);
    expect(hashes[0]!.checker.grants).toBe(hashes[1]!.checker.grants);
  });
});
