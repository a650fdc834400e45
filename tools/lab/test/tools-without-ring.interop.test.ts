import { waitFor } from "@corosync/lab-process";
import { expect, it } from "vitest";
import { withCluster } from "./interop-cluster.ts";
import { toolCommand } from "./node-tools.ts";

/** Commands that need no ring, each with a part of its output. */
const COMMANDS = [
  ["corosync-cfgtool -s", "Local node ID 1"],
  ["corosync-cfgtool -n", "nodeid: 2"],
  ["corosync-cmapctl -g totem.token", "= 60000"],
  ["corosync-cmapctl -m stats", "stats.srp."],
  ["corosync-quorumtool -s", "Total votes:      2"],
  ["corosync-quorumtool -l", "(local)"],
  ["corosync-cpgtool", "interop"],
] as const;

it("answers C's tools and ours while a member is silent and the send queue is full", () =>
  withCluster(
    ["ts", "ts"],
    // By default a daemon that started first would ping the other only after a quarter of the token timeout.
    {
      transport: "knet",
      tokenTimeoutMs: 60_000,
      ping: { intervalMs: 500, timeoutMs: 30_000 },
      votequorum: true,
    },
    async (cluster) => {
      await cluster.startAll();
      const host = cluster.lab.host(1);
      const run = (kind: "c" | "ts", command: string) => {
        const [name, ...args] = command.split(" ");
        return host.run(["timeout", "30", ...toolCommand(kind, name!), ...args]);
      };
      const client = await cluster.join(1, 200_000);
      await client.waitForGroup([client]);
      process.kill(cluster.node(2).pid, "SIGSTOP");
      client.send(1000);
      await waitFor(async () =>
        expect(await run("c", "corosync-cmapctl -m stats stats.ipcs.")).toContain(".flow_control (u32) = 1"),
      );
      for (const kind of ["c", "ts"] as const) {
        const outputs = await Promise.all(COMMANDS.map(([command]) => run(kind, command)));
        expect(outputs, kind).toEqual(COMMANDS.map(([, part]) => expect.stringContaining(part)));
      }
      // All this was answered before the ring went on.
      expect(await run("c", "corosync-cmapctl -g runtime.members.2.status")).toContain("= joined");
    },
  ));
