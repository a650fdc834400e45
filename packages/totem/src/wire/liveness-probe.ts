import type { ByteSpan } from "@corosync/codec";
import type { RingId } from "@corosync/virtual-synchrony";
import { HEADER_BYTES, NODE_ID_AT, NOT_MCAST, PacketType, writeHeader } from "./header.ts";
import { HoldCancelMark } from "./hold-cancel.ts";
import { type EntryList, readEntryCount } from "./probe-entries.ts";
import { isRingIdAt, readRingId, writeRingId } from "./ring-id-field.ts";

const FLAGS_AT = 25;
const RING_ID_AT = 26;
const SENT_AT = 38;
const FAILURE_TIMEOUT_AT = 46;
const TOKEN_TIMEOUT_AT = 50;
const COUNT_AT = 54;
const ENTRIES_AT = 56;
/** The offset within an entry, which begins with a node id. */
const ENTRY_SILENT_MS_AT = 4;
const ENTRY_BYTES = 8;
const ENTRIES: EntryList = {
  struct: "liveness_probe",
  countAt: COUNT_AT,
  entriesAt: ENTRIES_AT,
  entryBytes: ENTRY_BYTES,
};
const SILENT_MS_MAX = 0xffff_ffff;
/** The bits of the flags. */
const IS_ANSWER = 1;
const TOKEN_OVERDUE = 2;
const NEEDS_WITNESSES = 4;

/**
 * A packet that asks a node whether it is alive, or that answers this question (spec totem 2.10). On the wire, a probe
 * is a hold cancel message for an impossible ring id, which C Corosync ignores.
 */
export interface LivenessProbe {
  readonly sender: number;
  readonly isAnswer: boolean;
  /** True if the token of the ring `ringId` is overdue at the sender. */
  readonly tokenOverdue: boolean;
  /**
   * True if the sender has evidence that some node's daemon has terminated. Every other node must confirm that failure,
   * as a witness, before the sender excludes the node.
   */
  readonly needsWitnesses: boolean;
  readonly ringId: RingId;
  /**
   * The time at which the probe was sent, in milliseconds on the probing node's clock. An answer echoes the value of
   * its probe.
   */
  readonly sentMs: number;
  /**
   * The sender's configured failure timeout in milliseconds, or 0 if it has none. `tokenTimeoutMs` is the sender's
   * token timeout.
   */
  readonly failureTimeoutMs: number;
  readonly tokenTimeoutMs: number;
  /**
   * The nodes that are not answering the sender's probes. Each node id maps to the milliseconds since the sender last
   * received a packet from that node.
   */
  readonly unresponsive: ReadonlyMap<number, number>;
}

/** Whether a packet of the type hold cancel is a liveness probe. */
export function isLivenessProbe({ view, offset, length }: ByteSpan): boolean {
  return length > FLAGS_AT && isRingIdAt(view, offset + HEADER_BYTES, HoldCancelMark.livenessProbe);
}

/** @throws CodecError naming the field at fault */
export function decodeLivenessProbe(packet: ByteSpan): LivenessProbe {
  const { view, offset } = packet;
  const count = readEntryCount(packet, ENTRIES);
  const unresponsive = new Map<number, number>();
  for (let i = 0; i < count; i++) {
    const at = offset + ENTRIES_AT + i * ENTRY_BYTES;
    unresponsive.set(view.getUint32(at, true), view.getUint32(at + ENTRY_SILENT_MS_AT, true));
  }
  const flags = view.getUint8(offset + FLAGS_AT);
  return {
    sender: view.getUint32(offset + NODE_ID_AT, true),
    isAnswer: (flags & IS_ANSWER) !== 0,
    tokenOverdue: (flags & TOKEN_OVERDUE) !== 0,
    needsWitnesses: (flags & NEEDS_WITNESSES) !== 0,
    ringId: readRingId(view, offset + RING_ID_AT, "liveness_probe"),
    sentMs: view.getFloat64(offset + SENT_AT, true),
    failureTimeoutMs: view.getUint32(offset + FAILURE_TIMEOUT_AT, true),
    tokenTimeoutMs: view.getUint32(offset + TOKEN_TIMEOUT_AT, true),
    unresponsive,
  };
}

export function encodeLivenessProbe(probe: LivenessProbe): Uint8Array {
  const bytes = new Uint8Array(ENTRIES_AT + probe.unresponsive.size * ENTRY_BYTES);
  const view = new DataView(bytes.buffer);
  writeHeader(view, 0, PacketType.holdCancel, NOT_MCAST, probe.sender);
  writeRingId(view, HEADER_BYTES, HoldCancelMark.livenessProbe);
  let flags = 0;
  if (probe.isAnswer) flags |= IS_ANSWER;
  if (probe.tokenOverdue) flags |= TOKEN_OVERDUE;
  if (probe.needsWitnesses) flags |= NEEDS_WITNESSES;
  view.setUint8(FLAGS_AT, flags);
  writeRingId(view, RING_ID_AT, probe.ringId);
  view.setFloat64(SENT_AT, probe.sentMs, true);
  view.setUint32(FAILURE_TIMEOUT_AT, probe.failureTimeoutMs, true);
  view.setUint32(TOKEN_TIMEOUT_AT, probe.tokenTimeoutMs, true);
  view.setUint16(COUNT_AT, probe.unresponsive.size, true);
  let at = ENTRIES_AT;
  for (const [nodeId, silentMs] of probe.unresponsive) {
    view.setUint32(at, nodeId, true);
    view.setUint32(at + ENTRY_SILENT_MS_AT, Math.min(silentMs, SILENT_MS_MAX), true);
    at += ENTRY_BYTES;
  }
  return bytes;
}
