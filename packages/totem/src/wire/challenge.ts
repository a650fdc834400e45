import type { ByteSpan } from "@corosync/codec";
import { STAMP_BYTES, withStamp } from "@corosync/codec/internal";
import { NONCE_BYTES, RECEIPT_BYTES } from "@corosync/crypto/internal";
import { ANNOUNCEMENT_CODE } from "@corosync/virtual-synchrony/internal";
import { decodeOutOfBand, encodeOutOfBand, OUT_OF_BAND_BYTES } from "./out-of-band.ts";

/**
 * The out-of-band datagrams of replay protection on udpu and udp (spec replay 5), by the byte that names their kind and
 * the length of what follows it. The transport handles them itself.
 */
const KINDS = {
  challenge: { code: 16, bytes: NONCE_BYTES + RECEIPT_BYTES },
  answer: { code: 17, bytes: NONCE_BYTES },
} as const;

export type ChallengeKind = keyof typeof KINDS;

const KIND_AT = OUT_OF_BAND_BYTES + STAMP_BYTES;
const NONCE_AT = KIND_AT + 1;
/** The offset of the receipt in a challenge. */
export const RECEIPT_AT = NONCE_AT + NONCE_BYTES;

/** @param receipt only in a challenge; null stands for zeros */
export function encodeChallenge(
  sender: number,
  kind: ChallengeKind,
  nonce: Uint8Array,
  receipt: Uint8Array | null = null,
): Uint8Array {
  const { code, bytes } = KINDS[kind];
  const datagram = new Uint8Array(1 + bytes);
  datagram[0] = code;
  datagram.set(nonce, 1);
  if (receipt !== null) datagram.set(receipt, 1 + NONCE_BYTES);
  return encodeOutOfBand(sender, withStamp(datagram));
}

/** Returns the kind and a view of the nonce, or null for any other packet. */
export function decodeChallenge(packet: ByteSpan): { kind: ChallengeKind; nonce: Uint8Array } | null {
  const code = decodeOutOfBand(packet)?.payload[STAMP_BYTES];
  if (code === undefined) return null;
  const kind = (Object.keys(KINDS) as ChallengeKind[]).find((name) => KINDS[name].code === code);
  if (kind === undefined || packet.length < NONCE_AT + KINDS[kind].bytes) return null;
  return { kind, nonce: packet.subarray(NONCE_AT, NONCE_AT + NONCE_BYTES) };
}

/** Whether a packet announces the names and addresses of embedded nodes. */
export function isAnnouncement(packet: ByteSpan): boolean {
  return decodeOutOfBand(packet)?.payload[STAMP_BYTES] === ANNOUNCEMENT_CODE;
}
