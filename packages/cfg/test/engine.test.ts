import { encodeRequest } from "@corosync/engine";
import { describe, expect, it } from "vitest";
import * as protocol from "../src/protocol/index.ts";
import { CfgNode } from "./cfg-node.ts";

const { REQUEST_ID, RING_FN } = protocol;
const OK = 1;
const INVALID_PARAM = 7;

describe("status requests (spec services-quorum-cmap-cfg 6.1)", () => {
  it("return this node's links and id", () => {
    const client = new CfgNode().client();
    expect(client.bare(REQUEST_ID.ringStatus)).toBe(OK);
    expect(protocol.decodeRingStatus(client.lastResponse())).toEqual([{ name: "0 192.0.2.1", status: "OK" }]);
    expect(client.bare(REQUEST_ID.localGet)).toBe(OK);
    expect(protocol.localGetResponse.decode(client.lastResponse())).toEqual({ nodeId: 1 });
  });

  it("answer links that do not fit with CS_ERR_NAME_TOO_LONG, and nothing of them", () => {
    const long = new CfgNode({ ringStatus: () => [{ name: "0", status: "3".repeat(512) }] }).client();
    expect(long.bare(REQUEST_ID.ringStatus)).toBe(13);
    expect(protocol.decodeRingStatus(long.lastResponse())).toEqual([]);
    const most = { name: "0".repeat(127), status: "3".repeat(511) };
    const client = new CfgNode({ ringStatus: () => [most] }).client();
    expect(client.bare(REQUEST_ID.ringStatus)).toBe(OK);
    expect(protocol.decodeRingStatus(client.lastResponse())).toEqual([most]);
  });

  it("return the status of a node, in version 1 only", () => {
    const link = {
      enabled: true,
      connected: true,
      dynamicallyConnected: false,
      mtuBytes: 1410,
      source: "192.0.2.7",
      destination: "",
    };
    const status = (nodeId: number) => ({
      nodeId,
      reachable: true,
      remote: false,
      external: false,
      onwire: { minimum: 0, maximum: 0, current: 0 },
      links: [link],
    });
    const client = new CfgNode({ nodeStatus: status }).client();
    const ask = (version: number) =>
      client.request(
        encodeRequest(REQUEST_ID.nodeStatus, protocol.nodeStatusRequest, { nodeId: 7, version }),
      );
    expect(ask(1)).toBe(OK);
    const { links, ...node } = protocol.decodeNodeStatus(client.lastResponse());
    expect({ ...node, links: links.slice(0, 1) }).toEqual(status(7));
    expect(ask(2)).toBe(19);
    expect(client.lastResponse()).toHaveLength(32);
  });

  it("answer with the environment's error for a node that it does not know", () => {
    const client = new CfgNode().client();
    const fields = { nodeId: 7, version: 1 };
    expect(client.request(encodeRequest(REQUEST_ID.nodeStatus, protocol.nodeStatusRequest, fields))).toBe(21);
    expect(client.lastResponse()).toHaveLength(32);
    expect(client.lastResponse().subarray(24)).toEqual(new Uint8Array(8));
  });

  it("return the addresses of a node, or of this one for node 0", () => {
    const addresses = [Uint8Array.of(192, 0, 2, 1), Uint8Array.of(198, 51, 100, 1)];
    const asked: number[] = [];
    const client = new CfgNode({
      nodeAddresses: (nodeId) => {
        asked.push(nodeId);
        return nodeId === 1 ? { family: "ipv4", addresses } : null;
      },
    }).client();
    const ask = (nodeId: number) =>
      client.request(encodeRequest(REQUEST_ID.nodeAddresses, protocol.nodeAddressesRequest, { nodeId }));
    expect(ask(0)).toBe(OK);
    expect(protocol.decodeNodeAddresses(client.lastResponse())).toEqual({ family: "ipv4", addresses });
    expect(client.lastResponse()).toHaveLength(32 + 2 * 16);
    expect(ask(9)).toBe(12);
    expect(client.lastResponse().subarray(24)).toEqual(new Uint8Array(8));
    expect(asked).toEqual([1, 9]);
  });

  it("reopen log files, and enable no ring", () => {
    const node = new CfgNode();
    const client = node.client();
    expect(client.bare(REQUEST_ID.reopenLogFiles)).toBe(OK);
    expect(node.done).toEqual(["reopen"]);
    expect(client.bare(REQUEST_ID.ringReenable)).toBe(19);
  });

  it("wait during a synchronization only if they multicast", () => {
    const { requests } = new CfgNode().engine;
    const waiting = requests.flatMap(({ flowControl }, id) => (flowControl ? [id] : []));
    expect(waiting).toEqual([2, 3, 7]);
  });
});

describe("a kill", () => {
  it("goes to members only", () => {
    const node = new CfgNode();
    node.map.setString("runtime.members.2.status", "joined");
    node.map.setString("runtime.members.3.status", "left");
    const client = node.client();
    expect(client.kill(9, "because")).toBe(12);
    expect(client.kill(3, "because")).toBe(12);
    expect(node.sent).toEqual([]);
    expect(client.kill(2, "because")).toBe(OK);
    expect(node.sent.map(({ fn }) => fn)).toEqual([RING_FN.killNode]);
    const { nodeId, reason } = protocol.killNodeMessage.decode(node.sent[0]!.bytes);
    expect([nodeId, new TextDecoder().decode(reason)]).toEqual([2, "because"]);
    node.room = 0;
    expect(client.kill(2, "because")).toBe("later");
  });

  it("stops only its target, and logs the reason on one line", () => {
    const node = new CfgNode({}, 2);
    const message = (nodeId: number) =>
      protocol.killNodeMessage.encode({ nodeId, reason: new TextEncoder().encode("a\nb") });
    node.receive(1, RING_FN.killNode, message(3));
    expect(node.done).toEqual([]);
    node.receive(1, RING_FN.killNode, message(2));
    expect(node.done).toEqual(["die for 1"]);
    expect(node.log).toEqual(["notice Killed by node 1 : a\\nb"]);
  });
});

describe("a reload", () => {
  const delivered = (node: CfgNode, nodeId: number) => {
    const source = { nodeId, connection: 77n };
    node.receive(nodeId, RING_FN.reloadConfig, protocol.reloadConfigMessage.encode({ source }));
  };

  it("is answered when it finishes, with this node's result", () => {
    const node = new CfgNode();
    node.reloadOutcome = { error: "CS_ERR_INVALID_PARAM", pendingSuite: null };
    const [a, b] = [node.client(), node.client()];
    expect(a.bare(REQUEST_ID.reloadConfig)).toBeNull();
    node.flush();
    expect(a.error()).toBe(INVALID_PARAM);
    expect(b.responses).toEqual([]);
    expect(node.done).toEqual(["reload"]);
    expect(node.log).toEqual(["notice Config reload requested by node 1"]);
  });

  it("requested on another node runs here too, without a response", () => {
    const node = new CfgNode();
    const client = node.client();
    client.bare(REQUEST_ID.reloadConfig);
    // A cookie of another node that happens to be that of our client.
    const source = { nodeId: 3, connection: BigInt(client.id) };
    node.receive(3, RING_FN.reloadConfig, protocol.reloadConfigMessage.encode({ source }));
    expect(node.done).toEqual(["reload"]);
    expect(client.responses).toEqual([]);
    node.flush();
    expect(client.error()).toBe(OK);
  });

  it("waits for the previous one, and requests made meanwhile are combined", () => {
    const node = new CfgNode();
    node.reloadOutcome = null;
    const client = node.client();
    client.bare(REQUEST_ID.reloadConfig);
    delivered(node, 2);
    node.flush();
    delivered(node, 3);
    expect(node.reloads).toHaveLength(1);
    node.reloads[0]!({ error: null, pendingSuite: null });
    expect(client.responses).toEqual([]);
    expect(node.reloads).toHaveLength(2);
    node.reloads[1]!({ error: "CS_ERR_INVALID_PARAM", pendingSuite: null });
    expect(client.error()).toBe(INVALID_PARAM);
    expect(node.reloads).toHaveLength(2);
  });

  it("of a client that has gone is done without an answer", () => {
    const node = new CfgNode();
    const client = node.client();
    client.bare(REQUEST_ID.reloadConfig);
    client.close();
    node.flush();
    expect(node.done).toEqual(["reload"]);
    expect(client.responses).toEqual([]);
  });

  it("is answered before anything that its client asks after it", () => {
    const node = new CfgNode();
    node.reloadOutcome = null;
    const [client, other] = [node.client(), node.client()];
    const { reloadConfig, localGet } = REQUEST_ID;
    expect(client.bare(reloadConfig)).toBeNull();
    expect([client.bare(reloadConfig), client.bare(localGet), other.bare(localGet)]).toEqual([
      "later",
      "later",
      OK,
    ]);
    node.flush();
    expect(client.bare(localGet)).toBe("later");
    node.reloads[0]!({ error: null, pendingSuite: null });
    expect(client.error()).toBe(OK);
    expect(client.bare(reloadConfig)).toBeNull();
  });

  it("waits for space in the send queue", () => {
    const node = new CfgNode();
    node.room = 0;
    expect(node.client().bare(REQUEST_ID.reloadConfig)).toBe("later");
  });
});

describe("bad input", () => {
  const withFields = [
    REQUEST_ID.killNode,
    REQUEST_ID.tryShutdown,
    REQUEST_ID.replyToShutdown,
    REQUEST_ID.nodeAddresses,
    REQUEST_ID.nodeStatus,
    REQUEST_ID.trackStart,
  ];

  it.each(withFields)("a request %i that is a bare header is refused with CS_ERR_INVALID_PARAM", (id) => {
    const node = new CfgNode();
    expect(node.client().bare(id)).toBe(INVALID_PARAM);
    expect(node.sent).toEqual([]);
  });

  it("a shutdown of an unknown kind is refused, and nobody is asked", () => {
    const node = new CfgNode();
    const tracker = node.client();
    tracker.request(encodeRequest(REQUEST_ID.trackStart, protocol.trackStartRequest, { flags: 0 }));
    for (const flags of [3, 0xffff_ffff]) {
      const request = encodeRequest(REQUEST_ID.tryShutdown, protocol.tryShutdownRequest, { flags });
      expect(node.client().request(request)).toBe(INVALID_PARAM);
    }
    expect(tracker.events).toEqual([]);
    expect(node.sent).toEqual([]);
  });

  it("an oversized reason is rejected, and one without a NUL ends with its field", () => {
    const node = new CfgNode({}, 2);
    node.map.setString("runtime.members.2.status", "joined");
    const bytes = encodeRequest(REQUEST_ID.killNode, protocol.killNodeRequest, {
      nodeId: 2,
      reason: new Uint8Array(0),
    });
    const length = new DataView(bytes.buffer);
    length.setUint16(24, 257, true);
    expect(node.client().request(bytes)).toBe(INVALID_PARAM);
    bytes.fill(0x78, 26, 26 + 256);
    length.setUint16(24, 10, true);
    expect(node.client().request(bytes)).toBe(OK);
    const { reason } = protocol.killNodeMessage.decode(node.sent[0]!.bytes);
    expect(new TextDecoder().decode(reason)).toBe("x".repeat(10));
    length.setUint16(24, 256, true);
    expect(node.client().request(bytes)).toBe(INVALID_PARAM);
  });

  it.each([
    ["killnode", RING_FN.killNode, 288],
    ["reload_config", RING_FN.reloadConfig, 32],
    ["crypto_reconfig", RING_FN.cryptoReconfig, 24],
  ] as const)("a %s from the ring that is cut anywhere is dropped and reported", (name, fn, size) => {
    const node = new CfgNode();
    for (let length = 16; length < size; length++) node.receive(4, fn, new Uint8Array(length));
    expect(node.done).toEqual([]);
    expect(new Set(node.log.map((line) => line.replace(/ of \d+ bytes/, "")))).toEqual(
      new Set([`warning Node 4 sent a malformed ${name} message`]),
    );
    expect(node.log).toHaveLength(size - 16);
  });

  it("a killnode with an oversized reason is dropped", () => {
    const node = new CfgNode();
    const message = protocol.killNodeMessage.encode({ nodeId: 1, reason: new Uint8Array(3) });
    new DataView(message.buffer).setUint16(24, 0xffff, true);
    node.receive(4, RING_FN.killNode, message);
    expect(node.done).toEqual([]);
    expect(node.log).toEqual(["warning Node 4 sent a malformed killnode message of 288 bytes"]);
  });

  it("a ringreenable is ignored", () => {
    const node = new CfgNode();
    node.receive(4, RING_FN.ringReenable, new Uint8Array(32));
    expect(node.log).toEqual([]);
  });

  it("responses with wrong list lengths are rejected by the client's decoders", () => {
    const status = new Uint8Array(10272);
    new DataView(status.buffer).setUint32(24, 17, true);
    expect(() => protocol.decodeRingStatus(status)).toThrow("17 exceeds 16");
    expect(() => protocol.decodeRingStatus(status.subarray(0, 10271))).toThrow();
    const addresses = new Uint8Array(48);
    new DataView(addresses.buffer).setUint32(24, 2, true);
    new DataView(addresses.buffer).setUint32(28, 2, true);
    expect(() => protocol.decodeNodeAddresses(addresses)).toThrow("2 in 48 bytes");
    new DataView(addresses.buffer).setUint32(24, 3, true);
    expect(() => protocol.decodeNodeAddresses(addresses)).toThrow("neither 2 nor 10");
    const node = new Uint8Array(4200).fill(0x41);
    expect(() => protocol.decodeNodeStatus(node)).toThrow("no NUL in 256 bytes");
  });
});
