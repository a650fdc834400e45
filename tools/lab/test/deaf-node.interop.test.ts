import { describe, expect, it } from "vitest";
import { withCluster } from "./interop-cluster.ts";

const RULE = ["INPUT", "-p", "udp", "-j", "DROP"];
/** How many times the deaf node announces itself to a ring that ignores it. */
const CALLS = 8;

describe("a node whose firewall lets nothing in", () => {
  it(
    "costs a ring of ours one formation, is named in the log, and joins once the port is open",
    {
      timeout: 120_000,
    },
    () =>
      withCluster(["ts", "ts", "ts"], { tokenTimeoutMs: 1000 }, async (cluster) => {
        const host = cluster.lab.host(3);
        await host.run(["iptables", "-w", "-A", ...RULE]);
        for (const number of cluster.numbers) cluster.start(number);
        await cluster.node(3).waitForMembers([3]);
        for (const number of [1, 2])
          await cluster
            .node(number)
            .waitForLog(/Node 3 is heard but does not hear us: is UDP port \d+ open there\?/);
        await cluster.waitForRing([1, 2]);
        const { formedCount } = cluster.node(1).ring;
        const shown = async () => {
          const line = await host.run([
            "corosync-cmapctl",
            "-m",
            "stats",
            "-g",
            "stats.srp.memb_merge_detect_tx",
          ]);
          return Number(/= (\d+)/.exec(line)![1]);
        };
        const before = await shown();
        while ((await shown()) < before + CALLS);
        expect(cluster.node(1).ring.formedCount).toBe(formedCount);

        await host.run(["iptables", "-w", "-D", ...RULE]);
        await cluster.waitForRing(cluster.numbers);
        await cluster.node(1).waitForLog(/Node 3 hears us/);
      }),
  );

  it("is named in the log over knet, too, where the ring hears nothing of it", { timeout: 60_000 }, () =>
    withCluster(["ts", "c", "ts"], { transport: "knet", tokenTimeoutMs: 1000 }, async (cluster) => {
      await cluster.startAll();
      const host = cluster.lab.host(3);
      await host.run(["iptables", "-w", "-A", ...RULE]);
      const first = cluster.node(1);
      await first.waitForLog(/Node 3 is heard but does not hear us: is UDP port 5405 open there\?/);
      await cluster.waitForRing([1, 2]);
      await first.waitForLog(/The ring was formed because .*; left: node 3 \(heard, but deaf to this node\)/);
      await host.run(["iptables", "-w", "-D", ...RULE]);
      await cluster.waitForRing(cluster.numbers);
      await first.waitForLog(/Node 3 hears us/);
    }),
  );
});
