/** Describes the entries of a journal for people, and cuts a batch before one of them. */
import { crc32 } from "../node-library.ts";
import { offsetOf } from "../plan/agreed-time.ts";
import type { StoredEntry } from "../protocol/entry.ts";
import type { Copy } from "../protocol/messages.ts";
import type { Batch } from "../protocol/transfer-lines.ts";

const POSITION = /^[0-9a-f]{8}:[1-9]\d*$/;

export interface LoggedEntry extends Omit<StoredEntry, "nowMs" | "checksum" | "changes"> {
  /** A hash of the round's epoch id, a colon, and the entry's number in that round. It is the same on all nodes. */
  readonly position: string;
  /** The agreed time, which the service's code has seen as `now`. */
  readonly timeMs: number;
  /** Whether the author's state has changed. Null in the formats 4 and 5, which do not record that. */
  readonly changesState: boolean | null;
}

export function isPosition(text: string): boolean {
  return POSITION.test(text);
}

/** Returns the position of a copy's last entry. */
export function positionOf({ epoch, applied }: Pick<Copy, "epoch" | "applied">): string {
  return `${crc32(epoch.id).toString(16).padStart(8, "0")}:${applied}`;
}

/** @param before the description in the preceding batch */
export function entriesOf(batch: Batch, before: Copy | null): LoggedEntry[] {
  const { copy, entries } = batch;
  const times = timesOf(batch, before);
  return entries.map(({ type, caller, text, key, outcome, timers, changes }, at) => ({
    position: positionOf({ epoch: copy.epoch, applied: copy.applied - entries.length + at + 1 }),
    timeMs: times[at]!.timeMs,
    ...{ type, caller, text, key, outcome, timers },
    changesState: copy.checksum === undefined ? null : changesState(changes),
  }));
}

/** Returns the batch as it would be with only its first `count` entries. `count` is at least 1. */
export function shortened(batch: Batch, before: Copy | null, count: number): Batch {
  const { committed: _, ...copy } = batch.copy;
  const entries = batch.entries.slice(0, count);
  const { timeMs, offsetMs } = timesOf(batch, before)[count - 1]!;
  copy.applied -= batch.entries.length - count;
  copy.checksum = entries.at(-1)!.checksum;
  copy.timeMs = timeMs;
  copy.offsetMs = offsetMs === 0 ? undefined : offsetMs;
  return { copy, nowMs: timeMs - offsetMs, entries };
}

/** Only a tick changes the offset within a round. The journal does not say which one, so the batch's first tick counts. */
function timesOf({ copy, entries }: Batch, before: Copy | null): { timeMs: number; offsetMs: number }[] {
  const isSameRound = before?.epoch.id === copy.epoch.id;
  let offsetMs = offsetOf(isSameRound ? before : copy);
  let monotonicMs = isSameRound ? before.timeMs - offsetMs : 0;
  return entries.map(({ type, nowMs }) => {
    if (type === "tick") offsetMs = offsetOf(copy);
    monotonicMs = Math.max(monotonicMs, nowMs);
    return { timeMs: monotonicMs + offsetMs, offsetMs };
  });
}

/** The steps of the state machine's bookkeeping have the number 0. Only a very long record is compressed. */
function changesState(changes: StoredEntry["changes"] = []): boolean {
  return typeof changes === "string" || changes.some((step) => (step as readonly unknown[])[0] !== 0);
}
