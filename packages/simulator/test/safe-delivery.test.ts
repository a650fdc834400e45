import { describe, expect, it } from "vitest";
import { TOKEN } from "../src/checkers/wire-format.ts";
import type { Cluster } from "../src/cluster.ts";
import { runSimulation } from "../src/internal.ts";
import { BUSY } from "./run-cluster.ts";

/** Makes node 3 trust the aru of the token that it forwards, instead of waiting for its return. */
function callSafeOneVisitEarly(cluster: Cluster): void {
  const { messages, savedToken } = cluster.node(3).totem["core"];
  const forwardedAru = () => savedToken.view.getUint32(TOKEN.aruAt, true);
  Object.defineProperty(messages, "safeSeq", { get: forwardedAru, set: () => undefined });
}

describe.each([0, 2])("under loss, with %i of 4 nodes that have C's timing", (cTiming) => {
  async function violationWith(start: (cluster: Cluster) => void): Promise<string | undefined> {
    const { violation } = await runSimulation({
      seed: 1,
      nodeCount: 4,
      durationMs: 3000,
      profile: { ...BUSY, loss: 0.05, cTiming },
      workload: { engines: () => [], start, end: () => undefined, settled: async () => undefined },
    });
    return violation?.message;
  }

  it("every member has the packets that a node calls safe", { tags: "slow" }, async () => {
    expect(await violationWith(() => undefined)).toBeUndefined();
  });

  it("the checker fails if a packet is called safe one visit too early", async () => {
    expect(await violationWith(callSafeOneVisitEarly)).toMatch(/^W7: node 3 calls packet/);
  });
});
