import type { Caller } from "./definition.ts";

export interface Timer {
  readonly key: string;
  /** The agreed time at which the timer is due, in ms since 1970. */
  readonly atMs: number;
  /** The command that the timer runs, in the format of a call: its name, a space, and the serialized argument. */
  readonly text: string;
  readonly caller: Caller;
}

/** The pending timers of a service. The queue is plain data, so that it can be serialized with the state. */
export interface TimerQueue {
  readonly byKey: Map<string, Timer>;
  /** The timers sorted by due time, and by key if their times are equal. */
  inOrder: Timer[];
}

export function setTimer(queue: TimerQueue, timer: Timer): void {
  cancelTimer(queue, timer.key);
  queue.byKey.set(timer.key, timer);
  queue.inOrder.splice(positionOf(queue.inOrder, timer), 0, timer);
}

export function cancelTimer(queue: TimerQueue, key: string): boolean {
  const timer = queue.byKey.get(key);
  if (timer !== undefined) queue.inOrder.splice(positionOf(queue.inOrder, timer), 1);
  return queue.byKey.delete(key);
}

/** Removes and returns the earliest timer if it is due at `nowMs`. Otherwise returns null. */
export function takeDueTimer(queue: TimerQueue, nowMs: number): Timer | null {
  const first = queue.inOrder[0];
  if (first === undefined || first.atMs > nowMs) return null;
  cancelTimer(queue, first.key);
  return first;
}

function isBefore(a: Timer, b: Timer): boolean {
  return a.atMs < b.atMs || (a.atMs === b.atMs && a.key < b.key);
}

/** Returns the index at which `timer` is, or belongs, in the sorted list `timers`. */
function positionOf(timers: readonly Timer[], timer: Timer): number {
  let low = 0;
  let high = timers.length;
  while (low < high) {
    const middle = Math.floor((low + high) / 2);
    if (isBefore(timers[middle]!, timer)) low = middle + 1;
    else high = middle;
  }
  return low;
}
