import { describe, expect, it } from "vitest";
import * as protocol from "../src/protocol/index.ts";
import { CfgNode } from "./cfg-node.ts";

const { CRYPTO_PHASE, RING_FN } = protocol;
const SUITE = 0xabcd_1234;

/** Node 1 of a ring, which has loaded a new key. */
function loaded(...members: number[]): CfgNode {
  const node = new CfgNode();
  node.members(...members);
  node.reloadOutcome = { error: null, pendingSuite: SUITE };
  reload(node);
  return node;
}

function reload(node: CfgNode): void {
  const source = { nodeId: 1, connection: 0n };
  node.receive(1, RING_FN.reloadConfig, protocol.reloadConfigMessage.encode({ source }));
  node.done.length = 0;
}

function phase(node: CfgNode, nodeId: number, number: number, suite = SUITE): void {
  const message = protocol.cryptoStep(number, suite);
  node.receive(nodeId, RING_FN.cryptoReconfig, message);
}

function phaseOfC(node: CfgNode, nodeId: number, number: number): void {
  const message = protocol.cryptoReconfigMessage.encode({ phase: number, suite: 0x55d7, suiteCheck: 0 });
  node.receive(nodeId, RING_FN.cryptoReconfig, message);
}

const warnings = (node: CfgNode) => node.log.filter((line) => line.startsWith("warning"));

/** Phases that this node has multicast and not got back yet. */
const sent = (node: CfgNode) =>
  node.sent.map(({ bytes }) => protocol.cryptoReconfigMessage.decode(bytes).phase);

describe("a change of key", () => {
  it("is activated when all members have loaded it, and cleaned up when all use it", () => {
    const node = loaded(1, 2, 3);
    expect(sent(node)).toEqual([CRYPTO_PHASE.activate]);
    node.flush();
    phase(node, 2, CRYPTO_PHASE.activate);
    expect(node.done).toEqual([]);
    phase(node, 3, CRYPTO_PHASE.activate);
    expect(node.done).toEqual(["activate"]);
    expect(sent(node)).toEqual([CRYPTO_PHASE.cleanup]);
    phase(node, 3, CRYPTO_PHASE.cleanup);
    node.flush();
    expect(node.done).toEqual(["activate"]);
    phase(node, 2, CRYPTO_PHASE.cleanup);
    expect(node.done).toEqual(["activate", "cleanup"]);
    expect(node.timers).toEqual([]);
  });

  it("is activated at the latest when a C node, which sends no fingerprint, drops the old key", () => {
    const node = loaded(1, 2, 3);
    node.flush();
    phaseOfC(node, 2, CRYPTO_PHASE.activate);
    expect(node.done).toEqual([]);
    phaseOfC(node, 2, CRYPTO_PHASE.cleanup);
    expect(node.done).toEqual(["activate"]);
    node.flush();
    phase(node, 3, CRYPTO_PHASE.cleanup);
    expect(node.done).toEqual(["activate", "cleanup"]);
  });

  it("names nobody while a C node has stopped the ring, and then the member that lacked the key", () => {
    const node = loaded(1, 2, 3, 4);
    phaseOfC(node, 2, CRYPTO_PHASE.activate);
    phaseOfC(node, 2, CRYPTO_PHASE.cleanup);
    // Node 3 cannot open the token, so the announcements of nodes 1 and 4 are not delivered.
    node.expireTimers();
    expect(warnings(node)).toEqual([]);
    node.members(1, 2, 4);
    node.flush();
    phase(node, 4, CRYPTO_PHASE.cleanup);
    expect(warnings(node)).toEqual([
      "warning The new key is in use, but node 3 left the ring without having loaded that key. Node 2 runs C Corosync, which switches keys without waiting for the other nodes. Install the new key on node 3 and reload there.",
    ]);
    expect(node.done).toEqual(["activate", "cleanup"]);
  });

  it("stays with the members that lack the key when a C node leaves with it, and names both", () => {
    const node = loaded(1, 2, 3);
    node.members(1, 2);
    node.flush();
    node.expireTimers();
    node.flush();
    expect(node.done).toEqual([]);
    expect(warnings(node)).toEqual([
      expect.stringMatching(
        /^warning During the change of key, node 3 left the ring\. If that node runs C Corosync, /,
      ),
      "warning The new encryption key is not in use yet, because it has not been loaded by node 2",
    ]);
  });

  it("is made by a node that is alone", () => {
    const node = loaded(1);
    node.flush();
    node.flush();
    expect(node.done).toEqual(["activate", "cleanup"]);
  });

  it("does not wait for nodes that left, and repeats its phase for new ones", () => {
    const node = loaded(1, 2, 3);
    node.flush();
    phase(node, 2, CRYPTO_PHASE.activate);
    node.members(1, 2);
    expect(node.done).toEqual(["activate"]);
    node.sent.length = 0;
    node.members(1, 2, 4);
    expect(sent(node)).toEqual([CRYPTO_PHASE.cleanup]);
  });

  it("is not activated as long as a member has not loaded it, and that is logged by name", () => {
    const node = loaded(1, 2, 3);
    node.flush();
    phase(node, 2, CRYPTO_PHASE.activate);
    node.expireTimers();
    node.flush();
    expect(node.done).toEqual([]);
    expect(node.log).toContain(
      "warning The new encryption key is not in use yet, because it has not been loaded by node 3",
    );
  });

  it("is not activated by members that loaded another key", () => {
    const node = loaded(1, 2);
    node.flush();
    phase(node, 2, CRYPTO_PHASE.activate, SUITE + 1);
    expect(node.done).toEqual([]);
  });

  it("keeps the old key for a member that still uses it, and logs that", () => {
    const node = loaded(1, 2);
    node.flush();
    phase(node, 2, CRYPTO_PHASE.activate);
    node.flush();
    node.expireTimers();
    node.flush();
    expect(node.done).toEqual(["activate"]);
    expect(node.log).toContain(
      "warning The old encryption key is still accepted, because node 2 may still be using it",
    );
  });

  it("cleans up without those who joined with the new key from the start", () => {
    const node = loaded(1, 2);
    node.flush();
    phase(node, 2, CRYPTO_PHASE.activate);
    node.members(1, 2, 3);
    node.flush();
    phase(node, 2, CRYPTO_PHASE.cleanup);
    expect(node.done).toEqual(["activate", "cleanup"]);
  });

  it("ignores an unknown phase", () => {
    const node = loaded(1, 2);
    node.flush();
    for (const unknown of [0, 3]) phase(node, 2, unknown);
    expect(node.done).toEqual([]);
    expect(node.log).toContain("warning Node 2 sent a crypto_reconfig message with the unknown phase 3");
  });

  it("ends when a reload reverts it", () => {
    const node = loaded(1, 2);
    node.flush();
    node.reloadOutcome = { error: null, pendingSuite: null };
    reload(node);
    phase(node, 2, CRYPTO_PHASE.activate);
    expect(node.done).toEqual([]);
    expect(node.timers).toEqual([]);
  });

  it("continues after a second reload of the same key, which the last member needed", () => {
    const node = loaded(1, 2);
    node.flush();
    reload(node);
    expect(sent(node)).toEqual([CRYPTO_PHASE.activate]);
    phase(node, 2, CRYPTO_PHASE.activate);
    expect(node.done).toEqual(["activate"]);
  });

  it("resends only its latest phase when the send queue was full", () => {
    const node = new CfgNode();
    node.members(1, 2);
    node.room = 0;
    node.reloadOutcome = { error: null, pendingSuite: SUITE };
    reload(node);
    phase(node, 1, CRYPTO_PHASE.activate);
    phase(node, 2, CRYPTO_PHASE.activate);
    node.room = 10;
    node.token();
    node.token();
    expect(sent(node)).toEqual([CRYPTO_PHASE.cleanup]);
  });

  it("is ignored by a node that has none in progress", () => {
    const node = new CfgNode();
    node.members(1, 2);
    phase(node, 2, CRYPTO_PHASE.activate);
    phase(node, 2, CRYPTO_PHASE.cleanup);
    expect(node.done).toEqual([]);
    expect(node.sent).toEqual([]);
  });
});

describe("the client of a reload that brings a new key", () => {
  function requested() {
    const node = new CfgNode();
    node.members(1, 2, 3);
    node.reloadOutcome = { error: null, pendingSuite: SUITE };
    const request = () => {
      const client = node.client();
      client.bare(protocol.REQUEST_ID.reloadConfig);
      while (node.sent.length > 0) node.flush();
      return client;
    };
    return { node, request, client: request() };
  }

  it("is answered when the key is in use", () => {
    const { node, client } = requested();
    phase(node, 2, CRYPTO_PHASE.activate);
    expect(client.responses).toHaveLength(0);
    phase(node, 3, CRYPTO_PHASE.activate);
    expect(client.responses).toHaveLength(1);
    expect(node.blockedBy).toEqual([]);
  });

  it("is answered when the members that lack the key have been named, also after a second attempt", () => {
    const { node, client, request } = requested();
    node.expireTimers();
    node.flush();
    expect(node.blockedBy).toEqual([2, 3]);
    expect(client.responses).toHaveLength(1);
    const second = request();
    phase(node, 2, CRYPTO_PHASE.activate);
    expect(second.responses).toHaveLength(0);
    node.expireTimers();
    node.flush();
    expect(node.blockedBy).toEqual([3]);
    expect(second.responses).toHaveLength(1);
  });

  it("is answered when another reload withdraws the key", () => {
    const { node, client } = requested();
    node.reloadOutcome = { error: null, pendingSuite: null };
    reload(node);
    expect(client.responses).toHaveLength(1);
  });
});
