import { ByteSpan } from "@corosync/codec";
import { describe, expect, it } from "vitest";
import { TotempgHeader } from "../src/group/totempg-packet.ts";
import type { RingId } from "../src/index.ts";
import { SORT_QUEUE_SLOTS } from "../src/ring/packet-store.ts";
import { seededRandom, VirtualNetwork, type VirtualNode } from "../src/testing/virtual-network.ts";
import { ENCAPSULATED_AT, HEADER_BYTES, PacketType, TYPE_AT } from "../src/wire/header.ts";
import { encodeJoin, PROCESSOR_COUNT_MAX } from "../src/wire/join.ts";
import { Encapsulated, Mcast, writeMcastHeader } from "../src/wire/mcast.ts";
import { OrfToken } from "../src/wire/orf-token.ts";
import { capturedPackets } from "./capture/captures.ts";
import { STATES, stopAt } from "./node-states.ts";
import {
  CommitTokenLayout,
  FIRST_UNKNOWN_TYPE,
  GroupHeaderLayout,
  HOLD_CANCEL_BYTES,
  JoinLayout,
  MERGE_DETECT_BYTES,
  PACKET_NAMES,
  SOLE_MESSAGE_AT,
} from "./wire-layout.ts";

const FOREIGN_ADDRESS = "10.0.0.9";
const MAGIC = [0x70, 0xc0];
const VERSION = 3;
const ALL_ONES = new Uint8Array(2000).fill(0xff);
/** The minimum length of each type of packet (spec totem 2.3 to 2.7). */
const FIXED_BYTES: Readonly<Record<number, number>> = {
  [PacketType.orfToken]: OrfToken.rtrListAt,
  [PacketType.mcast]: Mcast.payloadAt,
  [PacketType.mergeDetect]: MERGE_DETECT_BYTES,
  [PacketType.join]: JoinLayout.listsAt,
  [PacketType.commitToken]: CommitTokenLayout.membersAt,
  [PacketType.holdCancel]: HOLD_CANCEL_BYTES,
};

/** The packet type and offset of every count field. */
const COUNTS = [
  { kind: "token", field: "rtr_list_entries", type: PacketType.orfToken, at: OrfToken.rtrEntriesAt },
  { kind: "join", field: "proc_list_entries", type: PacketType.join, at: JoinLayout.processorCountAt },
  { kind: "join", field: "failed_list_entries", type: PacketType.join, at: JoinLayout.failedCountAt },
  {
    kind: "commit token",
    field: "addr_entries",
    type: PacketType.commitToken,
    at: CommitTokenLayout.memberCountAt,
  },
];

const random = seededRandom(3);

function below(limit: number, source = random): number {
  return Math.floor(source() * limit);
}

/** Returns a copy with up to three bytes overwritten, which may also be truncated. */
function mutated(packet: Uint8Array, source: () => number): ByteSpan {
  const mutant = packet.slice();
  for (let changes = below(4, source); changes > 0; changes--) {
    const at = below(mutant.length, source);
    mutant[at] = below(256, source);
  }
  const isTruncated = source() < 0.3;
  const length = isTruncated ? below(mutant.length, source) : mutant.length;
  return new ByteSpan(mutant, 0, length);
}

function header({ magic = MAGIC, version = VERSION, type = PacketType.orfToken as number }): Uint8Array {
  const bytes = new Uint8Array(HEADER_BYTES);
  bytes.set([...magic, version, type]);
  return bytes;
}

/** A message of node 2 with that many bytes of zeros. */
function mcast(seq: number, ringId: RingId, encapsulated: number, payloadBytes: number): ByteSpan {
  const packet = new Uint8Array(Mcast.payloadAt + payloadBytes);
  writeMcastHeader(new DataView(packet.buffer), 0, encapsulated, 2, seq, 0, ringId);
  return new ByteSpan(packet);
}

function expectAlive(network: VirtualNetwork, node: VirtualNode): void {
  node.send("still here");
  network.run(2000);
  expect(node.messages).toEqual(["still here"]);
}

describe("the receive path", () => {
  for (const [state, make] of Object.entries(STATES)) {
    it(`survives mutations of every kind of packet in ${state}`, () => {
      const random = seededRandom(7);
      const packets = capturedPackets()
        .filter((_, i) => i % 7 === 0)
        .map(({ bytes }) => bytes);
      let { network, node } = make();
      let refused = 0;
      for (let i = 0; i < 4000; i++) {
        const original = packets[below(packets.length, random)]!;
        node.totem.receive(mutated(original, random), FOREIGN_ADDRESS);
        if (i % 50 === 0) network.run(random() * 20);
        const isLastForNode = i % 400 === 399;
        if (!isLastForNode) continue;
        expect(node.refused.length).toBe(node.totem.counters.malformed_rx);
        refused += node.refused.length;
        ({ network, node } = make());
      }
      expect(refused).toBeGreaterThan(500);
    });
  }

  it("counts and reports a malformed packet, and continues", () => {
    const { network, node } = STATES.operational();
    const bad = [
      { bytes: ALL_ONES.slice(0, 1 + below(HEADER_BYTES - 1)), reason: /too short \(\d+ bytes\)/ },
      {
        bytes: ALL_ONES.slice(0, HEADER_BYTES + below(1000)),
        reason: /not in Totem's format \(likely sender: Corosync 2.2\)/,
      },
      // Once as it is after decryption, and once as it is sent without encryption.
      ...[[], [0xfe, 0xfe, 0, 0]].map((envelope) => ({
        bytes: Uint8Array.of(
          ...envelope,
          below(FIRST_UNKNOWN_TYPE),
          0,
          0x22,
          0xff,
          ...new Uint8Array(HEADER_BYTES),
        ),
        reason: /the sender runs Corosync 2,/,
      })),
      { bytes: header({ version: VERSION + 1 + below(100) }), reason: /unknown version \d+/ },
      { bytes: header({ type: FIRST_UNKNOWN_TYPE + below(100) }), reason: /unknown type \d+/ },
      {
        bytes: header({ magic: MAGIC.toReversed(), type: below(FIRST_UNKNOWN_TYPE) }),
        reason: /other byte order/,
      },
    ];
    for (const { bytes, reason } of bad) {
      node.totem.receive(new ByteSpan(bytes), FOREIGN_ADDRESS);
      expect(node.refused.at(-1)).toMatch(reason);
      expect(node.refused.at(-1)).toMatch(/^10\.0\.0\.9: /);
    }
    expect(node.totem.counters.malformed_rx).toBe(bad.length);
    expectAlive(network, node);
  });

  it("refuses each kind of packet at every length that its fields exceed", () => {
    const { network, node } = STATES.operational();
    const byType = new Map(capturedPackets().map(({ bytes }) => [bytes[TYPE_AT]!, bytes]));
    expect(byType.size).toBe(PACKET_NAMES.length);
    let refused = 0;
    for (const [type, bytes] of byType) {
      const fixed = FIXED_BYTES[type]!;
      for (let length = 0; length < fixed; length++) {
        node.totem.receive(new ByteSpan(bytes, 0, length), FOREIGN_ADDRESS);
        refused++;
        expect(node.totem.counters.malformed_rx, `type ${type}, ${length} bytes`).toBe(refused);
      }
    }
    expectAlive(network, node);
  });

  it.each(COUNTS)("refuses a $kind whose $field exceeds the packet or the limit", ({ type, at }) => {
    const bytes = FIXED_BYTES[type]!;
    const { network, node } = STATES.operational();
    for (let run = 1; run <= 200; run++) {
      const packet = new Uint8Array(bytes + below(400));
      packet.set(header({ type }));
      const view = new DataView(packet.buffer);
      const least = packet.length - bytes + 1;
      const countBits = 10 + below(23);
      const excessiveCount = least + below(2 ** countBits - least);
      view.setUint32(at, excessiveCount, true);
      node.totem.receive(new ByteSpan(packet), FOREIGN_ADDRESS);
      expect(node.refused.at(-1)).toMatch(/_entries: | entries do not fit /);
      expect(node.totem.counters.malformed_rx).toBe(run);
    }
    expectAlive(network, node);
  });

  it("ignores a mcast outside the window", () => {
    const { network, node } = STATES.operational();
    const { ringId } = node.totem;
    for (let run = 0; run < 100; run++) {
      const seq = SORT_QUEUE_SLOTS + below(2 ** 31 - SORT_QUEUE_SLOTS);
      node.totem.receive(mcast(seq, ringId, Encapsulated.normal, below(100)), FOREIGN_ADDRESS);
    }
    expect(node.totem.counters.mcast_rx).toBe(100);
    expectAlive(network, node);
    expect(node.totem.ringId).toEqual(ringId);
    expect(node.totem.observe().aru).toBe(1);
  });

  it("ignores joins that carry this node's own id", () => {
    for (let run = 0; run < 50; run++) {
      const { network, node } = STATES.operational();
      const ids = (): number[] => Array.from({ length: below(4) }, () => 1 + below(9));
      const join = {
        systemFrom: 1,
        leave: below(2) === 1,
        processors: ids(),
        failed: ids(),
        ringSequence: below(99),
        unlisted: null,
        unheard: [],
      };
      node.totem.receive(new ByteSpan(encodeJoin(join)), FOREIGN_ADDRESS);
      network.runUntil(() => network.isRing([1]), 20_000, "a ring of one again");
    }
  });

  it("delivers what a ring sends whatever else was numbered in RECOVERY", { tags: "slow" }, () => {
    for (let run = 0; run < 50; run++) {
      const { network, node } = stopAt("recovery");
      const kind = below(2) === 0 ? Encapsulated.recovery : Encapsulated.normal;
      node.totem.receive(mcast(1 + below(20), node.totem.ringId, kind, Mcast.payloadAt), FOREIGN_ADDRESS);
      network.runUntil(() => network.isRing([1, 2]), 20_000, "a ring of two");
      const texts = Array.from({ length: 5 }, (_, i) => `${run}.${i}`);
      for (const text of texts) {
        node.send(text);
        network.run(1000);
      }
      for (const { messages } of network.nodes.values()) expect(messages).toEqual(texts);
    }
  });

  /**
   * Sets up a ring of two nodes in which the first has missed a message. The second resends it in RECOVERY, with the
   * encapsulated packet altered by `change`.
   */
  function recoverWith(change: (inner: Uint8Array) => Uint8Array) {
    const network = new VirtualNetwork();
    const node = network.add(1, [1, 2]);
    const peer = network.add(2, [1, 2]);
    for (const each of [node, peer]) each.start();
    network.runUntil(() => network.isRing([1, 2]));
    let lost: readonly number[] = [PacketType.mcast];
    network.filter = ({ from, to, bytes }) => {
      if (lost.includes(bytes[TYPE_AT]!)) return false;
      const isRecovered =
        bytes[TYPE_AT] === PacketType.mcast && bytes[ENCAPSULATED_AT] === Encapsulated.recovery;
      if (from !== 2 || to !== 1 || !isRecovered) return true;
      const outerHeader = bytes.slice(0, Mcast.payloadAt);
      const inner = bytes.slice(Mcast.payloadAt);
      const changed = Buffer.concat([outerHeader, change(inner)]);
      network.schedule(network.nowMs + 0.1, () => node.totem.receive(new ByteSpan(changed), "10.0.0.2"));
      return false;
    };
    peer.send("missed");
    network.runUntil(() => peer.totem.counters.mcast_tx === 1);
    lost = [PacketType.mcast, PacketType.orfToken];
    network.runUntil(() => node.totem.state === "gather");
    lost = [];
    network.runUntil(() => network.isRing([1, 2]), 60_000, "a ring of two");
    node.send("from the node");
    peer.send("from its peer");
    network.run(2000);
    expect([...node.messages].sort()).toEqual(["from its peer", "from the node"]);
    expect(peer.messages[0]).toBe("missed");
    expect(peer.messages.slice(1)).toEqual(node.messages);
    expect(node.totem.counters.malformed_rx).toBe(1);
    return node;
  }

  it("refuses a recovered message that is shorter than its header", () => {
    for (let run = 0; run < 10; run++) {
      const length = below(Mcast.payloadAt);
      const node = recoverWith((inner) => inner.subarray(0, length));
      expect(node.refused).toEqual([
        `10.0.0.2: mcast.encapsulated: inner packet of ${length} bytes is too short; expected at least 45`,
      ]);
    }
  });

  it("rejects a recovered message whose lengths exceed its size", () => {
    const node = recoverWith((inner) => {
      new DataView(inner.buffer).setUint16(
        Mcast.payloadAt + TotempgHeader.lengthsAt,
        inner.length + below(60_000),
        true,
      );
      return inner;
    });
    // The fault is found at delivery, possibly long after the packet arrived, so the report names its original sender.
    expect(node.refused).toEqual([
      expect.stringMatching(
        /^node 2: totempg\.msg_len: lengths add up to \d+, but the packet has \d+ bytes$/,
      ),
    ]);
  });

  it("counts a message whose group list overruns it", () => {
    const { network, node } = STATES.operational();
    const bytes = 6 + below(40);
    const packet = mcast(1, node.totem.ringId, Encapsulated.normal, SOLE_MESSAGE_AT + bytes);
    const { view } = packet;
    view.setUint16(Mcast.payloadAt + TotempgHeader.countAt, 1, true);
    view.setUint16(Mcast.payloadAt + TotempgHeader.lengthsAt, bytes, true);
    const messageAt = Mcast.payloadAt + SOLE_MESSAGE_AT;
    view.setUint16(messageAt + GroupHeaderLayout.countAt, 1, true);
    view.setUint16(messageAt + GroupHeaderLayout.lengthsAt, bytes + below(1000), true);
    node.totem.receive(packet, FOREIGN_ADDRESS);
    expect(node.refused).toEqual([
      `node 2: totempg: group list does not fit in the message of ${bytes} bytes`,
    ]);
    expect(node.totem.counters.malformed_rx).toBe(1);
    network.runUntil(() => network.isRing([1]), 20_000);
  });

  it("forgets a flood of spoofed nodes after it ends", () => {
    const { network, node } = STATES.operational();
    for (let i = 0; i < 2000; i++) {
      const mcast = new Uint8Array(80);
      writeMcastHeader(new DataView(mcast.buffer), 0, Encapsulated.normal, 1000 + i, 1, 0, {
        representative: 9,
        sequence: 99,
      });
      node.totem.receive(new ByteSpan(mcast), FOREIGN_ADDRESS);
    }
    expect(node.totem.processors.length).toBeLessThanOrEqual(PROCESSOR_COUNT_MAX);
    network.runUntil(() => network.isRing([1]), 20_000, "a ring of one again");
  });
});
