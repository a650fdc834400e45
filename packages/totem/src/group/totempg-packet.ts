/**
 * The header of a packet of the process-group layer (spec totem 14.1). It is followed by the length of each piece, and
 * then by the pieces. A piece is a message or a fragment of one. `fragmented` numbers the last piece if its message goes on
 * in the next packet, and `continuation` repeats that number in the next packet.
 */
export const TotempgHeader = {
  versionAt: 0,
  typeAt: 2,
  fragmentedAt: 4,
  continuationAt: 5,
  countAt: 6,
  lengthsAt: 8,
} as const;

/** The size of each entry in a packet's list of lengths. */
export const LENGTH_BYTES = 2;

/** The longest message that can be multicast: MESSAGE_SIZE_MAX in C. */
export const MESSAGE_BYTES_MAX = 1_048_576;

const TOTEMPG_VERSION = 0;
const TOTEMPG_TYPE = 0;

/** The fragment number that says that no message continues. */
export const NO_FRAGMENT = 0;
const FIRST_FRAGMENT = 1;
const FRAGMENT_MAX = 255;

/** Returns the next fragment number. The numbers skip `NO_FRAGMENT` when they wrap. */
export function fragmentAfter(fragment: number): number {
  return (fragment % FRAGMENT_MAX) + FIRST_FRAGMENT;
}

/** Checks a totempg packet (spec totem 14.1). Returns a description of the fault, or null. */
export function totempgFault(view: DataView, offset: number, length: number): string | null {
  if (length < TotempgHeader.lengthsAt)
    return `totempg: ${length} bytes is too short; expected at least ${TotempgHeader.lengthsAt}`;
  const count = view.getUint16(offset + TotempgHeader.countAt, true);
  if (count === 0 || TotempgHeader.lengthsAt + LENGTH_BYTES * count > length) {
    return `totempg.msg_count: ${count} lengths do not fit in ${length} bytes`;
  }
  let total = TotempgHeader.lengthsAt + LENGTH_BYTES * count;
  for (let i = 0; i < count; i++)
    total += view.getUint16(offset + TotempgHeader.lengthsAt + LENGTH_BYTES * i, true);
  return total === length
    ? null
    : `totempg.msg_len: lengths add up to ${total}, but the packet has ${length} bytes`;
}

/** Returns the length of the header with its `count` lengths, which the caller writes. */
export function writeTotempgHeader(
  view: DataView,
  offset: number,
  fragmented: number,
  continuation: number,
  count: number,
): number {
  view.setInt16(offset + TotempgHeader.versionAt, TOTEMPG_VERSION, true);
  view.setInt16(offset + TotempgHeader.typeAt, TOTEMPG_TYPE, true);
  view.setUint8(offset + TotempgHeader.fragmentedAt, fragmented);
  view.setUint8(offset + TotempgHeader.continuationAt, continuation);
  view.setUint16(offset + TotempgHeader.countAt, count, true);
  return TotempgHeader.lengthsAt + LENGTH_BYTES * count;
}
