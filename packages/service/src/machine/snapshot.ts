import type { Caller } from "../definition/definition.ts";
import { Capture, type CaptureOptions } from "../values/capture.ts";
import { numberingOf } from "../values/guards/marks.ts";
import { type EventLog, storedLogOf } from "./consumers/event-log.ts";
import type { ReplyTable } from "./idempotency.ts";
import type { KnownMembers } from "./known-members.ts";
import { type StoredTimers, storedTimersOf, type TimerQueue } from "./timer-queue.ts";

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
  /** The consumers and their events. Undefined until the service has had a consumer. */
  eventLog?: EventLog;
}

/** A snapshot as it is serialized. `lastNumber` is that of the state's `Numbering`, which older formats lack. */
export type StoredSnapshot = Omit<Snapshot, "timers"> & {
  readonly timers: StoredTimers;
  readonly lastNumber?: number;
};

/**
 * Returns the values that must be equal on all members. The order of the timers may differ, and so may the messages of
 * stored errors if the nodes run different versions of Node.
 */
export function comparedPartOf(snapshot: Snapshot): object {
  const { state, version, nowMs, callers, timers, knownMembers, eventLog } = snapshot;
  // Only a snapshot that has not been serialized may have the same list twice.
  const members = JSON.stringify(knownMembers);
  const { byKey, ...clock } = storedTimersOf(timers);
  return {
    state,
    version,
    nowMs,
    callers,
    timers: Object.fromEntries(byKey),
    members,
    ...clock,
    ...(eventLog && { eventLog }),
  };
}

/** Begins to serialize a snapshot as it is now. */
export function captureOf(snapshot: Snapshot, options?: CaptureOptions): Capture {
  const { callers, replies, timers, eventLog } = snapshot;
  const numbering = numberingOf(snapshot.state)!;
  const stored: StoredSnapshot = {
    ...snapshot,
    timers: storedTimersOf(timers),
    ...(replies !== undefined && { replies: { ...replies } }),
    ...(eventLog !== undefined && { eventLog: storedLogOf(eventLog) }),
    lastNumber: numbering.last,
  };
  const capture = new Capture(stored, numbering, options);
  if (options?.isForSize) return capture;
  // The other objects of the bookkeeping are replaced instead of being changed.
  for (const container of [callers, timers.byKey, replies?.current ?? [], eventLog?.events ?? []])
    capture.keep(container);
  return capture;
}
