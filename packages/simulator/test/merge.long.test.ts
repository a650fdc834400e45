import { describe, expect, it } from "vitest";
import { FAULT_MS, randomCuts, runScenario } from "../src/internal.ts";

/** The nightly suite `sweep merge` raises it. */
const SEED_COUNT = Number(process.env["MERGE_SEEDS"] ?? 2);
const FIRST_SEED = Number(process.env["TEST_SEED"]);

// `runScenario` fails unless the nodes merge (L5).
describe("after random cuts, all nodes merge while their programs send (spec totem 6.7)", () => {
  it.each(Array.from({ length: SEED_COUNT }, (_, i) => FIRST_SEED + i))("seed %i", async (seed) => {
    expect((await runScenario(randomCuts(seed))).tokens).toBeGreaterThan(0);
  });
});

it.each([
  { transport: "udpu", links: 0, nodeCount: 3 },
  { transport: "knet", links: 1, nodeCount: 4 },
])(
  "a node that did not hear one member rejoins a busy ring over $transport",
  async ({ links, nodeCount }) => {
    const { rings, mergeMs } = await runScenario({
      nodeCount,
      profile: { links, failureTimeoutMs: 1000 },
      faults: [{ kind: "cut", from: [2], to: [3], atMs: FAULT_MS, forMs: 20_000 }],
      seconds: 20,
      sendIntervalMs: 50,
    });
    expect(rings.at(-1)?.atMs).toBeLessThan(5000);
    expect(mergeMs).toBeGreaterThan(0);
    expect(mergeMs).toBeLessThan(3000);
  },
);

it.each([1, 2, 3])("cuts that stay cause no further rings: seed %i", async (seed) => {
  const scenario = randomCuts(seed);
  const faults = scenario.faults.map((fault) => ({ ...fault, forMs: 1e9 }));
  const { rings } = await runScenario({ ...scenario, faults, seconds: 50 });
  expect(rings.filter(({ atMs }) => atMs >= 25_000)).toEqual([]);
});
