import { leader } from "@corosync/lock";
import { describe, it } from "vitest";
import { openCluster } from "../src/index.ts";
import { openTestCluster, type TestNode } from "../src/testing.ts";

const quorate = (nodes: readonly TestNode[]) => Promise.all(nodes.map((node) => node.quorum.isQuorate()));

describe.concurrent("openTestCluster", () => {
  it("cuts and heals, and resolves when the nodes have noticed", async ({ expect }) => {
    await using cluster = await openTestCluster(5);
    const { nodes } = cluster;
    expect(nodes.map(({ nodeId }) => nodeId)).toEqual([1, 2, 3, 4, 5]);
    expect(await quorate(nodes)).toEqual([true, true, true, true, true]);
    await cluster.cut(nodes[0]!, nodes[3]!);
    expect(await quorate(nodes)).toEqual([false, true, true, false, true]);
    await cluster.heal();
    expect(await quorate(nodes)).toEqual([true, true, true, true, true]);
  });

  it("kills a node without notifying the others, and restarts it", { tags: "slow" }, async ({ expect }) => {
    await using cluster = await openTestCluster(3);
    const [one, two] = cluster.nodes as [TestNode, TestNode];
    const [lost, watching] = await Promise.all([one.cpg.join("group"), two.cpg.join("group")]);
    const reasons: string[] = [];
    watching.on("membership", ({ left }) => reasons.push(...left.map(({ reason }) => reason)));
    await cluster.kill(one);
    expect(reasons).toEqual(["nodeDown"]);
    expect(await lost.closed).toMatchObject({ code: "CS_ERR_LIBRARY" });

    const restarted = await cluster.restart(one);
    expect(cluster.nodes[0]).toBe(restarted);
    expect(await restarted.cpg.membership("group")).toMatchObject([{ nodeId: 2 }]);
    await expect(cluster.kill(one)).rejects.toThrow("After a restart, use the new node");
  });

  it("restarts a running node on its side of a cut", { tags: "slow" }, async ({ expect }) => {
    await using cluster = await openTestCluster(3);
    await cluster.cut(cluster.nodes[2]!);
    await cluster.restart(cluster.nodes[2]!);
    expect(await quorate(cluster.nodes)).toEqual([true, true, false]);
  });

  it("runs the lock service", { tags: "slow" }, async ({ expect }) => {
    await using cluster = await openTestCluster(3);
    const first = await leader(cluster.nodes[0]!, "job");
    const next = leader(cluster.nodes[1]!, "job");
    await first.release();
    expect((await next).token).toBeGreaterThan(first.token);
  });

  it("gives its nodes all members of the result of openCluster", async ({ expect }) => {
    await using cluster = await openTestCluster(1);
    await using real = await openCluster();
    const node = cluster.nodes[0]!;
    const names = [real, Object.getPrototypeOf(real)].flatMap((one) => Object.getOwnPropertyNames(one));
    expect(names).toEqual(expect.arrayContaining(["health", "registerMetrics", "setPeers"]));
    expect(names.filter((name) => !(name in node))).toEqual([]);
  });

  it("reports the health of a node before and after it is killed", async ({ expect }) => {
    await using cluster = await openTestCluster(1);
    const node = cluster.nodes[0]!;
    expect(await node.health({ timeoutMs: 20_000 })).toEqual({
      live: true,
      ready: true,
      reasons: [],
      services: [],
    });
    await cluster.kill(node);
    expect(await node.health()).toMatchObject({ live: false, ready: false });
  });

  it("refuses setPeers", async ({ expect }) => {
    await using cluster = await openTestCluster(1);
    await expect(cluster.nodes[0]!.setPeers(["a"])).rejects.toMatchObject({ code: "CS_ERR_NOT_SUPPORTED" });
  });

  it("refuses an invalid number of nodes", async ({ expect }) => {
    await expect(openTestCluster(0)).rejects.toThrow("nodeCount must be an integer from 1 to 32, but is 0");
  });
});
