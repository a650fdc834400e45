import { type Cluster, connect } from "@corosync/client";
import { openCluster } from "@corosync/embedded";
import { waitFor } from "@corosync/lab-process";
import { udpu } from "@corosync/totem";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { DaemonProcess, READY, Sandbox } from "./daemon-process.ts";

/** A cluster of one node. */
interface Target {
  readonly cluster: Cluster;
  /** Ends what closing the cluster does not end. */
  end(): Promise<unknown>;
}

async function daemon(sandbox: Sandbox): Promise<Target> {
  sandbox.configure({ more: "quorum {\nprovider: corosync_votequorum\n}" });
  const process = new DaemonProcess(["-f", ...sandbox.args]);
  await process.logged(READY);
  const cluster = await connect({ socketDirectory: sandbox.path });
  const end = () => {
    process.signal("SIGKILL");
    return process.outcome;
  };
  return { cluster, end };
}

async function embedded({ address, stateDirectory }: Sandbox): Promise<Target> {
  const cluster = await openCluster({
    nodeId: 1,
    members: [{ nodeId: 1, addresses: [address] }],
    transport: udpu({ port: 5405 }),
    ringIdDirectory: stateDirectory,
  });
  return { cluster, end: () => Promise.resolve() };
}

async function first<T>(events: AsyncIterable<T>, wanted: (event: T) => boolean): Promise<T> {
  for await (const event of events) if (wanted(event)) return event;
  throw new Error("the events ended");
}

describe.each([
  ["a daemon", daemon],
  ["an embedded node", embedded],
])("the client of %s", (_name, start) => {
  let sandbox: Sandbox;
  let target: Target;
  let cluster: Cluster;

  beforeAll(async () => {
    sandbox = new Sandbox();
    target = await start(sandbox);
    cluster = target.cluster;
  });
  afterAll(async () => {
    await cluster.close();
    await target.end();
    sandbox.remove();
  });

  it("joins a group and receives its own multicast", async () => {
    await using group = await cluster.cpg.join("greetings");
    await group.multicast(new Uint8Array([1, 2, 3]));
    const message = await first(group.events(), ({ type }) => type === "message");
    expect(message).toMatchObject({ nodeId: 1, data: new Uint8Array([1, 2, 3]) });
    expect(await cluster.cpg.membership("greetings")).toMatchObject([{ nodeId: 1, pid: process.pid }]);
  });

  it("reads addresses and link status from cfg", async () => {
    const { cfg } = cluster;
    expect(await cfg.localNodeId()).toBe(1);
    expect(await cfg.nodeAddresses(1)).toEqual([sandbox.address]);
    await expect(cfg.nodeAddresses(2)).rejects.toMatchObject({ code: "CS_ERR_NOT_EXIST" });
    expect(await cfg.ringStatus()).toEqual([{ name: `0 ${sandbox.address}`, status: "OK" }]);
    const { links } = await cfg.nodeStatus(1);
    expect(links[0]).toMatchObject({ connected: true, source: sandbox.address });
    await cfg.reopenLogFiles();
  });

  it("reads, writes and tracks keys of the map", async () => {
    const { cmap } = cluster;
    expect((await cmap.get("runtime.members.1.ip")).value).toBe(`r(0) ip(${sandbox.address}) `);
    expect((await cmap.get("resources.system.load_15min.state")).type).toBe("str");
    await using tracking = await cmap.track("test.key");
    await cmap.set("test.key", "u32", 7);
    expect(await first(tracking, () => true)).toMatchObject({ key: "test.key", value: { value: 7 } });
    await expect(cmap.set("runtime.config.totem.token", "u32", 1)).rejects.toThrow("CS_ERR_ACCESS");
  });

  it("changes the token timeout through the map", async () => {
    await cluster.cmap.set("totem.token", "u32", 4000);
    expect((await cluster.cmap.get("runtime.config.totem.consensus")).value).toBe(4800);
  });

  it("reads the statistics of the ring and the clients", async () => {
    const { statistics } = cluster.cmap;
    expect(Number((await statistics.get("stats.srp.orf_token_rx")).value)).toBeGreaterThan(0);
    expect(Number((await statistics.get("stats.ipcs.global.active")).value)).toBeGreaterThan(0);
  });

  it("finds a forced new ring in the membership history", async () => {
    expect(await cluster.membershipHistory()).toMatchObject([{ members: [1] }]);
    await cluster.cmap.set("runtime.force_gather", "str", "yes");
    await waitFor(async () => expect(await cluster.membershipHistory()).toHaveLength(2));
  });

  it("reads quorum and votes, and tracks the membership", async () => {
    expect(await cluster.quorum.isQuorate()).toBe(true);
    expect(await cluster.votequorum.information()).toMatchObject({ nodeId: 1, totalVotes: 1 });
    await using membership = await cluster.membership();
    expect(await first(membership, ({ type }) => type === "quorum")).toMatchObject({
      event: { members: [1] },
    });
  });

  it("loses its connections when it shuts the node down", async () => {
    const group = await cluster.cpg.join("last");
    await cluster.cfg.tryShutdown("immediate");
    expect(await group.closed).toMatchObject({ code: "CS_ERR_LIBRARY" });
  });
});
