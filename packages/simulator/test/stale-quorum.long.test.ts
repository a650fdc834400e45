import { describe, expect, it } from "vitest";
import type { Fault } from "../src/index.ts";
import { FAULT_MS, runScenario } from "../src/internal.ts";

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
    expect(texts).toContainEqual(expect.stringContaining("This node gives up its quorum"));
  });

  it("a C node exceeds the bound, and our node next to it does not", async () => {
    const stale = (await run([4])).flatMap(({ staleCNodes }) => staleCNodes);
    expect(new Set(stale)).toEqual(new Set([4]));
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
    expect.stringContaining("This node gives up its quorum"),
  );
});
