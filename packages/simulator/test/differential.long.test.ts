import { describe, expect, it } from "vitest";
import { describeComparison, ReferenceViolation } from "../src/differential/compare.ts";
import {
  compareWithC,
  FAULT_MS,
  KNOWN_CASES,
  randomCase,
  runScenario,
  type Scenario,
} from "../src/internal.ts";

async function expectNotWorse(scenario: Scenario): Promise<void> {
  const comparison = await compareWithC(scenario);
  expect(comparison.worse, describeComparison(comparison)).toEqual([]);
  expect(comparison.c.deliveries).toBeGreaterThan(0);
}

/** `npm test -- differential --seeds 1000` runs many more. */
describe("our nodes do no worse than nodes with the timing of C", () => {
  it.each(Object.entries(KNOWN_CASES))("%s", (_, scenario) => expectNotWorse(scenario));

  // An earlier version did worse in 37 and 201. It is not known which rule they need, so no script replaces them.
  it.each([1, 2, 3, 4, 37, 201])("in the random case %i", (seed) => expectNotWorse(randomCase(seed)));

  it("and split no site when two sites meet again", async () => {
    const { rings } = await runScenario(
      KNOWN_CASES["two sites meet again, one path 2 s later than the others"],
    );
    expect(new Set(rings.map(({ members }) => members))).toEqual(new Set(["1 2", "3 4", "1 2 3 4"]));
  });

  it("unless they trust a rejecting firewall, which the comparison reports", async () => {
    const scenario = KNOWN_CASES["a firewall rejects the packets to a node and drops its own"];
    const { worse, ours } = await compareWithC({
      ...scenario,
      profile: { ...scenario.profile, trustPortUnreachable: 1 },
    });
    expect(worse).toEqual(["bothQuorateMs"]);
    expect(ours.bothQuorateMs).toBeGreaterThan(7000);
  });
});

it("a ring of C whose programs have not started is no reference, because it would show no pauses", async () => {
  const scenario: Scenario = {
    faults: [{ kind: "pause", node: 1, atMs: 5000, forMs: FAULT_MS }],
    seconds: 1,
  };
  await expect(compareWithC(scenario)).rejects.toThrow(ReferenceViolation);
});
