import { encodeRequest, responseHeader } from "@corosync/engine";
import { encodeBareRequest } from "@corosync/engine/internal";
import { protocol } from "@corosync/votequorum/internal";
import { describe, expect, it } from "vitest";
import { VoteCluster } from "./vote-cluster.ts";
import { configuration, type VoteClient, VoteNode } from "./vote-node.ts";

const { EVENT_ID, REQUEST_ID, TRACK } = protocol;
const INVALID_PARAM = 7;
const NOT_EXIST = 12;
const EXIST = 14;
const NAME_NOT_FOUND = 17;

function ring(size: number): VoteCluster {
  const cluster = new VoteCluster(size);
  const members = Array.from({ length: size }, (_, i) => i + 1);
  cluster.boot(...members);
  cluster.form(members);
  return cluster;
}

const setExpected = (client: VoteClient, expectedVotes: number) =>
  client.request(encodeRequest(REQUEST_ID.setExpected, protocol.setExpectedRequest, { expectedVotes }));
const setVotes = (client: VoteClient, nodeId: number, votes: number) =>
  client.request(encodeRequest(REQUEST_ID.setVotes, protocol.setVotesRequest, { nodeId, votes }));
const track = (client: VoteClient, flags: number, context = 7) => {
  const fields = { context: Uint8Array.of(context, 0, 0, 0, 0, 0, 0, 0xff), flags };
  return client.request(encodeRequest(REQUEST_ID.trackStart, protocol.trackStartRequest, fields));
};

/** Events as text, each with the first byte of its context. */
function reported(client: VoteClient): string[] {
  return client.takeEvents().map((bytes) => {
    const { id, size } = responseHeader.decode(bytes);
    expect(size).toBe(bytes.length);
    if (id === EVENT_ID.expectedVotes) {
      const { context, expectedVotes } = protocol.decodeExpectedVotesEvent(bytes);
      return `${context[0]} expected ${expectedVotes}`;
    }
    if (id === EVENT_ID.nodeList) {
      const { context, ringId, nodeIds } = protocol.decodeNodeListEvent(bytes);
      return `${context[0]} nodes ${ringId.representative}.${ringId.sequence} ${nodeIds}`;
    }
    const { context, quorate, nodes } = protocol.decodeQuorumEvent(bytes);
    return `${context[0]} ${quorate ? "quorate" : "inquorate"} ${nodes.map((n) => `${n.nodeId}:${n.state}`)}`;
  });
}

describe("setexpected (spec services-quorum-cmap-cfg 3.11)", () => {
  it("goes to all nodes; below the votes present, or so high that quorum would be lost, it is refused", () => {
    const cluster = ring(3);
    const client = cluster.nodes.get(2)!.client();
    expect([setExpected(client, 2), setExpected(client, 6), setExpected(client, 70_000)]).toEqual([
      INVALID_PARAM,
      INVALID_PARAM,
      INVALID_PARAM,
    ]);
    expect(setExpected(client, 5)).toBe(1);
    cluster.settle();
    for (const node of cluster.nodes.values())
      expect(node.client().info()).toMatchObject({ expectedVotes: 5, quorum: 3 });
  });

  it("accepts a value that puts quorum out of reach when quorum is already lost", () => {
    const cluster = ring(3);
    cluster.kill(2);
    cluster.kill(3);
    cluster.form([1]);
    const node = cluster.nodes.get(1)!;
    expect(setExpected(node.client(), 9)).toBe(1);
    cluster.settle();
    expect(node.client().info()).toMatchObject({ expectedVotes: 9, quorum: 5 });
  });
});

describe("setvotes", () => {
  it("goes to all nodes, ratchets expected votes, and refuses what puts quorum out of reach", () => {
    const cluster = ring(3);
    const client = cluster.nodes.get(1)!.client();
    expect(setVotes(client, 2, 600)).toBe(1);
    cluster.settle();
    for (const node of cluster.nodes.values())
      expect(node.client().info(2)).toMatchObject({ votes: 600, totalVotes: 602 });
    // Quorum has 8 bits, as in C: 302 of 602 wraps to 46.
    expect(client.info()).toMatchObject({ expectedVotes: 602, quorum: 302 - 256 });
    expect([setVotes(client, 2, 1), setVotes(client, 77, 1)]).toEqual([INVALID_PARAM, NAME_NOT_FOUND]);
    expect(client.info(2).votes).toBe(600);
  });
});

describe("trackers of votequorum", () => {
  it("receive the current state and each change with their own context, the latest tracker first", () => {
    const cluster = ring(2);
    const node = cluster.nodes.get(1)!;
    const client = node.client();
    expect(track(client, TRACK.changes)).toBe(1);
    expect(reported(client)).toEqual(["7 nodes 1.8 1,2", "7 quorate 2:1,1:1"]);
    expect(track(client, TRACK.current, 9)).toBe(EXIST);
    expect(reported(client)).toEqual(["9 nodes 1.8 1,2", "9 quorate 2:1,1:1"]);
    setVotes(client, 2, 2);
    cluster.settle();
    expect(reported(client)).toEqual(["7 expected 3"]);
    cluster.kill(2);
    cluster.form([1]);
    expect(reported(client)).toEqual(["7 nodes 1.12 1", "7 inquorate 2:2,1:1"]);
    expect(client.request(encodeBareRequest(REQUEST_ID.trackStop))).toBe(1);
    expect(client.request(encodeBareRequest(REQUEST_ID.trackStop))).toBe(NOT_EXIST);
    cluster.form([1]);
    expect(reported(client)).toEqual([]);
  });

  it("are removed when their connection closes", () => {
    const cluster = ring(1);
    const node = cluster.nodes.get(1)!;
    const client = node.client();
    track(client, TRACK.changesOnly);
    expect(reported(client)).toEqual([]);
    client.close();
    cluster.form([1]);
    expect([reported(client), node.engine.view!.trackers]).toEqual([[], 0]);
  });
});

describe("a node that leaves (spec services-quorum-cmap-cfg 3.6)", () => {
  it("and is quorate sends its expected votes to those that are not", () => {
    const node = new VoteNode(1, configuration([1, 1, 1], { allow_downscale: 1 }));
    const flags = protocol.NODE_FLAG.quorate | protocol.NODE_FLAG.leaving;
    const bytes = protocol.nodeInfo.encode({ nodeId: 2, votes: 1, expectedVotes: 7, flags });
    node.deliver(2, { fn: protocol.RING_FN.nodeInfo, bytes });
    expect(node.map.number("runtime.votequorum.ev_tracking_barrier", "u32")).toBe(7);
  });
});

describe("a ring with a full send queue", () => {
  it("loses nothing: the latest state of each kind is sent after a token, and the synchronization waits", () => {
    const cluster = ring(2);
    const node = cluster.nodes.get(1)!;
    node.room = 0;
    node.map.setNumber("quorum.expected_votes", "u32", 3);
    node.map.setNumber("quorum.expected_votes", "u32", 5);
    node.token();
    expect(node.sent).toEqual([]);
    node.engine.sync!.init({ transitional: [1], members: [1], ringId: { representative: 1, sequence: 99 } });
    expect(node.engine.sync!.process()).toBe(false);
    node.room = 10;
    node.token();
    const messages = node.sent.splice(0);
    expect(messages.map(({ fn }) => fn)).toEqual([0, 1, 0]);
    expect(protocol.nodeInfo.decode(messages[0]!.bytes)).toMatchObject({ nodeId: 1, expectedVotes: 5 });
    expect(node.engine.sync!.process()).toBe(true);
  });
});

it("a new ring reports no expected votes if they stay the same", () => {
  const cluster = ring(3);
  const client = cluster.nodes.get(1)!.client();
  track(client, TRACK.changes);
  cluster.form([1, 2, 3]);
  expect(reported(client).join()).not.toContain("expected");
});
