import { C_CPG_BEHAVIOUR, protocol } from "@corosync/cpg/internal";
import { requestHeader } from "@corosync/engine";
import { encodeBareRequest } from "@corosync/engine/internal";
import { describe, expect, it } from "vitest";
import { CpgNode, nameBytes } from "./cpg-node.ts";
import { BUSY, EXIST, NAME_TOO_LONG, NOT_EXIST, OK, TRY_AGAIN } from "./result-codes.ts";

const { PARTIAL_TYPE, REASON, REQUEST_ID, RING_FN } = protocol;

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
    const client = node.member(5, "g");
    expect(client.lastEvent()).toBe("members [1:5] left [] joined [1:5 join]");
    expect(client.join("g")).toBe(EXIST);
    expect(client.leave("g")).toBe(OK);
    expect(client.leave("g")).toBe(NOT_EXIST);
    expect(client.mcast(nameBytes("late"))).toBeNull();
    expect(client.partial(PARTIAL_TYPE.first, 1, nameBytes("x"))).toBe(NOT_EXIST);
    expect(client.join("h")).toBe(BUSY);
    node.flush();
    expect(client.lastEvent()).toBe("members [] left [1:5 leave] joined []");
    expect(client.join("h")).toBe(OK);
    node.flush();
    expect(client.lastEvent()).toBe("members [1:5] left [] joined [1:5 join]");
    const seen = client.events.length;
    node.remote(2, RING_FN.procJoin, "g", 7, REASON.join);
    expect(client.events).toHaveLength(seen);
  });

  it("in C a connection that left stays half joined (D1)", () => {
    const node = new CpgNode(C_CPG_BEHAVIOUR);
    const client = node.member(5, "g");
    client.leave("g");
    node.flush();
    expect(client.join("g")).toBe(EXIST);
    expect(client.join("h")).toBe(BUSY);
    node.remote(2, RING_FN.procJoin, "g", 7, REASON.join);
    expect(client.lastEvent()).toBe("members [2:7] left [] joined [2:7 join]");
  });

  it("a pid can be in a group only once, across connections", () => {
    const node = new CpgNode();
    node.member(5, "g");
    const second = node.client(5);
    expect(second.join("g")).toBe(EXIST);
    expect(second.join("h")).toBe(OK);
  });

  it("a pid whose former connection is still leaving must try again", () => {
    const node = new CpgNode();
    const client = node.member(5, "g");
    client.close();
    const again = node.client(5);
    expect(again.join("g")).toBe(TRY_AGAIN);
    node.flush();
    expect(again.join("g")).toBe(OK);
    node.flush();
    expect(again.lastEvent()).toBe("members [1:5] left [] joined [1:5 join]");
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

  it("names have 0 to 128 bytes", () => {
    const node = new CpgNode();
    const request = new Uint8Array(protocol.joinRequest.size);
    requestHeader.encodeInto({ id: REQUEST_ID.join, size: request.length }, request);
    new DataView(request.buffer).setUint32(
      protocol.joinRequest.at.name,
      protocol.CPG_NAME_MAX_BYTES + 1,
      true,
    );
    expect(node.client(1).request(request)).toBe(NAME_TOO_LONG);
    expect(node.client(2).join("x".repeat(protocol.CPG_NAME_MAX_BYTES))).toBe(OK);
    expect(node.client(3).join("")).toBe(OK);
  });

  it("names that differ after a NUL are different groups", () => {
    const node = new CpgNode();
    expect(node.client(4).join("a\0b")).toBe(OK);
    const other = node.client(5);
    other.join("a\0c");
    node.flush();
    expect(other.lastEvent()).toBe("members [1:5] left [] joined [1:5 join]");
  });

  it("bytes beyond a name's length are ignored", () => {
    const node = new CpgNode();
    const client = node.member(5, "g");
    const message = protocol.procChange.encode({ name: nameBytes("gone"), pid: 9, reason: REASON.join });
    new DataView(message.buffer).setUint32(protocol.procChange.at.name, "g".length, true);
    node.receive(2, RING_FN.procJoin, message);
    expect(client.lastEvent()).toBe("members [1:5,2:9] left [] joined [2:9 join]");
  });
});

describe("leaving", () => {
  it("only the joined group can be left (D2)", () => {
    const node = new CpgNode();
    const client = node.member(5, "g");
    expect(client.leave("h")).toBe(NOT_EXIST);
    expect(node.sent).toEqual([]);
  });

  it("the group with the empty name is left when its member disconnects (D2)", () => {
    const node = new CpgNode();
    const empty = node.member(6, "");
    empty.close();
    expect(node.sent).toHaveLength(1);
  });

  it("in C any group can be left, except the one with the empty name (D2)", () => {
    const node = new CpgNode(C_CPG_BEHAVIOUR);
    const client = node.member(5, "g");
    expect(client.leave("h")).toBe(OK);
    expect(protocol.procChange.decode(node.sent[0]!.bytes).name).toEqual(nameBytes("h"));
    node.flush();
    node.member(6, "").close();
    expect(node.sent).toEqual([]);
  });

  it("is reported to members even for an unknown process", () => {
    const node = new CpgNode();
    const client = node.member(5, "g");
    node.remote(3, RING_FN.procLeave, "g", 77, REASON.procDown);
    expect(client.lastEvent()).toBe("members [1:5] left [3:77 procDown] joined []");
    node.remote(3, RING_FN.procLeave, "nobody's", 77, REASON.procDown);
    expect(client.events).toHaveLength(2);
  });

  it("waits for room in the queue, and is sent in order", () => {
    const node = new CpgNode();
    const a = node.member(5, "g");
    const b = node.member(6, "g");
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
    const client = node.member(5, "g");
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
    const client = node.member(5, "g");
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
