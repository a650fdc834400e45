const HALF_RANGE = 0x8000_0000;
const WRAP_WINDOW = 0x1_0000;

/** The sequence number `count` after `seq`. Sequence numbers wrap at 2^32. */
export function sequenceAfter(seq: number, count = 1): number {
  return (seq + count) >>> 0;
}

/** The sequence number `count` before `seq`. */
export function sequenceBefore(seq: number, count = 1): number {
  return (seq - count) >>> 0;
}

/** How far `to` lies after `from`. The result is close to 2^32 if it lies shortly before. */
export function sequenceDistance(from: number, to: number): number {
  return (to - from) >>> 0;
}

/** Shifts a number so that those just after the wrap compare as greater than those just before it. */
function unwrap(seq: number): number {
  return sequenceBefore(seq, WRAP_WINDOW);
}

/**
 * Compares 32-bit sequence numbers exactly as Corosync does, because all members must agree (spec totem 3.1). This is
 * not serial-number arithmetic, but it is correct within a window of 0x10000 around zero.
 */
export function sequenceLessThan(a: number, b: number): boolean {
  if (a > HALF_RANGE || b > HALF_RANGE) return unwrap(a) < unwrap(b);
  return a < b;
}

export function sequenceAtMost(a: number, b: number): boolean {
  if (a > HALF_RANGE || b > HALF_RANGE) return unwrap(a) <= unwrap(b);
  return a <= b;
}
