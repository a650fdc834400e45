import type { ByteSpan } from "@corosync/codec";
import { HEADER_BYTES, NODE_ID_AT, NOT_MCAST, PacketType, writeHeader } from "./header.ts";
import { HoldCancelMark } from "./hold-cancel.ts";
import { type EntryList, readEntryCount } from "./probe-entries.ts";
import { isRingIdAt, writeRingId } from "./ring-id-field.ts";

const IS_ANSWER_AT = 25;
const SENT_AT = 26;
const COUNT_AT = 34;
const ENTRIES_AT = 36;
/** The offsets within an entry, which begins with a node id. */
const FLAGS_AT = 4;
const ACCUSATION_AT = 5;
const QUARANTINE_AT = 6;
const ENTRY_BYTES = 7;
const ENTRIES: EntryList = {
  struct: "stability_probe",
  countAt: COUNT_AT,
  entriesAt: ENTRIES_AT,
  entryBytes: ENTRY_BYTES,
};
/** The bits of an entry's flags. */
const IS_SUSPECT = 1;
const IS_OPPOSED = 2;
const IS_IGNORED = 4;
/** The five remaining bits of the flags hold the number of misses. */
const MISSES_SHIFT = 3;
const MISSES_MAX = 31;

/** The kinds of harm, in the order of their numbers on the wire. */
const HARMS = [null, "stalls", "partition"] as const;

/**
 * The reason for which a node is quarantined, that is, kept out of the ring by the majority:
 *
 * - `stalls`: the ring has delivered nothing for too long while the node was losing packets or answering late.
 * - `partition`: the node is cut off from some of the other nodes, and thereby prevents them from having a quorate
 *   ring.
 */
export type Harm = NonNullable<(typeof HARMS)[number]>;

/** The assessment that the sender of a stability probe gives of one other node (spec totem 6.8). */
export interface Opinion {
  /**
   * The number of the sender's recent probes that the assessed node has failed to answer since that node's last outage
   * ended. The maximum is 31.
   */
  readonly misses: number;
  /** True if the assessed node misses far more of the sender's probes than most nodes do. */
  readonly isSuspect: boolean;
  /**
   * The harm that the sender itself has observed the assessed node to cause, or null if the sender does not accuse that
   * node.
   */
  readonly accusation: Harm | null;
  /** True if the sender votes to quarantine the assessed node. */
  readonly isOpposed: boolean;
  /**
   * The reason for quarantining the assessed node, if the sender has counted a majority of votes for the quarantine.
   * Otherwise null.
   */
  readonly quarantine: Harm | null;
  /** True if the sender is ignoring the assessed node's ring packets, for any reason. */
  readonly isIgnored: boolean;
}

/**
 * The sender's assessments of other nodes in a stability probe, by node id. Nodes for which there is nothing to report
 * are omitted.
 */
export type Opinions = ReadonlyMap<number, Opinion>;

/**
 * A packet that measures the reliability of the path to a node, or that answers such a probe (spec totem 2.12). The two
 * nodes do not have to be in the same ring. On the wire, a probe is a hold cancel message for an impossible ring id,
 * which C Corosync ignores.
 */
export interface StabilityProbe {
  readonly sender: number;
  readonly isAnswer: boolean;
  /**
   * The time at which the probe was sent, in milliseconds on the probing node's clock. An answer echoes the value of
   * its probe.
   */
  readonly sentMs: number;
  readonly opinions: Opinions;
}

/** Whether a packet of the type hold cancel is a stability probe. */
export function isStabilityProbe({ view, offset, length }: ByteSpan): boolean {
  return length >= ENTRIES_AT && isRingIdAt(view, offset + HEADER_BYTES, HoldCancelMark.stabilityProbe);
}

/**
 * A kind of harm that this version does not know is read as none.
 * @throws CodecError naming the field at fault
 */
export function decodeStabilityProbe(packet: ByteSpan): StabilityProbe {
  const { view, offset } = packet;
  const count = readEntryCount(packet, ENTRIES);
  const opinions = new Map<number, Opinion>();
  for (let i = 0; i < count; i++) {
    const at = offset + ENTRIES_AT + i * ENTRY_BYTES;
    const flags = view.getUint8(at + FLAGS_AT);
    opinions.set(view.getUint32(at, true), {
      misses: flags >> MISSES_SHIFT,
      isSuspect: (flags & IS_SUSPECT) !== 0,
      accusation: HARMS[view.getUint8(at + ACCUSATION_AT)] ?? null,
      isOpposed: (flags & IS_OPPOSED) !== 0,
      quarantine: HARMS[view.getUint8(at + QUARANTINE_AT)] ?? null,
      isIgnored: (flags & IS_IGNORED) !== 0,
    });
  }
  return {
    sender: view.getUint32(offset + NODE_ID_AT, true),
    isAnswer: view.getUint8(offset + IS_ANSWER_AT) !== 0,
    sentMs: view.getFloat64(offset + SENT_AT, true),
    opinions,
  };
}

/** @param paddedBytes the length up to which padding is appended */
export function encodeStabilityProbe(
  { sender, isAnswer, sentMs, opinions }: StabilityProbe,
  paddedBytes = 0,
): Uint8Array {
  const bytes = new Uint8Array(Math.max(paddedBytes, ENTRIES_AT + opinions.size * ENTRY_BYTES));
  const view = new DataView(bytes.buffer);
  writeHeader(view, 0, PacketType.holdCancel, NOT_MCAST, sender);
  writeRingId(view, HEADER_BYTES, HoldCancelMark.stabilityProbe);
  view.setUint8(IS_ANSWER_AT, Number(isAnswer));
  view.setFloat64(SENT_AT, sentMs, true);
  view.setUint16(COUNT_AT, opinions.size, true);
  let at = ENTRIES_AT;
  for (const [nodeId, opinion] of opinions) {
    let flags = Math.min(opinion.misses, MISSES_MAX) << MISSES_SHIFT;
    if (opinion.isSuspect) flags |= IS_SUSPECT;
    if (opinion.isOpposed) flags |= IS_OPPOSED;
    if (opinion.isIgnored) flags |= IS_IGNORED;
    view.setUint32(at, nodeId, true);
    view.setUint8(at + FLAGS_AT, flags);
    view.setUint8(at + ACCUSATION_AT, HARMS.indexOf(opinion.accusation));
    view.setUint8(at + QUARANTINE_AT, HARMS.indexOf(opinion.quarantine));
    at += ENTRY_BYTES;
  }
  // The padding comes from a linear congruential generator, because knet would compress zeros.
  for (let state = 1; at < bytes.length; at++) {
    state = Math.imul(state, 1_664_525) + 1_013_904_223;
    bytes[at] = state >>> 24;
  }
  return bytes;
}
