import { describe, expect, it } from "vitest";
import type { Fault } from "../src/index.ts";
import { FAULT_MS, runScenario } from "../src/internal.ts";

/** The default timeouts of five nodes. */
const TOKEN_MS = 4950;
const FAILOVER_MS = 2.2 * TOKEN_MS;

describe("two of five nodes are cut off, and lose 90 % between them (spec services-quorum-cmap-cfg 3.14)", () => {
  const [majority, minority] = [
    [1, 2, 3],
    [4, 5],
  ];
  const time = { atMs: FAULT_MS, forMs: 35_000 };
  const faults: Fault[] = [
    { kind: "partition", sides: [majority], ...time },
    { kind: "cut", from: minority, to: minority, loss: 0.9, ...time },
  ];
  /** Chance decides whether the two finish a ring, so there are several timings. */
  async function run(cTimingIds: readonly number[]) {
    const scenario = { nodeCount: 5, profile: { links: 0 }, cTimingIds, faults, seconds: 35, senders: [] };
    const outcomes = [];
    for (const noise of [0, 1, 2]) outcomes.push(await runScenario({ ...scenario, noise }));
    return outcomes;
  }

  it("our nodes give up their quorum within the bound, which runScenario checks", async () => {
    const outcomes = await run([]);
    for (const { lostQuorum } of outcomes) expect([...lostQuorum].sort()).toEqual(minority);
    const texts = outcomes.flatMap(({ log }) => log.map(({ text }) => text));
    expect(texts).toContainEqual(expect.stringContaining("This node is giving up its quorum"));
  });

  it("each of our nodes then has a ring of its own, in which its programs get their messages back", async () => {
    const scenario = { nodeCount: 5, profile: { links: 0 }, faults, seconds: 35, senders: minority };
    const { rings, log, stallMs } = await runScenario({ ...scenario, sendIntervalMs: 500 });
    const stays = log.filter(({ text }) => text.includes("is staying in a ring of its own"));
    expect(stays.map(({ nodeId }) => nodeId).sort()).toEqual(minority);
    for (const { nodeId, atMs } of stays) {
      const duringStay = rings.filter((ring) => ring.nodeId === nodeId && ring.atMs >= atMs);
      expect(duringStay[0]).toMatchObject({ members: `${nodeId}` });
      expect(duringStay[0]!.atMs - atMs).toBeLessThan(100);
      expect((duringStay[1]?.atMs ?? Infinity) - atMs).toBeGreaterThan(FAILOVER_MS);
    }
    expect(stallMs).toBeLessThan(FAILOVER_MS + TOKEN_MS + 1000);
  });

  const staleCNodes = async (cNodes: readonly number[]) =>
    (await run(cNodes)).flatMap((one) => one.staleCNodes);

  it("a C node exceeds the bound next to another C node", async () => {
    expect(await staleCNodes([4, 5])).toContain(4);
  });

  it("a C node keeps the bound next to our node, because that stops trying to form a ring with it", async () => {
    expect(await staleCNodes([4])).toEqual([]);
  });
});

it("on knet, our node gives up its quorum next to a C node whose tokens it never gets", async () => {
  const time = { atMs: FAULT_MS, forMs: 35_000 };
  const { lostQuorum, log } = await runScenario({
    nodeCount: 5,
    profile: { links: 1 },
    cTimingIds: [5],
    faults: [
      { kind: "partition", sides: [[1, 2, 3]], ...time },
      // Pings and joins pass, so the two agree on a ring again and again.
      { kind: "cut", from: [5], to: [4], passesBytes: 300, ...time },
    ],
    seconds: 35,
    senders: [],
  });
  expect(lostQuorum).toContain(4);
  expect(log.map(({ text }) => text)).toContainEqual(
    expect.stringContaining("This node is giving up its quorum"),
  );
});

it.each([
  [500, 6000],
  [500, 3300],
  [3400, 2500],
  [3400, 6000],
])(
  "a node that is paused %i ms after it has lost quorum, for %i ms, does not ignore the node that it needs",
  async (afterMs, pauseMs) => {
    const resumedMs = 2000 + afterMs + pauseMs;
    const { log, rings } = await runScenario({
      profile: { links: 0 },
      faults: [
        { kind: "leave", node: 3, atMs: FAULT_MS, forMs: 25_000 },
        { kind: "leave", node: 2, atMs: FAULT_MS + 2000, forMs: afterMs + 1000 },
        { kind: "pause", node: 1, atMs: FAULT_MS + resumedMs - pauseMs, forMs: pauseMs },
      ],
      seconds: 25,
      senders: [],
    });
    expect(log.filter(({ text }) => text.includes("staying in a ring of its own"))).toEqual([]);
    const merged = rings.find(({ atMs, nodeId }) => nodeId === 2 && atMs >= resumedMs);
    expect(merged).toMatchObject({ members: "1 2" });
    expect(merged!.atMs - resumedMs).toBeLessThan(2000);
  },
);
