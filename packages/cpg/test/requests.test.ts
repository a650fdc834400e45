import { C_CPG_BEHAVIOUR, protocol } from "@corosync/cpg/internal";
import { requestHeader } from "@corosync/service";
import { encodeBareRequest } from "@corosync/service/internal";
import { describe, expect, it } from "vitest";
import { CpgNode, type CpgTestClient, nameBytes } from "./cpg-node.ts";

const { PARTIAL_TYPE, REASON, REQUEST_ID, RING_FN } = protocol;
const OK = 1;
const TRY_AGAIN = 6;
const BUSY = 10;
const NOT_EXIST = 12;
const NAME_TOO_LONG = 13;
const EXIST = 14;

function joined(node: CpgNode, pid: number, group: string): CpgTestClient {
  const client = node.client(pid);
  client.join(group);
  node.flush();
  return client;
}

describe("states of a connection (3.1)", () => {
  it("unjoined: cannot leave or send", () => {
    const node = new CpgNode();
    const client = node.client(5);
    expect(client.leave("g")).toBe(NOT_EXIST);
    expect(client.mcast(nameBytes("x"))).toBeNull();
    expect(client.partial(PARTIAL_TYPE.first, 1, nameBytes("x"))).toBe(NOT_EXIST);
    expect(node.sent).toEqual([]);
  });

  it("join started: can send, cannot leave or join, and receives nothing yet", () => {
    const node = new CpgNode();
    const client = node.client(5);
    expect(client.join("g")).toBe(OK);
    expect(client.events).toEqual([]);
    expect(client.join("g")).toBe(EXIST);
    expect(client.join("h")).toBe(EXIST);
    expect(client.leave("g")).toBe(BUSY);
    client.mcast(nameBytes("early"));
    expect(node.sent.map((m) => m.fn)).toEqual([RING_FN.procJoin, RING_FN.mcast]);
    node.flush();
    expect(client.events).toHaveLength(2); // own join before own message
  });

  it("joined, then leaving, then free to join again (D1)", () => {
    const node = new CpgNode();
    const client = joined(node, 5, "g");
    expect(client.lastEvent()).toBe("m 1:5/0 l  j 1:5/1");
    expect(client.join("g")).toBe(EXIST);
    expect(client.leave("g")).toBe(OK);
    expect(client.leave("g")).toBe(NOT_EXIST);
    expect(client.mcast(nameBytes("late"))).toBeNull();
    expect(client.partial(PARTIAL_TYPE.first, 1, nameBytes("x"))).toBe(NOT_EXIST);
    expect(client.join("h")).toBe(BUSY);
    node.flush();
    expect(client.lastEvent()).toBe("m  l 1:5/2 j ");
    expect(client.join("h")).toBe(OK);
    node.flush();
    expect(client.lastEvent()).toBe("m 1:5/0 l  j 1:5/1");
    const seen = client.events.length;
    node.remote(2, RING_FN.procJoin, "g", 7, REASON.join);
    expect(client.events).toHaveLength(seen);
  });

  it("in C a connection that left stays half joined (D1)", () => {
    const node = new CpgNode(C_CPG_BEHAVIOUR);
    const client = joined(node, 5, "g");
    client.leave("g");
    node.flush();
    expect(client.join("g")).toBe(EXIST);
    expect(client.join("h")).toBe(BUSY);
    node.remote(2, RING_FN.procJoin, "g", 7, REASON.join);
    expect(client.lastEvent()).toBe("m 2:7/0 l  j 2:7/1");
  });

  it("a pid can be in a group only once, across connections", () => {
    const node = new CpgNode();
    joined(node, 5, "g");
    const second = node.client(5);
    expect(second.join("g")).toBe(EXIST);
    expect(second.join("h")).toBe(OK);
  });

  it("a pid whose former connection is still leaving must try again", () => {
    const node = new CpgNode();
    const client = joined(node, 5, "g");
    client.close();
    const again = node.client(5);
    expect(again.join("g")).toBe(TRY_AGAIN);
    node.flush();
    expect(again.join("g")).toBe(OK);
    node.flush();
    expect(again.lastEvent()).toBe("m 1:5/0 l  j 1:5/1");
  });

  it("a pid whose former connection never saw its join must try again", () => {
    const node = new CpgNode();
    const client = node.client(5);
    client.join("g");
    client.close();
    const again = node.client(5);
    expect(again.join("g")).toBe(TRY_AGAIN);
    node.flush();
    expect(again.join("g")).toBe(OK);
  });

  it("names have 0 to 128 bytes, which may include NUL", () => {
    const node = new CpgNode();
    const request = new Uint8Array(168);
    requestHeader.encodeInto({ id: REQUEST_ID.join, size: 168 }, request);
    new DataView(request.buffer).setUint32(16, 129, true);
    expect(node.client(1).request(request)).toBe(NAME_TOO_LONG);
    expect(node.client(2).join("x".repeat(128))).toBe(OK);
    expect(node.client(3).join("")).toBe(OK);
    expect(node.client(4).join("a\0b")).toBe(OK);
    const other = node.client(5);
    other.join("a\0c");
    node.flush();
    expect(other.lastEvent()).toBe("m 1:5/0 l  j 1:5/1");
  });

  it("bytes beyond a name's length are ignored", () => {
    const node = new CpgNode();
    const client = joined(node, 5, "g");
    const message = protocol.procChange.encode({ name: nameBytes("gone"), pid: 9, reason: REASON.join });
    new DataView(message.buffer).setUint32(16, 1, true);
    node.receive(2, RING_FN.procJoin, message);
    expect(client.lastEvent()).toBe("m 1:5/0,2:9/0 l  j 2:9/1");
  });
});

describe("leaving", () => {
  it("only the joined group can be left (D2)", () => {
    const node = new CpgNode();
    const client = joined(node, 5, "g");
    expect(client.leave("h")).toBe(NOT_EXIST);
    expect(node.sent).toEqual([]);
    const empty = joined(node, 6, "");
    empty.close();
    expect(node.sent).toHaveLength(1);
  });

  it("in C any group can be left, except the one with the empty name (D2)", () => {
    const node = new CpgNode(C_CPG_BEHAVIOUR);
    expect(joined(node, 5, "g").leave("h")).toBe(OK);
    expect(protocol.procChange.decode(node.sent[0]!.bytes).name).toEqual(nameBytes("h"));
    node.flush();
    joined(node, 6, "").close();
    expect(node.sent).toEqual([]);
  });

  it("is reported to members even for an unknown process", () => {
    const node = new CpgNode();
    const client = joined(node, 5, "g");
    node.remote(3, RING_FN.procLeave, "g", 77, REASON.procDown);
    expect(client.lastEvent()).toBe("m 1:5/0 l 3:77/5 j ");
    node.remote(3, RING_FN.procLeave, "nobody's", 77, REASON.procDown);
    expect(client.events).toHaveLength(2);
  });

  it("waits for room in the queue, and is sent in order", () => {
    const node = new CpgNode();
    const a = joined(node, 5, "g");
    const b = joined(node, 6, "g");
    node.room = 0;
    a.close();
    b.close();
    node.token();
    expect(node.sent).toEqual([]);
    node.room = 10;
    node.token();
    expect(node.sent.map((m) => protocol.procChange.decode(m.bytes).pid)).toEqual([5, 6]);
    expect(node.works).toEqual([]);
  });

  it("after finalize no events follow, and the leave is sent on close", () => {
    const node = new CpgNode();
    const client = joined(node, 5, "g");
    expect(client.request(encodeBareRequest(REQUEST_ID.finalize))).toBe(OK);
    node.remote(2, RING_FN.procJoin, "g", 7, REASON.join);
    expect(client.events).toHaveLength(1);
    client.close();
    expect(node.sent.map((m) => m.fn)).toEqual([RING_FN.procLeave]);
  });

  it("a request is deferred without effect while the queue is full", () => {
    const node = new CpgNode();
    node.room = 0;
    const client = node.client(5);
    expect(client.join("g")).toBe("later");
    expect(client.leave("g")).toBe(NOT_EXIST);
    node.room = 10;
    expect(client.join("g")).toBe(OK);
    node.flush();
    node.room = 0;
    expect(client.leave("g")).toBe("later");
    expect(client.mcast(nameBytes("x"))).toBe("later");
    expect(client.partial(PARTIAL_TYPE.first, 1, nameBytes("x"))).toBe("later");
    node.room = 10;
    expect(client.leave("g")).toBe(OK);
  });
});

describe("a full queue", () => {
  it("defers a multicast and sends it exactly once (D6)", () => {
    const node = new CpgNode();
    const client = joined(node, 5, "g");
    node.room = 0;
    expect(client.mcast(nameBytes("x"))).toBe("later");
    expect(node.sent).toEqual([]);
    node.room = 10;
    expect(client.mcast(nameBytes("x"))).toBeNull();
    expect(node.sent.map(({ fn }) => fn)).toEqual([RING_FN.mcast]);
    node.flush();
    expect(client.events).toHaveLength(2);
  });
});
