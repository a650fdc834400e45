import { waitFor } from "@corosync/lab-process";
import { describe, expect, it } from "vitest";
import { type DeviceView, startStress } from "../src/index.ts";
import { CDevice } from "../src/quorum-device.ts";
import { reloadFrom } from "./cfgtool.ts";
import { type InteropCluster, MIXES, type Mix, mixTitle, withCluster } from "./interop-cluster.ts";
import { expectSameKeys, LATE_IN_C } from "./map-keys.ts";
import { toolOutput } from "./node-tools.ts";
import { ORDERED, OurNode, type QuorumNode, quorumNode } from "./quorum-node.ts";

const CONFIG = { tokenTimeoutMs: 1000, votequorum: true };

/** Runs a ring with a client of each node. */
async function withNodes(
  mix: Mix,
  scenario: (cluster: InteropCluster, nodes: readonly QuorumNode[]) => Promise<void>,
): Promise<void> {
  await withCluster(mix, CONFIG, async (cluster) => {
    await cluster.startAll();
    const connect = (number: number) => quorumNode(cluster.lab.host(number), cluster.clientKind(number));
    const nodes = await Promise.all(cluster.numbers.map(connect));
    try {
      await scenario(cluster, nodes);
    } finally {
      for (const node of nodes) await node.close();
    }
  });
}

/** Checks that, once all messages are delivered, every node shows the same view apart from its own id. */
async function allShow(nodes: readonly QuorumNode[], wanted: object): Promise<void> {
  await Promise.all(nodes.map((node) => node.mark(nodes.length)));
  const views = await Promise.all(nodes.map((node) => node.view()));
  for (const [index, view] of views.entries()) {
    const keys = { ...views[0]!["runtime.votequorum"], this_node_id: index + 1 };
    expect(view).toMatchObject(wanted);
    expect(view).toEqual({ ...views[0], "runtime.votequorum": keys });
  }
}

/** Adds a quorum device by reload, runs it on a C node and then on ours, and checks how all nodes see it. */
async function deviceOfC(cluster: InteropCluster, nodes: readonly QuorumNode[]): Promise<void> {
  const [ours, c] = [cluster.ofKind("ts")[0]!, cluster.ofKind("c")[0]!];
  const quorum = { provider: "corosync_votequorum" };
  cluster.lab.writeConfig({ ...CONFIG, quorum, quorumDevice: { model: "net", votes: 2 } });
  await reloadFrom(cluster, ours);
  const allSee = async (states: DeviceView["states"], own: object, others: object) => {
    await Promise.all(nodes.map((node) => node.mark(nodes.length)));
    const name = Object.keys(states).length > 0 ? "QD" : "";
    for (const [index, node] of nodes.entries()) {
      expect(await node.devices()).toEqual({ name, states });
      expect(await node.view()).toMatchObject(index + 1 === c ? own : others);
    }
  };
  const device = await CDevice.start(cluster.lab.host(c), "QD");
  const silent = { quorate: true, expected_votes: 5, total_votes: 3, quorum: 3 };
  await allSee({ [c]: "A,V,MW" }, { ...silent, total_votes: 5 }, silent);
  await device.withhold();
  await allSee({ [c]: "A,NV,MW" }, silent, silent);
  await device.unregister();
  await allSee({}, silent, silent);
  // The device's library is that of 3.1.7, which would fail on an event about extra information.
  const host = cluster.lab.host(ours);
  const oldDevice = await CDevice.start(host, "QD");
  expect(await toolOutput(host, "corosync-quorumtool", "-X", "disk ok")).toBe("");
  expect(await toolOutput(host, "corosync-quorumtool", "-l")).toContain(" [disk ok] (local)");
  await oldDevice.withhold();
  await allSee({ [ours]: "A,NV,MW" }, silent, silent);
  await oldDevice.unregister();
  await allSee({}, silent, silent);
}

describe.each(MIXES.map((mix) => [mixTitle(mix), mix] as const))("%s", (_title, mix) => {
  it("votes changed on one node are seen on all, whoever changes them", () =>
    withNodes(mix, async (_cluster, nodes) => {
      await allShow(nodes, { quorate: true, expected_votes: 3, total_votes: 3, quorum: 2 });
      for (const [index, node] of nodes.entries()) {
        await node.setExpected(5);
        await allShow(nodes, { quorate: true, expected_votes: 5, quorum: 3 });
        await node.setExpected(3);
        await allShow(nodes, { quorate: true, expected_votes: 3, quorum: 2 });
        const other = ((index + 1) % 3) + 1;
        await node.setVotes(other, 2);
        await allShow(nodes, { expected_votes: 4, total_votes: 4, quorum: 3 });
        await node.setVotes(other, 1);
        await allShow(nodes, { expected_votes: 4, total_votes: 3, quorum: 3 });
        await node.setExpected(3);
        await allShow(nodes, { expected_votes: 3, total_votes: 3, quorum: 2 });
      }
    }));

  it("votes and a quorum device that change in the files are the same on all after a reload", () =>
    withNodes(mix, async (cluster, nodes) => {
      const [ours, c] = [cluster.ofKind("ts")[0]!, cluster.ofKind("c")[0]!];
      for (const [asking, quorumVotes, sum] of [
        [ours, [2, 1, 1], 4],
        [c, [2, 3, 1], 6],
        [c, [2, 3, 2], 7],
        [ours, [1, 3, 2], 6],
      ] as const) {
        cluster.lab.writeConfig({ ...CONFIG, quorumVotes });
        await reloadFrom(cluster, asking);
        await allShow(nodes, { expected_votes: sum, total_votes: sum, quorum: Math.floor(sum / 2) + 1 });
        const keys = await expectSameKeys(cluster, LATE_IN_C);
        const votes = cluster.numbers.map((_, position) => keys[`nodelist.node.${position}.quorum_votes`]);
        expect(votes).toEqual(quorumVotes.map((number) => `(u32) = ${number}`));
      }
      await deviceOfC(cluster, nodes);
    }));

  it("a client of ours gets each change of membership in the documented order", () =>
    withCluster(mix, CONFIG, async (cluster) => {
      await cluster.startAll();
      const number = cluster.ofKind("ts")[0]!;
      const client = await OurNode.connect(cluster.lab.host(number));
      try {
        const quorum = ["quorum members", "votequorum members", "quorum quorum", "votequorum quorum"];
        const change = ["cpg configuration", ...quorum];
        const expectOrder = async (wanted: readonly string[]) => {
          const seen: string[] = [];
          await waitFor(async () => {
            seen.push(...(await client.order()));
            expect(seen.length).toBeGreaterThanOrEqual(wanted.length);
          });
          expect(seen).toEqual(wanted);
        };
        await expectOrder(["cpg membership", ...change]);
        const others = cluster.numbers.filter((other) => other !== number);
        const victim = others.at(-1)!;
        await startStress(cluster.lab.host(victim), cluster.clientKind(victim), {
          group: ORDERED,
          seed: victim,
        });
        await expectOrder(["cpg membership"]);
        await cluster.node(victim).kill();
        await cluster.waitForRing(cluster.numbers.filter((other) => other !== victim));
        await expectOrder(["cpg membership", ...change]);
      } finally {
        await client.close();
      }
    }));
});
