import { mkdirSync, rmSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, it } from "vitest";
import type { Host } from "../src/index.ts";
import { etc } from "./cluster-command.ts";
import { withCluster } from "./interop-cluster.ts";
import { toolCommand } from "./node-tools.ts";

const tool = (host: Host, name: string, ...args: string[]) => host.run([...toolCommand("c", name), ...args]);
const signal = (name: NodeJS.Signals) => (host: Host) => host.node.kill(name);

const ENDS: readonly [string, number | NodeJS.Signals, (host: Host, peer: Host) => Promise<unknown>][] = [
  ["SIGTERM", 0, signal("SIGTERM")],
  ["SIGINT", 0, signal("SIGINT")],
  ["SIGQUIT", 0, signal("SIGQUIT")],
  ["a shutdown request", 0, (host) => tool(host, "corosync-cfgtool", "-H")],
  ["a kill request", 255, (_host, peer) => tool(peer, "corosync-cfgtool", "-k", "2")],
  ["SIGABRT", "SIGABRT", signal("SIGABRT")],
  ["SIGKILL", "SIGKILL", signal("SIGKILL")],
  [
    "a ring id that cannot be stored",
    21,
    (host, peer) => {
      const file = join(host.directory, "lib/ringid_2");
      rmSync(file);
      mkdirSync(file);
      return tool(peer, "corosync-cmapctl", "-s", "runtime.force_gather", "str", "yes");
    },
  ],
];

/** A plain file stands in for the device, which "V" would disarm. */
function addWatchdog(host: Host): () => boolean {
  host.writeEtc("watchdog", "");
  host.writeEtc(
    "corosync.conf",
    `${etc(host, "corosync.conf")}resources {\n watchdog_device: /etc/corosync/watchdog\n}\n`,
  );
  return () => !etc(host, "watchdog").includes("V");
}

describe.each(["c", "ts"] as const)("the end of a daemon (%s)", { timeout: 60_000 }, (kind) => {
  it.each(ENDS)(
    "by %s has the status %s; only with 0 it disarms the watchdog and sends a leave message",
    (_how, status, end) =>
      withCluster(["c", kind], { tokenTimeoutMs: 1000 }, async (cluster) => {
        const host = cluster.lab.host(2);
        const isArmed = addWatchdog(host);
        await cluster.startAll();
        await end(host, cluster.lab.host(1));
        const { code, signal } = await host.node.process.exited;
        await cluster.waitForRing([1]);
        const hasFailed = cluster.node(1).log.text.includes("Failed to receive the leave message");
        expect({ status: code ?? signal, isArmed: isArmed(), hasFailed }).toEqual({
          status,
          isArmed: status !== 0,
          hasFailed: status !== 0,
        });
      }),
  );

  it.each([
    ["an outdated file", 0, { totem: { config_version: 1 } }],
    [
      "a service that cannot start",
      20,
      {
        quorum: { provider: "corosync_votequorum", two_node: 1, auto_tie_breaker: 1 },
        quorumDevice: { model: "net" },
      },
    ],
  ])("by %s has the status %s", (_how, status, config) =>
    withCluster(["c", kind], { totem: { config_version: 2 } }, async (cluster) => {
      cluster.lab.writeConfig(config, [2]);
      const isArmed = addWatchdog(cluster.lab.host(2));
      await cluster.start(1).waitForMembers([1]);
      const { code } = await cluster.start(2).process.exited;
      expect({ code, isArmed: isArmed() }).toEqual({ code: status, isArmed: status !== 0 });
    }),
  );
});
