import { setTimeout as sleep } from "node:timers/promises";
import { waitFor } from "@corosync/lab-process";
import { expect, it } from "vitest";
import { type ConfigOptions, type Host, watchStall } from "../src/index.ts";
import { withCluster } from "./interop-cluster.ts";
import { cmapctl } from "./map-keys.ts";
import { toolCommand, toolOutput } from "./node-tools.ts";

/** Only the administrator ends the quarantine, so that the speed of the machine does not matter. */
const QUARANTINE_MS = 600_000;
const CONFIG: ConfigOptions = {
  transport: "knet",
  votequorum: true,
  totem: { quarantine_time: QUARANTINE_MS },
};

const QUARANTINED =
  "is quarantined by the majority, because the ring stalled while the node was not answering reliably. The node will rejoin the ring after 600.0 s without faults";

/**
 * Stops a daemon for a little less than a failover. Each time adds to its harm, whereas under random loss chance decides
 * whether Totem excludes the node before it is quarantined.
 */
async function stun({ node }: Host): Promise<void> {
  process.kill(node.pid, "SIGSTOP");
  // biome-ignore lint/plugin: the pause must outlast the token timeout
  await sleep(7500);
  process.kill(node.pid, "SIGCONT");
  // biome-ignore lint/plugin: the node must run for long enough to stay a member
  await sleep(500);
}

it("both sides report the quarantine of a node that stalls the ring, and corosync-cmapctl ends it", () =>
  withCluster(["ts", "ts", "ts"], CONFIG, async (cluster) => {
    const { lab } = cluster;
    await cluster.startAll();
    const endLoad = await watchStall([lab.host(1)], 100, 1000);
    while (!lab.node(1).log.lines.some((line) => line.includes(QUARANTINED))) await stun(lab.host(3));
    await cluster.waitForRing([1, 2]);
    await endLoad();
    const third = `${lab.name}3`;
    const sides = [
      {
        host: lab.host(1),
        inLog: "Node 3",
        inHistory: third,
        inDoctor: `Node 3 (${third})`,
        kind: "quarantined",
      },
      {
        host: lab.host(3),
        inLog: "This node",
        inHistory: "this node",
        inDoctor: "This node",
        kind: "quarantinedBy",
      },
    ];
    const historyOf = (host: Host) => toolOutput(host, "corosync-quorumtool", "--history");

    await Promise.all(
      sides.map(({ host, inLog }) => host.node.waitForLog(new RegExp(`${inLog} ${QUARANTINED}`))),
    );
    await Promise.all(
      sides.map(async ({ host, inLog, inHistory, inDoctor, kind }) => {
        const exporter = host.spawn([...toolCommand("ts", "corosync-exporter"), "--ui"], "exporter");
        await exporter.errors.waitFor(/^The page is at /);
        const script =
          'for (const path of ["metrics", "live"]) for await (const chunk of (await fetch("http://127.0.0.1:9665/" + path)).body) process.stdout.write(chunk);';
        const { log: served } = host.spawn([process.execPath, "--input-type=module", "-e", script], "reader");
        await served.waitFor(new RegExp(`"quarantine":"${third} ${QUARANTINED}`));
        expect(served.lines).toContain(
          `corosync_node_quarantined{node_id="3",node="${third}",kind="${kind}",harm="stalls",until="stable"} 1`,
        );
        expect(await historyOf(host)).toContain(`${inHistory} ${QUARANTINED}`);
        expect(await toolOutput(host, "corosync-quorumtool", "-s")).toContain(
          `${inLog.toLowerCase()} ${QUARANTINED}`,
        );

        const causes: { name: string; text: string }[] = JSON.parse(
          await toolOutput(host, "corosync-doctor", "--json"),
        ).causes;
        expect(causes.find(({ name }) => name === "quarantine")?.text).toContain(
          `${inDoctor} ${QUARANTINED}`,
        );
        expect(causes.map(({ name }) => name).join()).not.toMatch(/unknown|one-way|path-broken|absent|drop/);
      }),
    );

    for (const ms of [0, QUARANTINE_MS])
      for (const host of lab.hosts) await cmapctl(host, "c", "-s", "totem.quarantine_time", "u32", `${ms}`);
    await cluster.waitForRing([1, 2, 3]);
    for (const { host, inLog, inHistory } of sides) {
      await waitFor(async () =>
        expect(await historyOf(host)).toContain(`${inHistory} is no longer quarantined.`),
      );
      expect(
        host.node.log.lines.filter((line) => line.includes(`${inLog} is `) && /quarantined/.test(line)),
      ).toHaveLength(2);
      expect(await toolOutput(host, "corosync-cmapctl", "-m", "stats", "-g", "stats.quarantines")).toContain(
        "= []",
      );
    }
  }));
