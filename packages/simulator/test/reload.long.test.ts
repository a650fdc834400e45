import { describe, expect, it } from "vitest";
import { PROFILES, runSimulation } from "../src/internal.ts";
import type { TraceEvent } from "../src/runtime/trace.ts";
import { expectSeedPasses } from "./run-cluster.ts";

const seconds = (count: number) => count * 1000;

describe("configurations that change", () => {
  it("are applied atomically under partitions, crashes and restarts", async () => {
    let reloads = 0;
    let refused = 0;
    for (let seed = 1; seed <= 12; seed++) {
      const { counts } = await expectSeedPasses(seed, "reload", 12, 2 + (seed % 4));
      reloads += counts.reloads;
      refused += counts.refusedReloads;
    }
    expect(reloads).toBeGreaterThan(500);
    expect(refused).toBeGreaterThan(20);
  });

  it("pass all checks with fresh random seeds", async () => {
    const first = Number(process.env["TEST_SEED"]);
    for (let i = 0; i < 6; i++) await expectSeedPasses((first + i) >>> 0, "reload", 12, 2 + (i % 4));
  });

  it("give the same state after a reload as after a restart of the cluster", async () => {
    const profile = { ...PROFILES.calm, load: 0, tokenTimeoutMs: 300, reloads: 3 };
    for (let seed = 100; seed < 130; seed++) {
      const nodeCount = 1 + (seed % 5);
      const { violation } = await runSimulation({ seed, nodeCount, durationMs: seconds(4), profile });
      expect(violation, `seed ${seed}, ${nodeCount} nodes`).toBeNull();
    }
  });

  it("can remove a node from the nodelist and add it again", async () => {
    const nodeCount = 4;
    for (let seed = 1; seed <= 4; seed++) {
      /** How many nodes each file names. */
      const lists: number[] = [];
      /** Members of the rings under the last files. */
      const rings: string[] = [];
      const check = ({ kind, text }: TraceEvent) => {
        const named = kind === "file" ? /nodes: ([\d ]+)/.exec(text)?.[1] : undefined;
        if (named !== undefined) lists.push(named.split(" ").length);
        if (kind === "regular") rings.push(`${lists.at(-1)}: ${text.split(": ")[1]}`);
      };
      const profile = { ...PROFILES.calm, tokenTimeoutMs: 300, reloads: 2 };
      const { violation } = await runSimulation({ seed, nodeCount, durationMs: seconds(6), profile, check });
      expect(violation, `seed ${seed}`).toBeNull();
      // The last file is the one for checking quorum in partitions.
      expect(lists.slice(-3)).toEqual([nodeCount - 1, nodeCount, nodeCount]);
      expect(rings.some((ring) => /^3: \d \d \d$/.test(ring))).toBe(true);
      expect(rings.at(-1)).toBe("4: 1 2 3 4");
    }
  });

  it("change the key of encrypted links without a new ring", async () => {
    const profile = { ...PROFILES.reload, links: 2, encryption: 1, tokenTimeoutMs: 1200 };
    for (let seed = 1; seed <= 3; seed++) {
      let changes = 0;
      const check = ({ text }: TraceEvent) => {
        if (text.startsWith("crypto reconfigured")) changes++;
      };
      const { violation } = await runSimulation({
        seed,
        nodeCount: 3,
        durationMs: seconds(8),
        profile,
        check,
      });
      expect(violation, `seed ${seed}`).toBeNull();
      expect(changes).toBeGreaterThanOrEqual(3);
    }
  });

  it("give the same run for the same seed", async () => {
    const hashes = [await expectSeedPasses(7, "reload", 8, 4), await expectSeedPasses(7, "reload", 8, 4)];
    expect(hashes[0]!.traceHash).toBe(hashes[1]!.traceHash);
  });
});
