import { waitFor } from "@corosync/lab-process";
import { describe, expect, it } from "vitest";
import type { Host } from "../src/index.ts";
import { withCluster } from "./interop-cluster.ts";
import { toolCommand } from "./node-tools.ts";

const RULE = ["INPUT", "-p", "udp", "-j", "DROP"];
/** How many times the node beyond the one-way link announces itself to a ring that ignores it. */
const CALLS = 8;

/** Waits until the daemon of a host has announced its ring so many more times, which it does about every 0.4 s. */
async function waitForCalls(host: Host, count: number): Promise<void> {
  const sent = async () => {
    const line = await host.run(["corosync-cmapctl", "-m", "stats", "-g", "stats.srp.memb_merge_detect_tx"]);
    return Number(/= (\d+)/.exec(line)![1]);
  };
  const before = await sent();
  await waitFor(async () => (await sent()) >= before + count);
}

describe("a node whose firewall drops all incoming packets", () => {
  it("causes one ring change, is logged, and joins once the port is open", () =>
    withCluster(["ts", "ts", "ts"], { tokenTimeoutMs: 1000 }, async (cluster) => {
      const host = cluster.lab.host(3);
      await host.run(["iptables", "-w", "-A", ...RULE]);
      for (const number of cluster.numbers) cluster.start(number);
      await cluster.node(3).waitForMembers([3]);
      for (const number of [1, 2])
        await cluster
          .node(number)
          .waitForLog(
            /Node 3 reaches this node but does not receive our packets\. Check that UDP port \d+ is open there/,
          );
      await cluster.waitForRing([1, 2]);
      const { formedCount } = cluster.node(1).ring;
      await waitForCalls(host, CALLS);
      expect(cluster.node(1).ring.formedCount).toBe(formedCount);

      await host.run(["iptables", "-w", "-D", ...RULE]);
      await cluster.waitForRing(cluster.numbers);
      await cluster.node(1).waitForLog(/Node 3 receives our packets again/);
    }));

  it("is also logged over knet, where the ring gets none of its packets", () =>
    withCluster(["ts", "c", "ts"], { transport: "knet", tokenTimeoutMs: 1000 }, async (cluster) => {
      await cluster.startAll();
      const host = cluster.lab.host(3);
      await host.run(["iptables", "-w", "-A", ...RULE]);
      const first = cluster.node(1);
      await first.waitForLog(
        /Node 3 reaches this node but does not receive our packets\. Check that UDP port 5405 is open there/,
      );
      await cluster.waitForRing([1, 2]);
      await first.waitForLog(
        /The ring was formed because .*; left: node 3 \(one-way link: does not receive packets from this node\)/,
      );
      await host.run(["iptables", "-w", "-D", ...RULE]);
      await cluster.waitForRing(cluster.numbers);
      await first.waitForLog(/Node 3 receives our packets again/);
    }));
});

describe.concurrent("two nodes that do not hear each other, while a third hears both", () => {
  it.each(["udpu", "knet"] as const)(
    "leave one stable ring over %s, which the flight recorder explains after a death",
    (transport) =>
      withCluster(["ts", "ts", "ts"], { transport, tokenTimeoutMs: 1000 }, async (cluster) => {
        const { lab, numbers } = cluster;
        const formedCounts = () => numbers.map((number) => cluster.node(number).ring.formedCount);
        await cluster.startAll();
        const before = formedCounts();
        await lab.cut([2], [3]);
        // Node 3 goes, unless node 2 still waits for a commit token when node 1 decides, and so sends no joins.
        await cluster.node(1).waitForLog(/left: node [23] \(partial partition/);
        const [kept, excluded] = cluster.node(1).log.text.includes("left: node 2") ? [3, 2] : [2, 3];
        await cluster.waitForRing([1, kept]);
        await cluster.waitForRing([excluded]);
        // These calls outlast a token timeout and a consensus timeout, after which an unstable ring would have formed
        // anew.
        await waitForCalls(lab.host(excluded), CALLS);
        const formed = formedCounts().map((count, at) => count - before[at]!);
        expect(formed).toEqual([1, 1, 1]);
        await lab.heal();
        await cluster.waitForRing(numbers);

        await cluster.node(1).kill("SIGABRT");
        const recorded = await lab.host(1).run(toolCommand("ts", "corosync-blackbox"));
        const reasons = recorded.match(/The ring was formed because .*/g) ?? [];
        expect(reasons).toHaveLength(cluster.node(1).ring.formedCount);
        expect(reasons[0]).toContain("this node has started");
        expect(reasons[before[0]!]).toContain(
          `left: node ${excluded} (partial partition: cut off from node ${kept})`,
        );
        expect(reasons.at(-1)).toMatch(new RegExp(`joined: .*node ${excluded} \\(came from `));
      }),
  );
});
