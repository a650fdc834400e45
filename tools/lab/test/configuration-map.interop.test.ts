import { waitFor } from "@corosync/lab-process";
import { describe, expect, it } from "vitest";
import type { DaemonKind } from "../src/index.ts";
import { type InteropCluster, withCluster } from "./interop-cluster.ts";
import { cmapctl, expectSameKeys, keysOf } from "./map-keys.ts";
import { toolCommand } from "./node-tools.ts";

const CONFIG = { tokenTimeoutMs: 1000 };

const kinds = (text: string): DaemonKind[] => [...text].map((letter) => (letter === "t" ? "ts" : "c"));

/**
 * Starts both nodes with their versions, and has them meet when each has a ring: a C node whose first ring has
 * other members compares no versions (spec quorum 4.8).
 */
async function meet(cluster: InteropCluster, versions: readonly (number | null)[]) {
  const { lab } = cluster;
  versions.forEach((version, index) => {
    const totem = version === null ? {} : { config_version: version };
    lab.writeConfig({ ...CONFIG, totem }, [index + 1]);
  });
  await lab.cut([1], [2]);
  const [first, second] = [cluster.start(1), cluster.start(2)];
  await Promise.all([first.waitForMembers([1]), second.waitForMembers([2])]);
  await lab.heal();
  return [first, second] as const;
}

describe("the configuration's version in a mixed ring (spec quorum 4.8)", () => {
  it.each([
    ["tc", 1, 2, 1],
    ["tc", 2, 1, 2],
    ["ct", 1, 2, 1],
    ["ct", 2, 1, 2],
  ] as const)("%s with versions %d and %d: node %d leaves and names both", (mix, one, two, leaver) =>
    withCluster(kinds(mix), CONFIG, async (cluster) => {
      const nodes = await meet(cluster, [one, two]);
      const leaving = nodes[leaver - 1]!;
      const staying = nodes[2 - leaver]!;
      await leaving.waitForLog(/CMAP.*Received config version \(2\).*\(1\)/);
      await leaving.waitForLog(/Corosync Cluster Engine exiting normally/);
      expect((await leaving.process.waitForExit("its farewell")).code).toBe(0);
      await staying.waitForMembers([staying.nodeId]);
      expect(staying.log.lines.join("\n")).not.toContain("Received config version");
      expect(staying.process.running).toBe(true);
    }),
  );

  it.each([
    ["tc", null, 3],
    ["tc", 3, null],
    ["tc", 2, 2],
  ] as const)("%s with versions %s and %s: both stay, and know each other's", (mix, one, two) =>
    withCluster(kinds(mix), CONFIG, async (cluster) => {
      const nodes = await meet(cluster, [one, two]);
      await Promise.all(nodes.map((node) => node.waitForMembers([1, 2])));
      for (const [index, { kind }] of nodes.entries()) {
        const keys = await keysOf(cluster.lab.host(index + 1), kind, "runtime.members.");
        const versions = [1, 2].map((id) => keys.get(`runtime.members.${id}.config_version`));
        expect(versions).toEqual([one, two].map((version) => `(u64) = ${version ?? 0}`));
      }
    }),
  );

  it("reaches a C node when it changes on ours, and the reverse", () =>
    withCluster(kinds("tc"), CONFIG, async (cluster) => {
      await cluster.startAll();
      const { lab } = cluster;
      for (const [from, to, version] of [
        [1, 2, "7"],
        [2, 1, "8"],
      ] as const) {
        const kind = (host: number) => cluster.mix[host - 1]!;
        const key = `runtime.members.${from}.config_version`;
        const command = ["stdbuf", "-oL", ...toolCommand(kind(to), "corosync-cmapctl"), "-t", key];
        const tracker = lab.host(to).spawn(command, `tracking on host ${to}`);
        await tracker.waitForLog(/Type "q" to finish/);
        await cmapctl(lab.host(from), kind(from), "-s", "totem.config_version", "u64", version);
        await tracker.waitForLog(new RegExp(`modify> ${key} \\(u64\\) = ${version}`));
        tracker.write("q");
        expect((await tracker.waitForExit("q")).code).toBe(0);
      }
    }));
});

describe("the cluster name in a mixed ring", () => {
  it("is compared between our nodes, and silently ignored by a C node", () =>
    withCluster(kinds("ttc"), CONFIG, async (cluster) => {
      for (const [index, name] of ["shop", "bank", "farm"].entries())
        cluster.lab.writeConfig({ ...CONFIG, totem: { cluster_name: name, config_version: 5 } }, [index + 1]);
      await cluster.startAll();
      await cluster.node(1).waitForLog(/Node 2 has the cluster name "bank", and this node has "shop"/);
      const ours = await keysOf(cluster.lab.host(1), "ts", "runtime.members.");
      expect([...ours].filter(([key]) => key.endsWith("cluster_name"))).toEqual([
        ["runtime.members.2.other_cluster_name", "(str) = bank"],
      ]);
      const theirs = await keysOf(cluster.lab.host(3), "c");
      expect(theirs.get("totem.cluster_name")).toBe("(str) = farm");
      expect(theirs.get("runtime.members.1.config_version")).toBe("(u64) = 5");
      expect(cluster.node(3).log.lines.filter((line) => line.includes("[CMAP"))).toEqual([]);
    }));
});

describe("the keys of our node and of a C node in one ring (spec quorum 5)", () => {
  it("are the same, and so are the values that nodes of a ring share", () =>
    withCluster(kinds("tc"), { ...CONFIG, votequorum: true }, async (cluster) => {
      await cluster.startAll();
      const types = (keys: Map<string, string>) =>
        [...keys].map(([key, rest]) => `${key} ${rest.slice(0, rest.indexOf(")") + 1)}`);
      const ours = await keysOf(cluster.lab.host(1), "ts");
      const theirs = await keysOf(cluster.lab.host(2), "c");
      // Corosync 3.2 has added a message type to votequorum.
      const added = ["rx", "tx"].map((name) => `runtime.services.votequorum.4.${name} (u64)`);
      expect(types(ours)).toEqual([...types(theirs), ...added].sort());
      await expectSameKeys(cluster);
      const members = (keys: Map<string, string>) =>
        [...keys].filter(([key]) => /^runtime\.members\.\d+\.(?!join_count)/.test(key));
      expect(members(ours)).toEqual(members(theirs));
      const statistics = async (host: number, kind: DaemonKind) =>
        types(await keysOf(cluster.lab.host(host), kind, "-m", "stats", "stats.srp.", "stats.pg."));
      expect((await statistics(1, "ts")).sort()).toEqual(
        [
          ...(await statistics(2, "c")),
          "stats.srp.assembly_abandoned (u64)",
          "stats.srp.assembly_dropped (u64)",
          "stats.srp.token_retx (u64)",
        ].sort(),
      );
      const resource = "resources.system.memory_used.";
      for (const [host, kind] of [
        [1, "ts"],
        [2, "c"],
      ] as const) {
        // C acts on a key that changes, not on a new one.
        for (const max of ["100", "0"])
          await cmapctl(cluster.lab.host(host), kind, "-s", `${resource}max`, "str", max);
        const state = async () =>
          (await keysOf(cluster.lab.host(host), kind, resource)).get(`${resource}state`);
        await waitFor(async () => expect(await state()).toBe("(str) = failed"));
      }
    }));
});
