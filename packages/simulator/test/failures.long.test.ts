import { describe, expect, it } from "vitest";
import {
  checkScenario,
  FAILURE_SCENARIOS,
  FAULT_MS,
  PROFILES,
  runScenario,
  runSimulation,
} from "../src/internal.ts";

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

  it.each([
    { links: 0, lateMs: 1100 },
    { links: 1, lateMs: 3100 },
  ])(
    "end within $lateMs ms of a repair despite a long token, with $links links",
    async ({ links, lateMs }) => {
      for (const forMs of [12_000, 18_000, 22_000, 26_000]) {
        const { rings, stallMs } = await runScenario({
          nodeCount: 2,
          profile: { links, tokenTimeoutMs: 30_000 },
          faults: [{ kind: "partition", sides: [[1]], atMs: FAULT_MS, forMs }],
          seconds: 35,
          sendIntervalMs: 200,
        });
        expect(rings).toEqual([]);
        expect(stallMs - forMs).toBeLessThan(lateMs);
      }
    },
  );

  // In about one timing of 70, the same token is lost so often in a row that its back-off takes longer.
  it.each([0, 1])(
    "usually stall for under 250 ms when a node loses 10 percent, with %i links",
    async (links) => {
      const stallsMs: number[] = [];
      for (const noise of [0, 1, 2]) {
        const { rings, stallMs } = await runScenario({
          noise,
          profile: { links, trustPortUnreachable: 1 },
          faults: [{ kind: "link", link: 0, nodes: [3], loss: 0.1, atMs: FAULT_MS, forMs: 1e9 }],
          seconds: 20,
        });
        expect(rings).toEqual([]);
        stallsMs.push(stallMs);
      }
      const medianMs = stallsMs.sort((a, b) => a - b)[1];
      expect(medianMs).toBeLessThan(250);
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
