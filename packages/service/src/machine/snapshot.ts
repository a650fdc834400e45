import type { Caller } from "../definition/definition.ts";
import { compress } from "../protocol/compression.ts";
import { numberingOf } from "../values/guards/marks.ts";
import { writeSlices } from "../values/state-slices.ts";
import type { ReplyTable } from "./idempotency.ts";
import type { KnownMembers } from "./known-members.ts";
import type { TimerQueue } from "./timer-queue.ts";

/**
 * Everything that is replicated: the state that the service's author defines, and the state machine's own bookkeeping.
 */
export interface Snapshot {
  /** The author's state, which is guarded; see transaction.ts. */
  state: object;
  version: number;
  /** The monotonic time of the last entry; see plan/agreed-time.ts. */
  nowMs: number;
  /** The callers that have run a command, and for which `callerLeft` has not run since. */
  readonly callers: Set<Caller>;
  readonly timers: TimerQueue;
  /** The members that `membersChanged` has reported to the state. Undefined until that function has run. */
  knownMembers?: KnownMembers;
  /** The replies for idempotency keys. Undefined while there are none. */
  replies?: ReplyTable | undefined;
}

/** A snapshot as it is serialized. `lastNumber` is that of the state's `Numbering`, which older formats lack. */
export type StoredSnapshot = Snapshot & { readonly lastNumber?: number };

/**
 * Returns the values that must be equal on all members. The order of the timers may differ, and so may the messages of
 * stored errors if the nodes run different versions of Node.
 */
export function comparedPartOf({ state, version, nowMs, callers, timers, knownMembers }: Snapshot): object {
  return { state, version, nowMs, callers, timers: Object.fromEntries(timers.byKey), knownMembers };
}

/**
 * Serializes a snapshot, and yields one line at a time. The slices are compressed, because the ring takes longer to
 * carry a state than the nodes take to write and read it.
 *
 * @throws TypeError for a value that cannot be serialized
 */
export function* writeSnapshot(snapshot: Snapshot): Generator<string, undefined, undefined> {
  const numbering = numberingOf(snapshot.state)!;
  const stamp = numbering.beginSnapshot();
  const stored: StoredSnapshot = { ...snapshot, lastNumber: numbering.last };
  for (const slice of writeSlices(stored, stamp)) yield compress(slice);
  numbering.stamp = stamp;
}

/** Like `writeSnapshot`, for a part of the author's state. */
export function* writePart(value: unknown): Generator<string, undefined, undefined> {
  for (const slice of writeSlices(value)) yield compress(slice);
}
