import { describe, expect, it } from "vitest";
import {
  checkScenario,
  FAILURE_SCENARIOS,
  FAULT_MS,
  PROFILES,
  runScenario,
  runSimulation,
} from "../src/index.ts";

describe("failures (spec totem 19)", () => {
  it.each(FAILURE_SCENARIOS.map((scenario) => [scenario.title, scenario] as const))(
    "%s",
    async (_, scenario) => {
      expect((await checkScenario(scenario)).tokens).toBeGreaterThan(0);
    },
  );

  it.each([0, 2])(
    "violate no property when kills and firewalls combine with all other faults, with %i links",
    async (links) => {
      for (let seed = 1; seed <= 4; seed++) {
        const profile = { ...PROFILES.failures, links };
        const { violation, counts } = await runSimulation({
          seed,
          nodeCount: 2 + seed,
          durationMs: 20_000,
          profile,
        });
        expect(violation, `seed ${seed}`).toBeNull();
        expect(counts.portsUnreachable).toBeGreaterThan(0);
      }
    },
  );

  // `npm run bench -- faults --endurance` runs a whole day.
  it("exclude no node in half an hour of 5 % loss and 100 ms of jitter", async () => {
    const { rings, tokens } = await runScenario({
      profile: { failureTimeoutMs: 800 },
      faults: [{ kind: "network", loss: 0.05, jitterMs: 100, atMs: FAULT_MS, forMs: 1e9 }],
      seconds: 1800,
      sendIntervalMs: 20_000,
    });
    expect(rings).toEqual([]);
    expect(tokens).toBeGreaterThan(10_000);
  });

  it("exclude a silent host as fast among 32 nodes as among 3, except for the new ring's rotations", async () => {
    const { stallMs } = await runScenario({
      nodeCount: 32,
      profile: { failureTimeoutMs: 800, delayMs: 0.05, jitterMs: 0.05 },
      faults: [{ kind: "partition", sides: [[17]], atMs: FAULT_MS, forMs: 1e9 }],
      seconds: 2,
    });
    expect(stallMs).toBeLessThan(880);
  });
});
