import { expect, it } from "vitest";
import { FAULT_MS, runScenario } from "../src/faults/scenario.ts";
import { PROFILES, runSimulation } from "../src/internal.ts";

/** These runs use whole clusters, which must form one ring again once all nodes hear each other. */
it.each(["one-way", "partial-partition"] as const)(
  "messages flow for 99 % of the time after the first minute: %s",
  async (name) => {
    for (let seed = 1; seed <= 3; seed++) {
      const { violation, flow } = await runSimulation({
        seed,
        nodeCount: 2 + 2 * seed,
        durationMs: 120_000,
        profile: PROFILES[name],
      });
      expect(violation).toBeNull();
      expect(flow).toBeGreaterThan(0.99);
    }
  },
);

it("the larger rack stays together when one leg of the trunk between two racks fails", async () => {
  const lostFlows = Object.entries({ 1: 3, 2: 5, 3: 2, 4: 1, 5: 2 });
  const { rings } = await runScenario({
    nodeCount: 5,
    profile: { links: 1 },
    faults: lostFlows.map(([from, to]) => {
      return { kind: "cut", from: [Number(from)], to: [to], atMs: FAULT_MS, forMs: 25_000 };
    }),
    seconds: 25,
    sendIntervalMs: 1000,
  });
  const ofLargerRack = rings.filter(({ nodeId }) => nodeId >= 3).map(({ members }) => members);
  expect(new Set(ofLargerRack)).toEqual(new Set(["3 4 5"]));
});
