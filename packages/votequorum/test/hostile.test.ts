import type { RingMessage } from "@corosync/engine/testing";
import { protocol } from "@corosync/votequorum/internal";
import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import { configuration, VoteNode } from "./vote-node.ts";

const { deviceReconfigure, deviceRegistration, NODE_FLAG, nodeInfo, RECONFIGURE, RING_FN, reconfigure } =
  protocol;

function startNode(options: ConstructorParameters<typeof VoteNode>[2] = {}): VoteNode {
  const node = new VoteNode(1, configuration([1, 1, 1]), options);
  node.sent.splice(0);
  return node;
}

const info = (nodeId: number, votes = 1, flags = 0): RingMessage => ({
  fn: RING_FN.nodeInfo,
  bytes: nodeInfo.encode({ nodeId, votes, expectedVotes: 3, flags }),
});

describe("hostile messages on the ring", () => {
  it("device votes count only from nodes that have sent their own nodeinfo", () => {
    const node = startNode();
    const votes = 1 + (Number(process.env["TEST_SEED"]) % 9);
    node.deliver(9, info(0, votes));
    expect(node.client().info()).toMatchObject({ deviceVotes: 0, expectedVotes: 3 });
    expect(node.log.at(-1)).toContain("from node 9, which has not sent its nodeinfo");
    node.deliver(9, info(9));
    node.deliver(9, info(0, votes));
    expect(node.client().info()).toMatchObject({ deviceVotes: votes });
  });

  it("a node cannot send nodeinfo for another node", () => {
    const node = startNode();
    node.deliver(2, info(2));
    node.deliver(2, info(3, 100, NODE_FLAG.quorate));
    node.deliver(2, info(1, 100));
    expect(node.client().info(1)).toMatchObject({ votes: 1 });
    expect(node.engine.view).toMatchObject({ knownNodes: 2 });
    expect(node.log.at(-1)).toContain("Ignoring nodeinfo about node 1 that was sent by node 2");
  });

  it.each([
    ["nodeinfo", RING_FN.nodeInfo, 31],
    ["reconfigure", RING_FN.reconfigure, 24],
    ["qdevice_reg", RING_FN.deviceRegistration, 279],
    ["qdevice_reconfigure", RING_FN.deviceReconfigure, 527],
    ["qdevice_extra_info", RING_FN.extraInformation, 23],
  ])("%s that is too short is dropped", (_, fn, length) => {
    const node = startNode();
    const before = node.client().info();
    node.deliver(2, { fn, bytes: new Uint8Array(length) });
    expect(node.client().info()).toEqual(before);
    expect(node.log.at(-1)).toContain("from node 2:");
  });

  it.each([
    ["qdevice_reg", RING_FN.deviceRegistration, deviceRegistration.size, 20],
    ["qdevice_reconfigure, old name", RING_FN.deviceReconfigure, deviceReconfigure.size, 16],
    ["qdevice_reconfigure, new name", RING_FN.deviceReconfigure, deviceReconfigure.size, 271],
  ])("%s with an unterminated name is dropped", (_, fn, size, at) => {
    const node = startNode();
    const bytes = new Uint8Array(size);
    new DataView(bytes.buffer).setUint32(16, fn === RING_FN.deviceRegistration ? 1 : 0, true);
    bytes.fill(0x41, at, at + 255);
    node.deliver(2, { fn, bytes });
    expect(node.client().info().deviceName).toBe("");
    expect(node.log.at(-1)).toContain("is not NUL-terminated");
  });

  it("an unknown operation or parameter is logged and ignored", () => {
    const node = startNode();
    const before = node.client().info();
    const name = "QD";
    node.deliver(2, {
      fn: RING_FN.deviceRegistration,
      bytes: deviceRegistration.encode({ operation: 7, name }),
    });
    node.deliver(2, {
      fn: RING_FN.reconfigure,
      bytes: reconfigure.encode({ nodeId: 1, value: 9, parameter: 200 }),
    });
    expect(node.client().info()).toEqual(before);
    expect(node.log.slice(-2)).toEqual([
      "warning Ignoring message from node 2: unknown quorum device operation 7",
      "warning Ignoring message from node 2: reconfiguration of unknown parameter 200",
    ]);
  });

  it("an unrequested registration from this node is logged and ignored", () => {
    const node = startNode();
    const bytes = deviceRegistration.encode({ operation: 1, name: "QD" });
    node.deliver(1, { fn: RING_FN.deviceRegistration, bytes });
    expect(node.client().info()).toMatchObject({ deviceName: "", flags: 0 });
    expect(node.log.at(-1)).toBe(
      "warning Ignoring the registration of a quorum device, because no client is waiting for it",
    );
  });

  it("votes of an unknown node are logged and ignored, and sums beyond 32 bits wrap as in C", () => {
    const node = startNode();
    node.deliver(2, info(2, 0xffff_ffff));
    const votes = (nodeId: number, value: number): RingMessage => ({
      fn: RING_FN.reconfigure,
      bytes: reconfigure.encode({ nodeId, value, parameter: RECONFIGURE.nodeVotes }),
    });
    node.deliver(2, votes(77, 5));
    expect(node.log.at(-1)).toBe("warning Ignoring message from node 2: votes for unknown node 77");
    node.deliver(2, votes(1, 5));
    expect(node.client().info()).toMatchObject({ votes: 5, totalVotes: 4 });
  });

  it("no message makes a quorate node wait for all", async () => {
    const node = new VoteNode(1, (map) => {
      for (let position = 0; position < 3; position++)
        map.setNumber(`nodelist.node.${position}.nodeid`, "u32", position + 1);
      map.setNumber("nodelist.local_node_pos", "u32", 0);
      map.setNumber("quorum.wait_for_all", "u8", 1);
    });
    const seen = new Set<string>();
    const votes = fc.integer({ min: 0, max: 3 });
    const nodeId = fc.integer({ min: 1, max: 3 });
    const expectedVotes = fc.integer({ min: 1, max: 9 });
    const reported = fc
      .record({ nodeId, votes, expectedVotes, flags: fc.integer({ min: 0, max: 255 }) })
      .map((fields) => ({ sender: fields.nodeId, fn: RING_FN.nodeInfo, bytes: nodeInfo.encode(fields) }));
    const changed = fc
      .record({ nodeId, value: expectedVotes, parameter: fc.integer({ min: 1, max: 3 }) })
      .map((fields) => ({ sender: 2, fn: RING_FN.reconfigure, bytes: reconfigure.encode(fields) }));
    await fc.assert(
      fc.property(fc.oneof(reported, changed), ({ sender, ...message }) => {
        node.deliver(sender, message);
        node.sent.splice(0);
        const { quorate, waitForAllStatus } = node.engine.view!;
        seen.add(`${quorate ? "quorate" : "not quorate"}${waitForAllStatus ? ", waits" : ""}`);
      }),
      { numRuns: 3000 },
    );
    expect([...seen].sort()).toEqual(["not quorate", "not quorate, waits", "quorate"]);
  });

  it("arbitrary bytes never throw, and nothing grows without bound", { tags: "slow" }, async () => {
    const node = startNode();
    await fc.assert(
      fc.property(
        fc.integer({ min: 0, max: 4 }),
        fc.integer({ min: 0, max: 2000 }),
        fc.constantFrom(32, 280, 528),
        fc.uint8Array({ maxLength: 600 }),
        (fn, sender, length, tail) => {
          const bytes = new Uint8Array(length);
          bytes.set(tail.subarray(0, bytes.length - 16), 16);
          node.deliver(sender, { fn, bytes });
          const own = new Uint8Array(bytes);
          new DataView(own.buffer).setUint32(16, sender, true);
          node.deliver(sender, { fn: 0, bytes: own });
          node.sent.splice(0);
        },
      ),
      { numRuns: 3000 },
    );
    expect(node.engine.view!.knownNodes).toBeLessThanOrEqual(385);
    node.client().info();
  });
});

describe("hostile requests of clients", () => {
  const header = (id: number, size: number): Uint8Array => {
    const bytes = new Uint8Array(size);
    new DataView(bytes.buffer).setInt32(0, id, true);
    new DataView(bytes.buffer).setInt32(8, size, true);
    return bytes;
  };
  const INVALID_PARAM = 7;

  it.each([0, 1, 2, 3, 5, 6, 7, 8, 9, 10, 11])("request %i without its fields is invalid", (id) => {
    const client = startNode().client();
    expect(client.request(header(id, 16))).toBe(INVALID_PARAM);
  });

  it.each([
    ["qdevice_register", 5, 272, 16],
    ["qdevice_unregister", 6, 272, 16],
    ["qdevice_update", 7, 528, 271],
    ["qdevice_poll", 8, 296, 16],
    ["qdevice_master_wins", 9, 280, 16],
  ])("%s with an unterminated name is invalid", (_, id, size, at) => {
    const node = startNode();
    const request = header(id, size);
    request.fill(0x41, at, at + 255);
    expect(node.client().request(request)).toBe(INVALID_PARAM);
    expect(node.sent).toEqual([]);
  });

  it("getinfo of an unknown node returns only the error", () => {
    const request = protocol.getInfoRequest.encode({ nodeId: 77 });
    request.set(header(0, 24).subarray(0, 16));
    const response = startNode().client().ask(request);
    expect(response).toBeInstanceOf(Uint8Array);
    const bytes = response as Uint8Array;
    expect([bytes.length, bytes[16]]).toEqual([320, 12]);
    expect(bytes.subarray(24).every((byte) => byte === 0)).toBe(true);
  });

  it("arbitrary bytes are answered or deferred, and never throw", { tags: "slow" }, async () => {
    const node = startNode();
    const client = node.client();
    await fc.assert(
      fc.property(
        fc.integer({ min: 0, max: 11 }),
        fc.uint8Array({ minLength: 16, maxLength: 540 }),
        (id, bytes) => {
          new DataView(bytes.buffer, bytes.byteOffset).setInt32(0, id, true);
          client.ask(bytes);
          for (const message of node.sent.splice(0)) node.deliver(1, message);
          client.takeEvents();
        },
      ),
      { numRuns: 3000 },
    );
    expect(client.info().nodeId).toBe(1);
  });
});
