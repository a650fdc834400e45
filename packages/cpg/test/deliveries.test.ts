import { protocol } from "@corosync/cpg/internal";
import { responseHeader } from "@corosync/engine";
import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import { CpgNode, nameBytes } from "./cpg-node.ts";
import { INTERRUPT, INVALID_PARAM, OK } from "./result-codes.ts";

const { PARTIAL_TYPE, REASON, RING_FN } = protocol;

describe("messages", () => {
  it("match the declared layouts on the ring and to clients, at every size", { tags: "slow" }, () => {
    const node = new CpgNode();
    const client = node.member(5, "group");
    for (const size of [0, 1, 47, 48, 49, 500, protocol.MAX_ATOMIC_MESSAGE_BYTES]) {
      const data = Uint8Array.from({ length: size }, (_, i) => i % 256);
      expect(client.mcast(data)).toBeNull();
      const sent = node.sent[0]!.bytes;
      const common = { name: nameBytes("group"), messageLength: size, pid: 5 };
      expect(protocol.mcastHeader.decode(sent)).toEqual({ ...common, sourceNodeId: 1 });
      node.flush();
      const event = client.lastEventBytes();
      expect(protocol.deliverHeader.decode(event)).toEqual({ ...common, nodeId: 1 });
      const expected = protocol.deliverHeader.encode({ ...common, nodeId: 1 }, size);
      expected.set(data, protocol.deliverHeader.size);
      const body = event.subarray(responseHeader.size);
      const expectedBody = expected.subarray(responseHeader.size);
      expect(Buffer.compare(body, expectedBody)).toBe(0);
    }
  });

  it("in fragments match the declared layout", () => {
    const node = new CpgNode();
    const client = node.member(5, "g");
    const data = nameBytes("fragment");
    expect(client.partial(PARTIAL_TYPE.first, 20, data)).toBe(OK);
    node.flush();
    const event = client.lastEventBytes();
    const fields = {
      name: nameBytes("g"),
      messageLength: 20,
      fragmentLength: 8,
      nodeId: 1,
      pid: 5,
      type: PARTIAL_TYPE.first,
    };
    const expected = protocol.partialDeliverHeader.encode(fields, 8);
    expected.set(data, protocol.partialDeliverHeader.size);
    expect(event.subarray(responseHeader.size)).toEqual(expected.subarray(responseHeader.size));
  });

  it("in fragments are interrupted by a group change, and can begin again (4.8)", () => {
    const node = new CpgNode();
    const client = node.member(5, "g");
    const data = nameBytes("fragment");
    client.partial(PARTIAL_TYPE.first, 20, data);
    expect(client.partial(PARTIAL_TYPE.continued, 20, data)).toBe(OK);
    node.remote(2, RING_FN.procJoin, "g", 7, REASON.join);
    expect(client.partial(PARTIAL_TYPE.last, 20, data)).toBe(INTERRUPT);
    expect(client.partial(PARTIAL_TYPE.first, 20, data)).toBe(OK);
    expect(client.partial(PARTIAL_TYPE.last, 20, data)).toBe(OK);
  });

  it("in fragments of an unknown type are refused", () => {
    const node = new CpgNode();
    const client = node.member(5, "g");
    const data = nameBytes("fragment");
    expect(client.partial(PARTIAL_TYPE.last + 1, 20, data)).toBe(INVALID_PARAM);
    expect(client.response().id).toBe(protocol.RESPONSE_ID.partialSend);
  });

  it("from a node without a process in the group are not delivered", () => {
    const node = new CpgNode();
    const client = node.member(5, "g");
    const fields = { name: nameBytes("g"), messageLength: 0, pid: 9, sourceNodeId: 2 };
    node.receive(2, RING_FN.mcast, protocol.mcastHeader.encode(fields));
    expect(client.events).toHaveLength(1);
    expect(node.log.at(-1)).toContain("Unknown node 2 -> we will not deliver message");
    node.remote(2, RING_FN.procJoin, "g", 1, REASON.join); // the check is per node, not per process
    node.receive(2, RING_FN.mcast, protocol.mcastHeader.encode(fields));
    expect(client.lastEvent()).toBe(`event ${protocol.EVENT_ID.deliver} of ${protocol.deliverHeader.size}`);
  });

  it("of a client are dropped when truncated or too long", () => {
    const node = new CpgNode();
    const client = node.member(5, "g");
    client.mcast(nameBytes("abc"), 4);
    client.mcast(nameBytes("abc"), 0xffffffff);
    client.mcast(new Uint8Array(protocol.MAX_ATOMIC_MESSAGE_BYTES + 1));
    expect(node.sent).toEqual([]);
    expect(node.log).toHaveLength(3);
  });

  it("on the ring are dropped when truncated", () => {
    const node = new CpgNode();
    const client = node.member(5, "g");
    const truncated = protocol.mcastHeader.encode(
      { name: nameBytes("g"), messageLength: 1, pid: 5, sourceNodeId: 1 },
      0,
    );
    node.receive(1, RING_FN.mcast, truncated);
    expect(client.events).toHaveLength(1);
  });

  it("reach the right groups when the hashes of names collide", () => {
    const node = new CpgNode();
    // These names have the same FNV-1a hash.
    const clients = [node.member(1, "costarring"), node.member(2, "liquid")];
    for (const sender of clients) {
      for (const { events } of clients) events.length = 0;
      sender.mcast(Uint8Array.of(1));
      node.flush();
      expect(clients.filter(({ events }) => events.length > 0)).toEqual([sender]);
    }
  });
});

describe("messages from peers", () => {
  const name = nameBytes("g");
  const mcast = protocol.mcastHeader.encode({ name, messageLength: 0, pid: 5, sourceNodeId: 1 });
  const partial = (type: number) =>
    protocol.partialMcastHeader.encode({
      name,
      messageLength: 0,
      fragmentLength: 0,
      pid: 5,
      sourceNodeId: 1,
      type,
    });
  const leave = (reason: number) => protocol.procChange.encode({ name, pid: 5, reason });
  const longName = (message: Uint8Array) => {
    const bytes = message.slice();
    new DataView(bytes.buffer).setUint32(protocol.mcastHeader.at.name, protocol.CPG_NAME_MAX_BYTES + 1, true);
    return bytes;
  };
  const cases: [what: string, fn: number, message: Uint8Array, logged: string][] = [
    ["a name of 129 bytes", RING_FN.mcast, longName(mcast), "A group message of 184 bytes"],
    [
      "a name of 129 bytes in a fragment",
      RING_FN.partialMcast,
      longName(partial(PARTIAL_TYPE.first)),
      "A group message of 200 bytes",
    ],
    [
      "a fragment of type 0",
      RING_FN.partialMcast,
      partial(PARTIAL_TYPE.first - 1),
      "A group message of 200 bytes",
    ],
    [
      "a fragment of type 4",
      RING_FN.partialMcast,
      partial(PARTIAL_TYPE.last + 1),
      "A group message of 200 bytes",
    ],
    ["a leave with reason 1", RING_FN.procLeave, leave(REASON.join), "A group leave message with reason 1"],
    ["a leave with reason 77", RING_FN.procLeave, leave(77), "A group leave message with reason 77"],
  ];
  for (const [what, fn, message, logged] of cases)
    it(`with ${what} are dropped and logged (D7)`, () => {
      const node = new CpgNode();
      const client = node.member(5, "g");
      node.receive(1, fn, message);
      expect(client.events).toHaveLength(1);
      expect(node.log).toEqual([`warning ${logged} from node 1 is malformed`]);
    });

  it("with arbitrary bytes are dropped without an exception", async () => {
    const node = new CpgNode();
    node.member(5, "g");
    const highestFn = RING_FN.partialMcast;
    const seed = protocol.procChange.encode({ name: nameBytes("g"), pid: 5, reason: REASON.join });
    await fc.assert(
      fc.property(
        fc.nat(highestFn),
        fc.uint8Array({ maxLength: 260 }),
        fc.nat(seed.length),
        (fn, bytes, cut) => {
          node.receive(1, fn, bytes);
          node.receive(1, fn, seed.subarray(0, cut));
        },
      ),
    );
    expect(node.log.length).toBeGreaterThan(0);
  });
});
