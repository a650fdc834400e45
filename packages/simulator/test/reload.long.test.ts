import { describe, expect, it } from "vitest";
import { PROFILES, runSimulation, type TraceEvent } from "../src/index.ts";
import { PLAIN_QUORUM } from "../src/node/quorum-settings.ts";
import { holds } from "./run-cluster.ts";

const seconds = (count: number) => count * 1000;

describe("configurations that change", { timeout: 120_000 }, () => {
  it("are applied whole or not at all, while nodes part, die and come back", async () => {
    let reloads = 0;
    let refused = 0;
    for (let seed = 1; seed <= 12; seed++) {
      const { counts } = await holds(seed, "reload", 12, 2 + (seed % 4));
      reloads += counts.reloads;
      refused += counts.refusedReloads;
    }
    expect(reloads).toBeGreaterThan(500);
    expect(refused).toBeGreaterThan(20);
  });

  it("keep that under seeds that nobody tried before", async () => {
    const first = Date.now() >>> 0;
    for (let i = 0; i < 6; i++) await holds((first + i) >>> 0, "reload", 12, 2 + (i % 4));
  });

  it("give the state by a reload that a start of the whole cluster gives", async () => {
    const profile = { ...PROFILES.calm, load: 0, tokenTimeoutMs: 300, reloads: 3 };
    for (let seed = 100; seed < 130; seed++) {
      const nodeCount = 1 + (seed % 5);
      const { violation } = await runSimulation({ seed, nodeCount, durationMs: seconds(4), profile });
      expect(violation, `seed ${seed}, ${nodeCount} nodes`).toBeNull();
    }
  });

  it("take a node off the list, and on it again: the others go on without it, and with it", async () => {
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

  it("leave too many expected votes in C, which the check finds", async () => {
    const profile = { ...PROFILES.calm, load: 0, tokenTimeoutMs: 300, reloads: 3, cNodes: 4 };
    const found: string[] = [];
    const quorum = PLAIN_QUORUM;
    for (let seed = 1; seed <= 30; seed++) {
      const options = { seed, nodeCount: 4, durationMs: seconds(4), profile, quorum };
      const { violation } = await runSimulation(options);
      if (violation !== null) found.push(violation.message);
    }
    expect(found.length).toBeGreaterThan(0);
    for (const text of found) expect(text).toContain("expectedVotes");
  });

  it("give the same run for the same seed", async () => {
    const hashes = [await holds(7, "reload", 8, 4), await holds(7, "reload", 8, 4)];
    expect(hashes[0]!.traceHash).toBe(hashes[1]!.traceHash);
  });
});
