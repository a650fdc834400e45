import { describe, expect, it } from "vitest";
import { FAULT_MS, runScenario } from "../src/faults/scenario.ts";
import type { Fault } from "../src/index.ts";
import { PROFILES } from "../src/internal.ts";
import type { TraceEvent } from "../src/runtime/trace.ts";
import { expectPasses, expectSeedPasses } from "./run-cluster.ts";

const ALL = [1, 2, 3];
/** A profile with two knet links and only the faults that a test adds. */
const LINKS = { ...PROFILES.links, linkFaults: 0, encryption: 0, load: 40 };

/** Runs three nodes whose first full ring must survive. Returns the times at which messages reached their senders. */
async function ringStays(fault: Fault, seed = 1): Promise<readonly number[]> {
  const rings = new Set<string>();
  const deliveries: number[] = [];
  const check = ({ nowMs, kind, text }: TraceEvent) => {
    if (kind === "regular" && text.endsWith(": 1 2 3")) rings.add(text);
    if (kind === "deliver") deliveries.push(nowMs);
  };
  await expectPasses({ nodeCount: 3, seed, change: LINKS, faults: [fault], seconds: 14, check });
  expect([...rings]).toHaveLength(1);
  return deliveries;
}

/** The longest time without a delivery within some time after a fault. */
function longestGap(deliveries: readonly number[], fromMs: number, toMs: number): number {
  const within = deliveries.filter((ms) => ms >= fromMs && ms <= toMs);
  return Math.max(...within.map((ms, i) => ms - (within[i - 1] ?? fromMs)));
}

describe("a ring over two links of knet", () => {
  it.each([600, 1500, 4000, 9000])("survives when one is cut after %d ms", async (atMs) => {
    for (const link of [0, 1])
      await ringStays({ kind: "link", atMs, link, nodes: ALL, loss: 1, forMs: 4000 }, atMs);
  });

  it("recovers within 2 s when the path MTU shrinks", async () => {
    const atMs = 5000;
    const deliveries = await ringStays({
      kind: "link",
      atMs,
      link: 1,
      nodes: [2],
      passesBytes: 1000,
      forMs: 8000,
    });
    expect(longestGap(deliveries, atMs, 13_000)).toBeLessThan(2000);
  });

  it.each([200, 600, 2200])("leaves one whose round trip grows by %d ms", async (queueMs) => {
    const { medianDelayMs, rings } = await runScenario({
      profile: { links: 2 },
      faults: [{ kind: "link", atMs: FAULT_MS, link: 1, nodes: [3], delayMs: queueMs / 2, forMs: 20_000 }],
      seconds: 20,
      sendIntervalMs: 200,
    });
    expect(rings).toEqual([]);
    expect(medianDelayMs).toBeLessThan(10);
  });

  it("passes all checks while the links fail in turn, and under chaos", async () => {
    for (let seed = 1; seed <= 3; seed++) await expectSeedPasses(seed, "links", 12, 2 + seed);
    for (let seed = 1; seed <= 3; seed++) await expectSeedPasses(seed, "knet", 8, 2 + seed);
  });
});
