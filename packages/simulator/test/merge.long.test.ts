import { describe, expect, it } from "vitest";
import { FAULT_MS, randomCuts, runScenario } from "../src/index.ts";

/** The nightly suite `merge` raises it. */
const SEED_COUNT = Number(process.env["MERGE_SEEDS"] ?? 0);
const FIRST_SEED = Number(process.env["TEST_SEED"]);
/** The seeds in which an earlier version never merged, or took more than one token and consensus timeout. */
const KNOWN_SEEDS = [21, 27, 43, 45, 47, 58, 70, 106];

// `runScenario` fails unless the nodes merge (L5).
describe("after random cuts, all nodes merge while their programs send (spec totem 6.7)", () => {
  const seeds = new Set([...KNOWN_SEEDS, ...Array.from({ length: SEED_COUNT }, (_, i) => FIRST_SEED + i)]);
  it.each([...seeds])("seed %i", async (seed) => {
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

it("a node with verdicts on two C nodes merges with their ring", async () => {
  const scenario = randomCuts(27);
  const { mergeMs } = await runScenario({ ...scenario, profile: { ...scenario.profile, cTiming: 2 } });
  expect(mergeMs).toBeLessThan(8000);
});

it.each([8, 10, 284])("cuts that stay cause no further rings: seed %i", async (seed) => {
  const scenario = randomCuts(seed);
  const faults = scenario.faults.map((fault) => ({ ...fault, forMs: 1e9 }));
  const { rings } = await runScenario({ ...scenario, faults, seconds: 50 });
  expect(rings.at(-1)?.atMs).toBeLessThan(25_000);
});
