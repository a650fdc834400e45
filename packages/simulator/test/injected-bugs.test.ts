import { KnetCore } from "@corosync/knet";
import { afterEach, expect, it, vi } from "vitest";
import { settle } from "../src/checkers/convergence.ts";
import type { Cluster } from "../src/cluster.ts";
import { PROFILES, runSimulation } from "../src/internal.ts";

afterEach(() => vi.restoreAllMocks());

/** Lets two nodes settle, calls `inject`, and lets them settle again. Returns the message of the violation. */
async function violationAfter(inject: (cluster: Cluster) => void): Promise<string | undefined> {
  const settled = async (cluster: Cluster) => {
    inject(cluster);
    await settle(cluster);
  };
  const { violation } = await runSimulation({
    seed: 1,
    nodeCount: 2,
    durationMs: 500,
    profile: { ...PROFILES.calm, links: 1, load: 0, tokenTimeoutMs: 1000 },
    workload: { engines: () => [], start: () => undefined, end: () => undefined, settled },
  });
  return violation?.message;
}

it("no checker fails without a bug", async () => {
  expect(await violationAfter(() => undefined)).toBeUndefined();
});

it("the knet checker fails if a message arrives and is not delivered", async () => {
  const violation = await violationAfter(() => vi.spyOn(KnetCore.prototype, "receive").mockReturnValue());
  expect(violation).toMatch(/^K2: node . does not deliver message/);
});

it("the reload checker fails if a reload leaves a value that the file does not have", async () => {
  const violation = await violationAfter((cluster) => {
    const node = cluster.node(1);
    node.executive.map.setString("totem.cluster_name", "stale");
    cluster.context.checks.reloads.reloaded(node, true);
  });
  expect(violation).toMatch(/^reload: node 1: a start gives something else: .*cluster_name/);
});

it("the final checks fail if CPG keeps entries of a finished synchronization", { tags: "slow" }, async () => {
  const violation = await violationAfter((cluster) => {
    const { cpg } = cluster.node(1).daemon;
    const leaking = { ...cpg.sizes, joinlist: 1 };
    vi.spyOn(cpg, "sizes", "get").mockReturnValue(leaking);
  });
  expect(violation).toBe("memory: node 1: CPG holds 1 joinlist, should be 0");
});

it("the reload workload fails if a node expects more votes after a reload than after a restart", async () => {
  const start = (cluster: Cluster) => {
    const { votequorum } = cluster.node(1).daemon;
    const realView = () => Reflect.get(Object.getPrototypeOf(votequorum), "view", votequorum);
    Object.defineProperty(votequorum, "view", { get: () => ({ ...realView(), expectedVotes: 99 }) });
  };
  const { violation } = await runSimulation({
    seed: 1,
    nodeCount: 2,
    durationMs: 500,
    profile: { ...PROFILES.calm, load: 0, tokenTimeoutMs: 300, reloads: 1 },
    workload: { engines: () => [], start, end: () => undefined, settled: async () => undefined },
  });
  expect(violation?.message).toContain('"expectedVotes":99');
});
