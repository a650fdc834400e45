import { describe, expect, it } from "vitest";
import type { InteropCluster, Mix } from "./interop-cluster.ts";
import { withCluster } from "./interop-cluster.ts";
import { toolCommand } from "./node-tools.ts";

const CONFIG = { tokenTimeoutMs: 1000, votequorum: true } as const;
const ALL = [1, 2, 3];
/** The timeout is long because each query starts a process beside busy daemons. */
const ANSWER_MS = 15_000;
/** A starting daemon gets less CPU time than the running ones. */

/** Runs the tool that belongs to a host's daemon. */
function tool(cluster: InteropCluster, number: number, name: string, ...args: string[]): Promise<string> {
  const program = toolCommand(cluster.mix[number - 1]!, name);
  return cluster.lab.host(number).run([...program, ...args], { timeoutMs: ANSWER_MS });
}

/** Forms a ring of nodes 1 and 2, adds node 3 to node 1's file only, reloads, and starts node 3. */
async function addAtOneNode(cluster: InteropCluster): Promise<void> {
  const { lab } = cluster;
  lab.writeConfig({ ...CONFIG, hosts: [1, 2] }, [1, 2]);
  for (const number of [1, 2]) cluster.start(number);
  await cluster.waitForRing([1, 2]);
  lab.writeConfig({ ...CONFIG, hosts: ALL }, [1]);
  await tool(cluster, 1, "corosync-cfgtool", "-R");
  cluster.start(3);
  await cluster.waitForRing([3]);
}

async function expectAnswers(cluster: InteropCluster, number: number): Promise<void> {
  expect(await tool(cluster, number, "corosync-cmapctl", "-g", "totem.version")).toBe(
    "totem.version (u32) = 2\n",
  );
  expect(await tool(cluster, number, "corosync-cfgtool", "-s")).toContain(`Local node ID ${number}`);
  expect(await tool(cluster, number, "corosync-quorumtool", "-s")).toContain("Quorate:          Yes");
  expect(await tool(cluster, number, "corosync-cpgtool")).toContain("Group Name");
}

describe("a new node that one member does not list", () => {
  it("does not disturb a ring of ours, and joins after a reload adds it", {
    timeout: 180_000,
  }, () => {
    const mix: Mix = ["ts", "ts", "ts"];
    return withCluster(mix, { ...CONFIG, hosts: ALL }, async (cluster) => {
      await addAtOneNode(cluster);
      await cluster.node(1).waitForLog(/Node 3 cannot join: it is not in the nodelist of node 2/);
      await cluster.node(2).waitForLog(/Node 3 cannot join: it is not in the nodelist of this node/);
      await cluster.waitForRing([1, 2]);
      for (const number of [1, 2]) await expectAnswers(cluster, number);
      cluster.lab.writeConfig({ ...CONFIG, hosts: ALL }, [2]);
      await tool(cluster, 1, "corosync-cfgtool", "-R");
      await cluster.waitForRing(ALL);
    });
  });

  it("leaves a ring with a C member able to answer, and to reload", { timeout: 180_000 }, () => {
    const mix: Mix = ["ts", "c", "ts"];
    return withCluster(mix, { ...CONFIG, hosts: ALL }, async (cluster) => {
      await addAtOneNode(cluster);
      await cluster
        .node(1)
        .waitForLog(
          /Node 3 reaches this node but not node 2\. Check that node 3 is in the nodelist of node 2/,
        );
      await expectAnswers(cluster, 1);
      cluster.lab.writeConfig({ ...CONFIG, hosts: ALL }, [2]);
      await tool(cluster, 1, "corosync-cfgtool", "-R");
      await cluster.waitForRing(ALL);
    });
  });
});
