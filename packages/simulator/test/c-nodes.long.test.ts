import { describe, expect, it } from "vitest";
import { Violation } from "../src/checkers/violation.ts";
import { PROFILES, runSimulation } from "../src/internal.ts";
import { expectPasses } from "./run-cluster.ts";

const SEEDS = [1, 2, 3, 4, 5, 6];

async function chaos(seed: number, cNodes: number): Promise<Error | null> {
  const profile = { ...PROFILES.chaos, cNodes };
  const { violation } = await runSimulation({ seed, nodeCount: 5, durationMs: 15_000, profile });
  return violation;
}

/** Nodes of `--c-nodes` behave as corosync 3.1.7 does, defects included. */
describe("nodes with the defects of C", () => {
  it("interoperate with the others when there are no faults", async () => {
    await expectPasses({ change: { cNodes: 3 } });
  });

  it("violate properties under faults that our nodes tolerate", async () => {
    let broken = 0;
    for (const seed of SEEDS) {
      expect(await chaos(seed, 0)).toBeNull();
      const violation = await chaos(seed, 5);
      if (violation === null) continue;
      expect(violation).toBeInstanceOf(Violation);
      broken++;
    }
    expect(broken).toBeGreaterThan(SEEDS.length / 2);
  });

  it("are the first nodes, and free packets on any token (spec totem Q11)", async () => {
    const culprits = new Set<string>();
    for (const seed of SEEDS) {
      const culprit = /^W3: node (\d)\S* frees packet/.exec((await chaos(seed, 2))?.message ?? "")?.[1];
      if (culprit !== undefined) culprits.add(culprit);
    }
    expect(culprits.size).toBeGreaterThan(0);
    expect(["1", "2"]).toEqual(expect.arrayContaining([...culprits]));
  });
});
