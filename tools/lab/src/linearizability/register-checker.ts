/** A call as its client saw it. Times are on one monotonic clock. */
export interface Operation {
  readonly type: "read" | "write";
  /** No two writes have the same value. Null is the value before the first write. */
  readonly value: string | null;
  readonly startMs: number;
  /** Infinity for a write whose outcome is unknown. Calls that are known to have had no effect are left out. */
  readonly endMs: number;
}

/** The span between the first end and the last start among a write and the reads of its value. */
interface Zone {
  readonly value: string | null;
  readonly writeStartMs: number;
  firstEndMs: number;
  lastStartMs: number;
}

/**
 * Decides whether the history of one register is linearizable, by the test of Gibbons and Korach ("Testing Shared
 * Memories", 1997), which is exact when written values are unique. If the first end of a zone precedes its last start,
 * the register must have held that value all the time in between. Otherwise it held it at some moment in between.
 * @returns a description of each contradiction
 */
export function checkRegister(operations: readonly Operation[]): string[] {
  const problems: string[] = [];
  const never = Number.NEGATIVE_INFINITY;
  const zones = new Map<string | null, Zone>([
    [null, { value: null, writeStartMs: never, firstEndMs: never, lastStartMs: never }],
  ]);
  for (const { type, value, startMs, endMs } of operations)
    if (type === "write")
      zones.set(value, { value, writeStartMs: startMs, firstEndMs: endMs, lastStartMs: startMs });
  for (const { type, value, startMs, endMs } of operations) {
    if (type === "write") continue;
    const zone = zones.get(value);
    if (zone === undefined || endMs < zone.writeStartMs)
      problems.push(`${value} was read, but not written before`);
    else {
      zone.firstEndMs = Math.min(zone.firstEndMs, endMs);
      zone.lastStartMs = Math.max(zone.lastStartMs, startMs);
    }
  }
  const isHeld = ({ firstEndMs, lastStartMs }: Zone) => firstEndMs < lastStartMs;
  const held = [...zones.values()].filter(isHeld).sort((a, b) => a.firstEndMs - b.firstEndMs);
  for (const [i, zone] of held.entries())
    if (i > 0 && zone.firstEndMs < held[i - 1]!.lastStartMs)
      problems.push(`${held[i - 1]!.value} was read after ${zone.value} had replaced it, or the reverse`);
  let at = -1;
  for (const zone of [...zones.values()]
    .filter((each) => !isHeld(each))
    .sort((a, b) => a.lastStartMs - b.lastStartMs)) {
    while (at + 1 < held.length && held[at + 1]!.firstEndMs < zone.lastStartMs) at++;
    if (at >= 0 && zone.firstEndMs < held[at]!.lastStartMs)
      problems.push(`${held[at]!.value} was read after ${zone.value} had replaced it`);
  }
  return problems;
}
