import { ByteSpan } from "@corosync/codec";
import { describe, expect, it } from "vitest";
import { seededRandom, VirtualNetwork, type VirtualNode } from "../src/testing/virtual-network.ts";
import { OrfToken, RTR_ENTRIES_MAX, RTR_ENTRY_BYTES, writeInitialOrfToken } from "../src/wire/orf-token.ts";
import { RING_ID_BYTES, writeRingId } from "../src/wire/ring-id-field.ts";
import { stopAt } from "./node-states.ts";

const RUNS = 100;
const FOREIGN_ADDRESS = "10.0.0.9";
const FIELDS = [
  OrfToken.seqAt,
  OrfToken.aruAt,
  OrfToken.aruAddrAt,
  OrfToken.backlogAt,
  OrfToken.fccAt,
  OrfToken.retransFlgAt,
];

/** Returns a token of the node's ring with random values in randomly chosen fields and requests. */
function drawToken(node: VirtualNode, random: () => number, tokenSeq: number): ByteSpan {
  const below = (limit: number): number => Math.floor(random() * limit);
  const any = (): number => below(random() < 0.6 ? 100 : 2 ** 32);
  const requests = random() < 0.3 ? below(RTR_ENTRIES_MAX + 1) : 0;
  const token = new Uint8Array(OrfToken.rtrListAt + requests * RTR_ENTRY_BYTES);
  const view = new DataView(token.buffer);
  writeInitialOrfToken(view, 0, 1, node.totem.ringId, false);
  view.setUint32(OrfToken.aruAt, 0, true);
  view.setUint32(OrfToken.tokenSeqAt, tokenSeq, true);
  for (const at of FIELDS) if (random() < 0.3) view.setUint32(at, any(), true);
  view.setInt32(OrfToken.rtrEntriesAt, requests, true);
  for (let i = 0; i < requests; i++) {
    const at = OrfToken.rtrListAt + i * RTR_ENTRY_BYTES;
    writeRingId(view, at, random() < 0.5 ? node.totem.ringId : { representative: any(), sequence: any() });
    view.setUint32(at + RING_ID_BYTES, any(), true);
  }
  return new ByteSpan(token);
}

/**
 * Checks that all nodes deliver each other's messages again, in one order, and free them. Messages sent while a node
 * trusts the forged token may be lost, so each node keeps sending until it is heard.
 */
function expectSound(network: VirtualNetwork, members: readonly number[]): void {
  const nodes = [...network.nodes.values()];
  const isHeard = (id: number): boolean => nodes.every(({ messages }) => messages.includes(`from ${id}`));
  for (let round = 0; !members.every(isHeard); round++) {
    expect(round, "rounds of messages").toBeLessThan(20);
    for (const node of nodes) node.send(`from ${node.nodeId}`);
    network.run(1000);
  }
  network.runUntil(() => network.isRing(members), 20_000, "a ring of all");
  for (const node of nodes) node.send(`last of ${node.nodeId}`);
  const last = ({ messages }: VirtualNode): string[] => messages.filter((text) => text.startsWith("last"));
  network.runUntil(
    () => nodes.every((node) => last(node).length === nodes.length),
    20_000,
    "the last messages",
  );
  for (const node of nodes) expect(last(node)).toEqual(last(nodes[0]!));
  const isFreed = ({ totem }: VirtualNode): boolean => totem.observe().freedTo === totem.observe().aru;
  network.runUntil(() => nodes.every(isFreed), 20_000, "room for what was sent");
}

describe("a forged token", () => {
  it.each([{ members: [1] }, { members: [1, 2] }, { members: [1, 2, 3] }])(
    "does not stall a ring of $members for long",
    ({ members }) => {
      const random = seededRandom(members.length);
      let refused = 0;
      for (let run = 0; run < RUNS; run++) {
        const network = new VirtualNetwork(run);
        for (const id of members) network.add(id, members);
        for (const node of network.nodes.values()) node.start();
        network.runUntil(() => network.isRing(members), 20_000);
        const nodeId = members[Math.floor(random() * members.length)]!;
        const node = network.nodes.get(nodeId)!;
        node.totem.receive(drawToken(node, random, 1_000_000), FOREIGN_ADDRESS);
        expectSound(network, members);
        refused += node.totem.counters.malformed_rx;
      }
      expect(refused).toBeGreaterThan(0);
      expect(refused).toBeLessThan(RUNS / 2);
    },
  );

  it("does not keep a node in RECOVERY", () => {
    const random = seededRandom(4);
    for (let run = 0; run < RUNS; run++) {
      const { network, node } = stopAt("recovery");
      // The token_seq must be below 0x10000, or it would compare as older than the initial value.
      node.totem.receive(drawToken(node, random, 1000), FOREIGN_ADDRESS);
      expectSound(network, [1, 2]);
    }
  });
});
