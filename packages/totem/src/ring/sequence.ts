/**
 * Compares 32-bit sequence numbers exactly as Corosync does, because all members must agree (spec totem 3.1). This is
 * not serial-number arithmetic, but it is correct within a window of 0x10000 around zero.
 */
export function sequenceLessThan(a: number, b: number): boolean {
  if (a > 0x80000000 || b > 0x80000000) return (a - 0x10000) >>> 0 < (b - 0x10000) >>> 0;
  return a < b;
}

export function sequenceAtMost(a: number, b: number): boolean {
  if (a > 0x80000000 || b > 0x80000000) return (a - 0x10000) >>> 0 <= (b - 0x10000) >>> 0;
  return a <= b;
}
