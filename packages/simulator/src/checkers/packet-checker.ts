import type { ByteSpan } from "@corosync/codec";
import { hashView } from "../runtime/byte-hash.ts";
import type { Incarnation, RingInstance } from "./incarnation.ts";
import type { MessageOrder } from "./message-order.ts";
import { Violation } from "./violation.ts";
import { ENCAPSULATED_AT, ENCAPSULATED_RECOVERY, MCAST, NODE_ID_AT, ringNameAt } from "./wire-format.ts";

/** Checks W1 on outgoing mcasts: each sequence number of a ring belongs to one packet, and none is skipped. */
export class PacketChecker {
  /** The last packet that each incarnation has originated. */
  readonly #lastOwn = new WeakMap<Incarnation, { readonly ring: RingInstance; readonly seq: number }>();

  constructor(readonly order: MessageOrder) {}

  /** Checks a mcast that is sent or retransmitted. The packet must start at offset 0 of its view. */
  sent(incarnation: Incarnation, packet: ByteSpan): void {
    const { view } = packet;
    const ring = incarnation.committing;
    const name = ringNameAt(view, MCAST.ringAt);
    if (ring?.ringName !== name)
      throw new Violation(
        "W1",
        `node ${incarnation.name} in ring ${ring?.name} sends a packet of ring ${name}`,
      );
    const seq = view.getUint32(MCAST.seqAt, true);
    // When two rings share an id, W1 does not hold. Their messages still count as sent, or M7 would miss them.
    const isNew = ring.ambiguous
      ? this.#isNewAndOwn(incarnation, ring, seq, view)
      : this.#record(incarnation, ring, seq, packet);
    if (!isNew) return;
    this.#lastOwn.set(incarnation, { ring, seq });
    if (view.getUint8(ENCAPSULATED_AT) === ENCAPSULATED_RECOVERY) checkRecovered(incarnation, ring, packet);
    else this.order.packet(incarnation, ring, seq, view);
  }

  #isNewAndOwn(incarnation: Incarnation, ring: RingInstance, seq: number, view: DataView): boolean {
    const last = this.#lastOwn.get(incarnation);
    const isLater = last?.ring !== ring || ((seq - last.seq) | 0) > 0;
    return isLater && view.getUint32(NODE_ID_AT, true) === incarnation.nodeId;
  }

  /** @returns false for a retransmission */
  #record(incarnation: Incarnation, ring: RingInstance, seq: number, { view, length }: ByteSpan): boolean {
    const hash = hashView(view, 0, length);
    const known = ring.packets.get(seq);
    if (known >= 0) {
      if (known !== hash)
        throw new Violation("W1", `packet ${seq} of ring ${ring.name} was sent with two different contents`);
      return false;
    }
    if (ring.lastSeq !== null && seq !== (ring.lastSeq + 1) >>> 0)
      throw new Violation("W1", `packet ${seq} of ring ${ring.name} follows ${ring.lastSeq}`);
    const originator = view.getUint32(NODE_ID_AT, true);
    if (originator !== incarnation.nodeId || view.getUint32(MCAST.systemFromAt, true) !== incarnation.nodeId)
      throw new Violation("W1", `node ${incarnation.name} sends packet ${seq} as node ${originator}`);
    ring.packet(seq, hash);
    return true;
  }
}

/** A packet that is sent again in recovery must be one of the sender's old ring, byte for byte. */
function checkRecovered(incarnation: Incarnation, ring: RingInstance, { view, length }: ByteSpan): void {
  const name = ringNameAt(view, MCAST.payloadAt + MCAST.ringAt);
  const old = incarnation.ring;
  if (old?.ringName !== name)
    throw new Violation(
      "W1",
      `node ${incarnation.name} of ring ${old?.name} recovers a packet of ring ${name}`,
    );
  const seq = view.getUint32(MCAST.payloadAt + MCAST.seqAt, true);
  const known = old.packets.get(seq);
  if (old.ambiguous || known < 0) return;
  if (known !== hashView(view, MCAST.payloadAt, length - MCAST.payloadAt))
    throw new Violation("W1", `packet ${seq} of ring ${name} has different content in ring ${ring.name}`);
}
