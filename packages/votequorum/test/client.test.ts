import { ByteSpan } from "@corosync/codec";
import { responseHeader } from "@corosync/engine";
import { TestConnector } from "@corosync/engine/testing";
import type { ServerConnection } from "@corosync/ipc";
import { Votequorum } from "@corosync/votequorum";
import { QuorumDevice } from "@corosync/votequorum/internal";
import { describe, expect, it } from "vitest";
import { VoteCluster } from "./vote-cluster.ts";

/** Two nodes with one vote each, and a device that is allowed one vote. */
function pair() {
  const cluster = new VoteCluster(2, { "device.model": "net", "device.votes": 1 });
  cluster.boot(1, 2);
  cluster.form([1, 2]);
  const { engine } = cluster.nodes.get(1)!;
  const connector = new TestConnector(engine, () => cluster.settle());
  return { engine, connector, client: new Votequorum(connector), cluster };
}

async function take(events: AsyncIterable<{ readonly type: string }>, count: number): Promise<unknown[]> {
  const taken: unknown[] = [];
  for await (const event of events) if (taken.push(event) === count) break;
  return taken;
}

describe("the client of votequorum", () => {
  it("queries node information", async () => {
    const { client } = pair();
    expect(await client.information()).toEqual({
      nodeId: 1,
      state: "member",
      votes: 1,
      expectedVotes: 3,
      highestExpected: 3,
      totalVotes: 2,
      quorum: 2,
      quorate: true,
      twoNode: false,
      waitForAll: false,
      lastManStanding: false,
      autoTieBreaker: false,
      allowDownscale: false,
      device: {
        name: "",
        votes: 1,
        registered: false,
        alive: false,
        castsVote: false,
        masterWins: false,
        hasExtraInformation: false,
      },
    });
    expect(await client.information(2)).toMatchObject({ nodeId: 2, state: "member" });
    await expect(client.information(77)).rejects.toMatchObject({ code: "CS_ERR_NOT_EXIST" });
  });

  it("changes votes and expected votes, or reports why not", async () => {
    const { client } = pair();
    await client.setVotes(2, 3);
    expect(await client.information(2)).toMatchObject({ votes: 3, totalVotes: 4 });
    await client.setExpectedVotes(6);
    expect(await client.information()).toMatchObject({ expectedVotes: 6, quorum: 4 });
    await expect(client.setExpectedVotes(2)).rejects.toMatchObject({ code: "CS_ERR_INVALID_PARAM" });
    await expect(client.setVotes(77, 1)).rejects.toMatchObject({ code: "CS_ERR_NAME_NOT_FOUND" });
    await expect(client.setVotes(1, -1)).rejects.toThrow(/votes/);
  });

  it("tracks the current state and changes, by type", async () => {
    const { client, cluster } = pair();
    const events = await client.track();
    expect(await take(events, 2)).toEqual([
      { type: "members", ringId: { representative: 1, sequence: 8 }, members: [1, 2] },
      { type: "quorum", quorate: true, nodes: [2, 1].map((nodeId) => ({ nodeId, state: "member" })) },
    ]);
    await client.setVotes(2, 4);
    expect(await take(events, 1)).toEqual([{ type: "expectedVotes", expectedVotes: 6 }]);
    cluster.kill(2);
    cluster.form([1]);
    expect(await take(events, 2)).toMatchObject([
      { type: "members", members: [1] },
      { type: "quorum", quorate: false, nodes: [{ nodeId: 2, state: "dead" }, { nodeId: 1 }] },
    ]);
    await events.close();
    expect(await events.closed).toBeNull();
    const rest: unknown[] = [];
    for await (const event of events) rest.push(event);
    expect(rest).toEqual([]);
  });
});

describe("the client of a quorum device", () => {
  it("registers, polls with the ring that it was notified of, is renamed and unregistered", async () => {
    const { client, cluster } = pair();
    const device = await client.registerDevice("Gerät");
    await expect(device.poll(true)).resolves.toBeUndefined();
    expect((await client.information()).device).toMatchObject({
      name: "Gerät",
      registered: true,
      alive: true,
      castsVote: true,
    });
    const old = device.ringId!;
    cluster.form([1, 2]);
    await expect(device.poll(true, old)).rejects.toMatchObject({ code: "CS_ERR_MESSAGE_ERROR" });
    await device.allowMasterWins(true);
    await device.rename("Q2");
    expect((await client.information()).device).toMatchObject({ name: "Q2", masterWins: true });
    await expect(client.registerDevice("other")).rejects.toMatchObject({ code: "CS_ERR_EXIST" });
    await device.unregister();
    expect((await client.information()).device).toMatchObject({ name: "", registered: false });
    await expect(client.unregisterDevice("Q2")).rejects.toMatchObject({ code: "CS_ERR_NOT_EXIST" });
  });

  it.each([
    ["an empty one", ""],
    ["255 bytes", "x".repeat(255)],
    ["a NUL", "a\0b"],
    ["128 umlauts", "ä".repeat(128)],
  ])("refuses a name: %s", async (_, name) => {
    await expect(pair().client.registerDevice(name)).rejects.toMatchObject({ code: "CS_ERR_INVALID_PARAM" });
  });

  it("is registered again on a new connection, after its daemon has forgotten it", async () => {
    const first = pair();
    const second = pair();
    const device = await QuorumDevice.register(first.connector, "QD");
    await device.poll(true);
    await first.connector.break(second.connector);
    await device.poll(true);
    expect((await second.client.information()).device).toMatchObject({ name: "QD", castsVote: true });
    const types = (await take(device.events, 6)).map((event) => (event as { type: string }).type);
    expect(types).toEqual(["members", "quorum", "disconnected", "reconnected", "members", "quorum"]);
  });

  it("holds a call until its lost connection is replaced", async () => {
    const first = pair();
    const second = pair();
    const device = await QuorumDevice.register(first.connector, "QD");
    const allowed = new Promise((resolve) => {
      device.events.on("disconnected", () => resolve(device.allowMasterWins(true)));
    });
    await Promise.all([allowed, first.connector.break(second.connector)]);
    expect((await second.client.information()).device).toMatchObject({ name: "QD", masterWins: true });
  });

  it("fails a call when its connection is lost for good", async () => {
    const { connector } = pair();
    const device = await QuorumDevice.register(connector, "QD");
    device.events.on("error", () => undefined);
    await connector.close();
    await expect(device.allowMasterWins(true)).rejects.toMatchObject({ code: "CS_ERR_LIBRARY" });
  });
});

describe("malformed events", () => {
  it("are counted and dropped", async () => {
    const { engine, client } = pair();
    let connection: ServerConnection | null = null;
    engine.connectionOpened = (opened) => {
      connection = opened;
    };
    const events = await client.track();
    await take(events, 2);
    const event = connection!.event(48).subarray();
    event.fill(0);
    responseHeader.encodeInto({ id: 3, size: 48, error: 1 }, event);
    new ByteSpan(event).setU32(40, 9);
    await client.setVotes(2, 4);
    expect(await take(events, 1)).toEqual([{ type: "expectedVotes", expectedVotes: 6 }]);
    expect(events.malformedEvents).toBe(1);
  });
});
