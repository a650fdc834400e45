import { expect, it } from "vitest";
import { PROFILES, runSimulation } from "../src/index.ts";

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
