import type { RingId } from "@corosync/virtual-synchrony";
import { NOT_MCAST, PacketType, writeHeader } from "./header.ts";
import { RING_ID_BYTES, writeRingId } from "./ring-id-field.ts";

/**
 * The regular token, which C calls ORF for ordering, reliability and flow control (spec totem 2.3). It is read and
 * patched in place at these offsets: a token visit re-encodes nothing.
 */
export const OrfToken = {
  seqAt: 13,
  tokenSeqAt: 17,
  aruAt: 21,
  aruAddrAt: 25,
  ringIdAt: 29,
  backlogAt: 41,
  fccAt: 45,
  retransFlgAt: 49,
  rtrEntriesAt: 53,
  rtrListAt: 57,
} as const;

/** The flag that a member sets in RECOVERY while it has old messages to send. */
export const RetransFlg = { clear: 0, set: 1 } as const;

const SEQ_BYTES = 4;
/** One retransmission request: ring id, then seq u32. */
export const RTR_ENTRY_BYTES = RING_ID_BYTES + SEQ_BYTES;
export const RTR_ENTRIES_MAX = 30;
export const ORF_TOKEN_BYTES_MAX = OrfToken.rtrListAt + RTR_ENTRIES_MAX * RTR_ENTRY_BYTES;

/** Checks a token, so that every later read stays in bounds. Returns a description of the fault, or null. */
export function orfTokenFault(view: DataView, offset: number, length: number): string | null {
  if (length < OrfToken.rtrListAt)
    return `orf_token: ${length} bytes is too short; expected at least ${OrfToken.rtrListAt}`;
  const entries = view.getInt32(offset + OrfToken.rtrEntriesAt, true);
  if (entries < 0 || entries > RTR_ENTRIES_MAX)
    return `orf_token.rtr_list_entries: must be between 0 and ${RTR_ENTRIES_MAX}, but is ${entries}`;
  if (length < OrfToken.rtrListAt + entries * RTR_ENTRY_BYTES) {
    return `orf_token.rtr_list: ${entries} entries do not fit in ${length} bytes`;
  }
  return null;
}

/** The length of the token at `offset`, with its requests. A received token must have passed `orfTokenFault`. */
export function orfTokenLength(view: DataView, offset: number): number {
  return OrfToken.rtrListAt + view.getInt32(offset + OrfToken.rtrEntriesAt, true) * RTR_ENTRY_BYTES;
}

/** Whether the token's aru has reached its seq, so that no member is known to lack a packet. */
export function isAruComplete(token: DataView): boolean {
  return token.getUint32(OrfToken.aruAt, true) === token.getUint32(OrfToken.seqAt, true);
}

/** Whether the token requests any retransmission. */
export function hasRequests(token: DataView): boolean {
  return token.getInt32(OrfToken.rtrEntriesAt, true) !== 0;
}

/**
 * Writes the token that starts a ring (spec totem 8.2). Until the representative updates it, aru is one less than the
 * sequence base, which makes it all ones when the base is 0.
 */
export function writeInitialOrfToken(
  view: DataView,
  offset: number,
  nodeId: number,
  ringId: RingId,
  retransFlg: boolean,
  sequenceBase = 0,
): void {
  writeHeader(view, offset, PacketType.orfToken, NOT_MCAST, nodeId);
  view.setUint32(offset + OrfToken.seqAt, sequenceBase, true);
  view.setUint32(offset + OrfToken.tokenSeqAt, sequenceBase, true);
  view.setUint32(offset + OrfToken.aruAt, sequenceBase - 1, true);
  view.setUint32(offset + OrfToken.aruAddrAt, nodeId, true);
  writeRingId(view, offset + OrfToken.ringIdAt, ringId);
  view.setUint32(offset + OrfToken.backlogAt, 0, true);
  view.setUint32(offset + OrfToken.fccAt, 0, true);
  view.setInt32(offset + OrfToken.retransFlgAt, retransFlg ? RetransFlg.set : RetransFlg.clear, true);
  view.setInt32(offset + OrfToken.rtrEntriesAt, 0, true);
}
