import { readFileSync } from "node:fs";
import { hostname } from "node:os";
import { type Cluster, type CmapClient, connect } from "@corosync/client";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { DaemonProcess, Sandbox } from "./daemon-process.ts";

const NODES = 3;

/** Reads the keys and types from a dump of the C daemon, as `KEY (TYPE)`. */
function dumped(file: string): string[] {
  const text = readFileSync(new URL(`./vectors/${file}`, import.meta.url), "utf8");
  return text
    .split("\n")
    .filter((line) => line !== "" && !line.startsWith("#"))
    .map((line) => line.slice(0, line.indexOf(")") + 1));
}

async function listed(map: CmapClient): Promise<string[]> {
  const keys: string[] = [];
  for await (const { key, type } of map.keys()) keys.push(`${key} (${type})`);
  return keys;
}

describe("the maps of a fresh cluster of three, transport udpu", () => {
  const sandboxes: Sandbox[] = [];
  const daemons: DaemonProcess[] = [];
  let cluster: Cluster;

  beforeAll(async () => {
    for (let id = 1; id <= NODES; id++) sandboxes.push(new Sandbox());
    const network = sandboxes[0]!.address.replace(/\d+$/, "");
    for (const [index, sandbox] of sandboxes.entries()) {
      const nodes = sandboxes.map((_, peer) => {
        const name = peer === index ? hostname() : `peer${peer + 1}.invalid`;
        return `node {\nnodeid: ${peer + 1}\nname: ${name}\nring0_addr: ${network}${peer + 1}\n}`;
      });
      sandbox.configure({
        totem: "transport: udpu\ncrypto_cipher: none\ncrypto_hash: none",
        nodes: nodes.join("\n"),
        logging: `debug: off\nto_stderr: yes\nto_logfile: yes\nlogfile: ${sandbox.logPath}`,
        more: "quorum {\nprovider: corosync_votequorum\n}",
      });
      daemons.push(new DaemonProcess(["-f", ...sandbox.args]));
    }
    await Promise.all(daemons.map((daemon) => daemon.logged("Members[3]: 1 2 3")));
    cluster = await connect({ socketDirectory: sandboxes[0]!.path });
  });

  afterAll(async () => {
    await cluster?.close();
    for (const daemon of daemons) daemon.signal("SIGTERM");
    await Promise.all(daemons.map(({ outcome }) => outcome));
    for (const sandbox of sandboxes) sandbox.remove();
  });

  it("have the keys and types of a C node (spec quorum 5.1)", async () => {
    const ours = await listed(cluster.cmap);
    // Only this configuration has a section of that name.
    const shared = ours.filter((key) => !key.startsWith("system."));
    // Corosync 3.2 has added a message type to votequorum.
    const added = ["rx", "tx"].map((name) => `runtime.services.votequorum.4.${name} (u64)`);
    expect(shared).toEqual([...dumped("cmap-icmap-udpu.txt"), ...added].sort());
  });

  it("have the statistics of a C node, and our counters (spec quorum 5.2)", async () => {
    const anyClient = (key: string) => key.replace(/service(\d+)\.\d+\.0x[0-9a-f]+\./, "service$1.");
    const ours = new Set((await listed(cluster.cmap.statistics)).map(anyClient));
    const theirs = dumped("cmap-stats-udpu.txt").map(anyClient);
    const cmapClient = [...ours].filter((key) => !/ipcs\.service[1-9]|schedmiss/.test(key));
    expect(cmapClient).toEqual(
      [
        ...theirs,
        "stats.srp.assembly_abandoned (u64)",
        "stats.srp.assembly_dropped (u64)",
        "stats.srp.token_retx (u64)",
      ].sort(),
    );
    expect(await cluster.cmap.statistics.get("stats.srp.operational_entered")).not.toMatchObject({
      value: 0n,
    });
    const { value } = await cluster.cmap.statistics.get("stats.ipcs.global.active");
    expect(value).toBeGreaterThanOrEqual(2n);
  });

  it("record why the membership changed", async () => {
    const history = await cluster.membershipHistory();
    expect(history?.[0]).toMatchObject({
      reason: { cause: { kind: "started" }, joined: [{ kind: "started" }] },
    });
    // A later ring may have another cause, because a member may hear the third node before this node does.
    expect(history![1]).toMatchObject({ reason: { cause: { kind: "foreignNode" } } });
    expect(history!.at(-1)).toMatchObject({ members: [1, 2, 3], reason: { left: [] } });
    expect(Math.abs(Date.now() - history!.at(-1)!.time.getTime())).toBeLessThan(600_000);
  });

  it("name a client by its process", async () => {
    const clients = new Map<string, unknown>();
    for await (const [key, { value }] of cluster.cmap.statistics.entries("stats.ipcs.service"))
      if (key.endsWith(".procname")) clients.set(key.replace(/0x[0-9a-f]+/, "0x"), value);
    const name = readFileSync("/proc/self/comm", "latin1").trim();
    expect(clients.get(`stats.ipcs.service0.${process.pid}.0x.procname`)).toBe(name);
    expect([...new Set(clients.values())]).toEqual([name]);
  });

  it("hold the join count, name and address of each member", async () => {
    for (const id of [1, 2, 3]) {
      const member = async (name: string) => (await cluster.cmap.get(`runtime.members.${id}.${name}`)).value;
      expect(await member("ip")).toMatch(new RegExp(`^r\\(0\\) ip\\(127\\.\\d+\\.\\d+\\.${id}\\) $`));
      expect([await member("status"), await member("config_version")]).toEqual(["joined", 0n]);
      expect(await member("join_count")).toBeGreaterThanOrEqual(1);
    }
    const { value } = await cluster.cmap.get("runtime.services.cmap.0.rx");
    expect(value).toBeGreaterThanOrEqual(3n);
  });

  it("apply writes to totem.* to the ring, and report invalid values", async () => {
    const token = async () => (await cluster.cmap.get("runtime.config.totem.token")).value;
    await cluster.cmap.set("totem.token", "u32", 2000);
    expect(await token()).toBe(2650);
    await cluster.cmap.set("totem.token", "u32", 10);
    // The token coefficient for the third node brings the timeout above the minimum.
    expect(await token()).toBe(660);
    await cluster.cmap.set("totem.token_coefficient", "u32", 0);
    await daemons[0]!.logged("parse error in config: token must be at least 30 ms, but is 10 ms");
    expect(await token()).toBe(660);
    await cluster.cmap.delete("totem.token");
    expect(await token()).toBe(3000);
    await cluster.cmap.delete("totem.token_coefficient");
    expect(await token()).toBe(3650);
  });

  it("form a new ring when runtime.force_gather is written", async () => {
    await cluster.cmap.set("runtime.force_gather", "str", "yes");
    await daemons[0]!.logged("Forming a new ring on request");
    expect(await cluster.cmap.get("runtime.force_gather")).toMatchObject({ value: "no" });
    const entered = async () => (await cluster.cmap.statistics.get("stats.srp.gather_entered")).value;
    expect(await entered()).toBeGreaterThanOrEqual(2n);
    await cluster.cmap.statistics.set("stats.clear.totem", "u32", 1);
    expect(await entered()).toBeLessThanOrEqual(1n);
  });
});
