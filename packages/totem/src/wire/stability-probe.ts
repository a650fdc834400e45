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
 * The harm for which a node is quarantined:
 *
 * - `stalls`: the ring has delivered nothing for too long while the node lost packets or answered late;
 * - `partition`: it is cut off from some nodes, and so prevents the others from having a quorate ring.
 */
export type Harm = NonNullable<(typeof HARMS)[number]>;

/** What the sender of a stability probe says about another node (spec totem 6.8). */
export interface Opinion {
  /** How many of the sender's recent probes the node has missed since its last outage ended, up to 31. */
  readonly misses: number;
  /** The node misses far more of the sender's probes than most nodes do. */
  readonly isSuspect: boolean;
  /** The harm that the sender has observed itself. */
  readonly accusation: Harm | null;
  /** The sender is in favour of a quarantine of the node. */
  readonly isOpposed: boolean;
  /** The sender has counted a majority in favour of it, for this reason. */
  readonly quarantine: Harm | null;
  /** The sender ignores the node's ring packets, for whatever reason. */
  readonly isIgnored: boolean;
}

/** Opinions by node id. Nodes about which there is nothing to say are omitted. */
export type Opinions = ReadonlyMap<number, Opinion>;

/**
 * Measures the path to a node, in whichever ring that is, or answers such a probe (spec totem 2.12). On the wire it is a
 * hold cancel for a ring that cannot exist, which C ignores.
 */
export interface StabilityProbe {
  readonly sender: number;
  readonly isAnswer: boolean;
  /** When the probe was sent, on the clock of the node that sent it. An answer repeats it. */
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
