const SEED = 0x811c9dc5;
const PRIME = 0x01000193;

/**
 * A 31-bit hash of a range of bytes: FNV-1a over 32-bit words, in two chains that the processor computes side
 * by side. It has 31 bits because JavaScript engines store larger numbers on the heap.
 */
export function hashView(view: DataView, offset: number, length: number): number {
  let even = SEED;
  let odd = ~SEED;
  const end = offset + length;
  let at = offset;
  // A multiplication carries only upwards: the shifts bring the high bits down.
  for (; at + 8 <= end; at += 8) {
    even = Math.imul(even ^ view.getInt32(at, true), PRIME);
    even ^= even >>> 15;
    odd = Math.imul(odd ^ view.getInt32(at + 4, true), PRIME);
    odd ^= odd >>> 15;
  }
  for (; at < end; at++) even = Math.imul(even ^ view.getUint8(at), PRIME);
  const hash = Math.imul(even ^ (odd >>> 16) ^ (odd << 11), PRIME);
  return (hash ^ (hash >>> 15)) >>> 1;
}
