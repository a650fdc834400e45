import { waitFor } from "@corosync/lab-process";
import { expect, it } from "vitest";
import type { ConfigOptions, Host } from "../src/index.ts";
import { withCluster } from "./interop-cluster.ts";
import { toolCommand } from "./node-tools.ts";

function config(quarantineMs: number): ConfigOptions {
  const totem = { quarantine_time: quarantineMs, trust_port_unreachable: "yes" };
  return { transport: "knet", votequorum: true, totem };
}

const QUARANTINED =
  "is quarantined by the majority, because it failed again soon after it rejoined. It rejoins after 600.0 s without faults";

/** Returns a tool's output, whatever its exit status. */
function run(host: Host, tool: string, ...args: string[]): Promise<string> {
  return host.run(["sh", "-c", '"$@" 2>&1 || true', "sh", ...toolCommand("ts", tool), ...args], {
    timeoutMs: 60_000,
  });
}

it("both sides report the quarantine of a node that crashes twice, and its return", () =>
  // The time is long until the reload, so that the speed of the machine does not matter.
  withCluster(["ts", "ts", "ts"], config(600_000), async (cluster) => {
    const { lab } = cluster;
    for (const number of cluster.numbers) cluster.start(number);
    for (let crash = 1; crash <= 2; crash++) {
      await cluster.waitForRing([1, 2, 3]);
      await cluster.node(3).kill();
      await cluster.waitForRing([1, 2]);
      cluster.start(3);
    }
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
    const historyOf = (host: Host) => run(host, "corosync-quorumtool", "--history");

    await Promise.all(
      sides.map(({ host, inLog }) => host.node.waitForLog(new RegExp(`${inLog} ${QUARANTINED}`))),
    );
    await Promise.all(
      sides.map(async ({ host, inHistory, inDoctor, kind }) => {
        const exporter = host.spawn([...toolCommand("ts", "corosync-exporter"), "--ui"], "exporter");
        await exporter.errors.waitFor(/^The page is at /);
        const script =
          'for (const path of ["metrics", "live"]) for await (const chunk of (await fetch("http://127.0.0.1:9665/" + path)).body) process.stdout.write(chunk);';
        const { log: served } = host.spawn([process.execPath, "--input-type=module", "-e", script], "reader");
        await served.waitFor(new RegExp(`"quarantine":"${third} ${QUARANTINED}`));
        expect(served.lines).toContain(
          `corosync_node_quarantined{node_id="3",node="${third}",kind="${kind}",harm="failures",until="stable"} 1`,
        );
        expect(await historyOf(host)).toContain(`${inHistory} ${QUARANTINED}`);

        const causes: { name: string; text: string }[] = JSON.parse(
          await run(host, "corosync-doctor", "--json"),
        ).causes;
        expect(causes.find(({ name }) => name === "quarantine")?.text).toContain(
          `${inDoctor} ${QUARANTINED}`,
        );
        expect(causes.map(({ name }) => name).join()).not.toMatch(/unknown|one-way|path-broken|absent|drop/);
      }),
    );

    lab.writeConfig(config(1000));
    await run(lab.host(1), "corosync-cfgtool", "-R");
    await cluster.waitForRing([1, 2, 3]);
    for (const { host, inLog, inHistory } of sides) {
      await waitFor(async () =>
        expect(await historyOf(host)).toContain(`${inHistory} is no longer quarantined.`),
      );
      expect(
        host.node.log.lines.filter((line) => line.includes(`${inLog} is `) && /quarantined/.test(line)),
      ).toHaveLength(2);
      expect(await run(host, "corosync-cmapctl", "-m", "stats", "-g", "stats.quarantines")).toContain("= []");
    }
  }));
