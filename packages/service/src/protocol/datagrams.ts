import type { RoundTag } from "./messages.ts";

const DATAGRAM = {
  ringAt: 0,
  roundAt: 4,
  incarnationAt: 8,
  numberAt: 12,
  typeAt: 20,
  checksumAt: 21,
  bytes: 25,
} as const;
const DATAGRAM_TYPES = ["stored", "question", "answer"] as const;

/**
 * A message that goes directly to one member.
 *
 * - `stored`: the sender has stored the round's entries up to the position `number`, with `checksum`; see commit.ts.
 * - `question`: asks whether the receiver is still in the round; see confirmations.ts.
 * - `answer`: affirms the question with the same `number`.
 */
export interface Datagram extends RoundTag {
  readonly type: (typeof DATAGRAM_TYPES)[number];
  /** The sender's incarnation. In an answer, it is the incarnation of the member that has asked. */
  readonly incarnation: number;
  readonly number: number;
  readonly checksum?: number;
}

export function encodeDatagram({
  type,
  ring,
  round,
  incarnation,
  number,
  checksum = 0,
}: Datagram): Uint8Array {
  const bytes = new Uint8Array(DATAGRAM.bytes);
  const view = new DataView(bytes.buffer);
  view.setUint32(DATAGRAM.ringAt, ring, true);
  view.setUint32(DATAGRAM.roundAt, round, true);
  view.setUint32(DATAGRAM.incarnationAt, incarnation, true);
  view.setFloat64(DATAGRAM.numberAt, number, true);
  view.setUint8(DATAGRAM.typeAt, DATAGRAM_TYPES.indexOf(type));
  view.setUint32(DATAGRAM.checksumAt, checksum, true);
  return bytes;
}

/** Returns null if the datagram is malformed. */
export function decodeDatagram(bytes: Uint8Array): Datagram | null {
  if (bytes.length !== DATAGRAM.bytes) return null;
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
  const number = view.getFloat64(DATAGRAM.numberAt, true);
  const type = DATAGRAM_TYPES[view.getUint8(DATAGRAM.typeAt)];
  if (!Number.isSafeInteger(number) || type === undefined) return null;
  return {
    type,
    ring: view.getUint32(DATAGRAM.ringAt, true),
    round: view.getUint32(DATAGRAM.roundAt, true),
    incarnation: view.getUint32(DATAGRAM.incarnationAt, true),
    number,
    ...(type === "stored" && { checksum: view.getUint32(DATAGRAM.checksumAt, true) }),
  };
}
