import { encodeRequest, responseHeader } from "@corosync/engine";
import { protocol } from "@corosync/votequorum/internal";
import { describe, expect, it } from "vitest";
import { VoteCluster } from "./vote-cluster.ts";
import type { VoteClient, VoteNode } from "./vote-node.ts";

const { NODE_FLAG, REQUEST_ID } = protocol;
const TRY_AGAIN = 6;
const INVALID_PARAM = 7;
const ACCESS = 11;
const NOT_EXIST = 12;
const EXIST = 14;
const MESSAGE_ERROR = 22;

/** A ring of two nodes, each of which can register a device with one vote. */
function pair(keys: Readonly<Record<string, number>> = {}) {
  const cluster = new VoteCluster(2, { "device.model": "net", "device.votes": 1, ...keys });
  cluster.boot(1, 2);
  cluster.form([1, 2]);
  return { cluster, one: cluster.nodes.get(1)!, two: cluster.nodes.get(2)! };
}

const register = (client: VoteClient, name: string) =>
  client.request(encodeRequest(REQUEST_ID.deviceRegister, protocol.deviceNameRequest, { name }));
const unregister = (client: VoteClient, name: string) =>
  client.request(encodeRequest(REQUEST_ID.deviceUnregister, protocol.deviceNameRequest, { name }));
const poll = (client: VoteClient, name: string, castVote: number, sequence: number) => {
  const fields = { name, castVote, ringNodeId: 1, ringSequence: BigInt(sequence) };
  return client.request(encodeRequest(REQUEST_ID.devicePoll, protocol.devicePollRequest, fields));
};
const RING = 8; // each node had a ring alone, then comes the common one
const deviceFlags = (node: VoteNode, nodeId = 0) => node.client().info(nodeId).flags & 0x3c0;
const lastStatus = (client: VoteClient) => responseHeader.decode(client.responses.at(-1)!.copy()).error;

function registered(keys: Readonly<Record<string, number>> = {}) {
  const nodes = pair(keys);
  const client = nodes.one.client();
  register(client, "QD");
  nodes.cluster.settle();
  return { ...nodes, client };
}

describe("a quorum device (spec services-quorum-cmap-cfg 3.11)", () => {
  it("is registered when its registration is delivered, and casts its vote when it polls", () => {
    const { cluster, one, two } = pair();
    const client = one.client();
    expect(register(client, "QD")).toBeNull();
    cluster.settle();
    expect(lastStatus(client)).toBe(1);
    expect([one, two].map((node) => node.client().info().deviceName)).toEqual(["QD", "QD"]);
    expect(one.client().info()).toMatchObject({ totalVotes: 2 });
    expect(poll(client, "QD", 1, RING)).toBe(1);
    cluster.settle();
    expect(one.client().info()).toMatchObject({ totalVotes: 3 });
    expect(deviceFlags(two, 1)).toBe(64 | 128 | 256);
  });

  it("counts towards the quorum of a smaller ring only while it casts its vote", () => {
    const { cluster, one, client } = registered();
    poll(client, "QD", 1, RING);
    cluster.settle();
    expect(one.engine.wouldBeQuorate([1])).toBe(true);
    poll(client, "QD", 0, RING);
    cluster.settle();
    expect(one.engine.wouldBeQuorate([1])).toBe(false);
  });

  it("is assumed to vote for other nodes that this one has not met", () => {
    const cluster = new VoteCluster(2, { "device.model": "net", "device.votes": 1 });
    cluster.boot(1);
    const { engine } = cluster.nodes.get(1)!;
    expect([[2], [1]].map((nodeIds) => engine.wouldBeQuorate(nodeIds))).toEqual([true, false]);
  });

  it("counts for a ring without this node unless it was known not to vote there", () => {
    const { cluster, two, client } = registered();
    expect(two.engine.wouldBeQuorate([1])).toBe(false);
    poll(client, "QD", 1, RING);
    cluster.settle();
    expect([[1], [2]].map((nodeIds) => two.engine.wouldBeQuorate(nodeIds))).toEqual([true, false]);
  });

  it("answers in the order of requests while it registers, and registers one at a time", () => {
    const { cluster, one } = pair();
    const client = one.client();
    const other = one.client();
    expect(register(client, "QD")).toBeNull();
    expect(poll(client, "QD", 1, RING)).toBe("later");
    expect(register(other, "QD")).toBe(TRY_AGAIN);
    cluster.settle();
    expect(poll(client, "QD", 1, RING)).toBe(1);
    expect([register(other, "QD"), register(other, "XX")]).toEqual([1, EXIST]);
  });

  it("has one name on all nodes", () => {
    const { cluster, one, two } = pair();
    register(one.client(), "QD");
    cluster.settle();
    const client = two.client();
    expect(register(client, "XX")).toBeNull();
    cluster.settle();
    expect(lastStatus(client)).toBe(EXIST);
    expect(two.log.at(-1)).toBe(
      "warning Quorum device XX cannot register, because the cluster's device is QD",
    );
  });

  it("stays registered when an older message from its node is delivered", () => {
    const { cluster, one, two } = pair();
    const client = one.client();
    register(client, "QD");
    // This nodeinfo is sent before the registration is delivered, and is delivered after it.
    one.map.setNumber("quorum.device.timeout", "u32", 500);
    for (const message of one.sent.splice(0)) one.deliver(1, message);
    one.map.setNumber("quorum.device.timeout", "u32", 600);
    cluster.settle();
    expect([deviceFlags(one), deviceFlags(two, 1)]).toEqual([64, 64]);
    expect(poll(client, "QD", 1, RING)).toBe(1);
  });

  it("is unregistered when its client disconnects before the registration is delivered", () => {
    const { cluster, one } = pair();
    const client = one.client();
    register(client, "QD");
    client.close();
    cluster.settle();
    expect(deviceFlags(one)).toBe(0);
    const next = one.client();
    expect(register(next, "QD")).toBeNull();
    cluster.settle();
    expect(lastStatus(next)).toBe(1);
  });

  it("is registered under its own name, not that of a disconnected client", () => {
    const { cluster, one, two } = pair();
    const gone = one.client();
    register(gone, "OLD");
    gone.close();
    const client = one.client();
    expect(register(client, "QD")).toBeNull();
    cluster.settle();
    expect(lastStatus(client)).toBe(1);
    expect(poll(client, "QD", 1, RING)).toBe(1);
    expect([one, two].map((node) => node.client().info().deviceName)).toEqual(["QD", "QD"]);
  });

  it("may poll only with its name, in the current ring, and while it is enabled", () => {
    const { cluster, one } = pair();
    const client = one.client();
    expect(poll(client, "QD", 1, RING)).toBe(NOT_EXIST);
    register(client, "QD");
    cluster.settle();
    expect(poll(client, "QD", 1, RING - 4)).toBe(MESSAGE_ERROR);
    expect(poll(client, "XX", 1, RING)).toBe(INVALID_PARAM);
    one.map.setNumber("quorum.two_node", "u8", 1);
    cluster.settle();
    expect(poll(client, "QD", 1, RING)).toBe(1);
    unregister(client, "QD");
    cluster.settle();
    one.map.setNumber("quorum.foo", "u8", 1);
    expect([register(client, "QD"), poll(client, "QD", 1, RING)]).toEqual([ACCESS, ACCESS]);
  });

  it("cannot set master_wins when device operations are disabled", () => {
    const { one } = pair();
    one.map.setNumber("quorum.two_node", "u8", 1);
    const fields = { name: "QD", allow: 1 };
    const request = encodeRequest(REQUEST_ID.deviceMasterWins, protocol.deviceMasterWinsRequest, fields);
    expect(one.client().request(request)).toBe(ACCESS);
  });

  it("loses its vote when it does not poll in time", () => {
    const { cluster, one, two, client } = registered();
    poll(client, "QD", 1, RING);
    cluster.settle();
    expect(one.timers.map(({ ms }) => ms)).toEqual([10_000]);
    one.expireTimers();
    cluster.settle();
    expect(one.log.at(-1)).toBe("info Quorum device QD has stopped polling");
    expect(deviceFlags(two, 1)).toBe(64);
    expect(one.client().info()).toMatchObject({ totalVotes: 2 });
  });

  it("blocks the synchronization until it polls with the new ring or times out", () => {
    const { cluster, one, client } = registered();
    poll(client, "QD", 1, RING);
    cluster.settle();
    cluster.kill(2);
    expect(cluster.form([1])).toEqual([1]);
    expect(one.log.at(-1)).toBe("info Waiting up to 30000 ms for the vote of quorum device QD");
    expect(poll(client, "QD", 1, RING)).toBe(MESSAGE_ERROR);
    expect(poll(client, "QD", 1, RING + 4)).toBe(1);
    cluster.settle();
    cluster.activate();
    expect(one.quorum.quorate).toBe(true);
    expect(cluster.form([1])).toEqual([1]);
    one.expireTimers();
    cluster.settle();
    cluster.activate();
    expect(one.quorum.quorate).toBe(false);
  });

  it("is reported to trackers, after the nodes and as node 0 (recorded with a synchronization held)", () => {
    const { cluster, one, client } = registered();
    const fields = { context: new Uint8Array(8), flags: protocol.TRACK.changes };
    client.request(encodeRequest(REQUEST_ID.trackStart, protocol.trackStartRequest, fields));
    poll(client, "QD", 1, RING);
    cluster.settle();
    client.takeEvents();
    cluster.kill(2);
    cluster.form([1]);
    one.expireTimers();
    cluster.settle();
    cluster.activate();
    const reported = client.takeEvents();
    expect(reported.map((event) => responseHeader.decode(event).id)).toEqual([
      protocol.EVENT_ID.nodeList,
      protocol.EVENT_ID.quorum,
    ]);
    const { quorate, nodes } = protocol.decodeQuorumEvent(reported[1]!);
    expect(quorate).toBe(false);
    expect(nodes.map(({ nodeId, state }) => [nodeId, state])).toEqual([
      [2, 2],
      [1, 1],
      [0, 0],
    ]);
  });

  it("uses the configured timeouts, also during a synchronization", () => {
    const { cluster, one, client } = registered({ "device.timeout": 700, "device.sync_timeout": 900 });
    poll(client, "QD", 1, RING);
    expect(one.timers.map(({ ms }) => ms)).toEqual([700]);
    cluster.form([1, 2]);
    expect(one.timers.map(({ ms }) => ms)).toEqual([900]);
  });

  it("is renamed on all nodes, and its name is released when the last one unregisters", () => {
    const { cluster, one, two, client } = registered();
    const rename = { oldName: "QD", newName: "Q2" };
    const update = encodeRequest(REQUEST_ID.deviceUpdate, protocol.deviceUpdateRequest, rename);
    expect(client.request(update)).toBe(1);
    cluster.settle();
    expect(two.client().info().deviceName).toBe("Q2");
    expect([unregister(client, "QD"), unregister(client, "Q2"), unregister(client, "Q2")]).toEqual([
      INVALID_PARAM,
      1,
      NOT_EXIST,
    ]);
    cluster.settle();
    expect([one, two].map((node) => node.client().info().deviceName)).toEqual(["", ""]);
    expect(two.client().info(1).flags & (NODE_FLAG.deviceRegistered << 2)).toBe(0);
  });
});

describe("a node that is new to others (spec services-quorum-cmap-cfg 3.4)", () => {
  const ring = { transitional: [1, 2], members: [1, 2, 3], ringId: { representative: 1, sequence: 99 } };
  /** The ids that the node has sent a nodeinfo about since the last call; 0 is the device. */
  const spokenOf = (node: VoteNode) =>
    node.sent
      .splice(0)
      .flatMap(({ fn, bytes }) => (fn === 0 ? [protocol.nodeInfo.decode(bytes).nodeId] : []));

  /** Returns node 1 and a function that delivers the registration of its device. */
  function registering() {
    const { one } = pair();
    const client = one.client();
    register(client, "QD");
    const registration = one.sent.splice(0)[0]!;
    return { one, client, deliver: () => one.deliver(1, registration) };
  }

  it("sends its device's nodeinfo first when all nodes know it, as recorded from C", () => {
    const { one, deliver } = registering();
    deliver();
    expect(spokenOf(one)).toEqual([0, 1]);
  });

  it("sends its own nodeinfo first despite client and configuration changes, as C nodes require", () => {
    const { one, deliver } = registering();
    one.engine.sync!.init(ring);
    deliver();
    one.map.setNumber("quorum.device.votes", "u32", 2);
    expect(spokenOf(one)).toEqual([1, 1]);
    one.engine.sync!.process();
    expect(spokenOf(one)).toEqual([1, 0]);
  });

  it("also does so when the last messages of the old ring arrive just before", () => {
    const { one, deliver } = registering();
    one.engine.configurationChanged!({ ...ring, kind: "transitional", joined: [], left: [] });
    deliver();
    expect(spokenOf(one)).toEqual([1]);
  });

  it("also does so in the next ring when the synchronization is interrupted before all is sent", () => {
    const { one, deliver } = registering();
    one.synchronizing = true;
    one.engine.sync!.init(ring);
    one.engine.sync!.process();
    one.sent.splice(0);
    deliver();
    expect(spokenOf(one)).toEqual([1]);
  });

  it("also does so when the send queue was full", () => {
    const { one, client, deliver } = registering();
    one.room = 0;
    deliver();
    one.engine.sync!.init(ring);
    one.engine.sync!.process();
    // Sending the nodeinfo again while it is queued must not move it after the device's.
    poll(client, "QD", 1, ring.ringId.sequence);
    one.room = 10;
    one.token();
    expect(spokenOf(one)).toEqual([1, 0]);
  });
});

it("with master_wins, one member whose device votes makes a minority quorate", () => {
  const cluster = new VoteCluster(6, { "device.model": "net", "device.votes": 1 });
  cluster.boot(1, 2);
  cluster.form([1, 2]);
  const client = cluster.nodes.get(1)!.client();
  register(client, "QD");
  cluster.settle();
  const fields = { name: "QD", allow: 1 };
  client.request(encodeRequest(REQUEST_ID.deviceMasterWins, protocol.deviceMasterWinsRequest, fields));
  poll(client, "QD", 1, RING);
  cluster.settle();
  expect(cluster.says(1)).toEqual([true]);
});
