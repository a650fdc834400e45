import type { Caller } from "./definition.ts";

export interface Timer {
  readonly key: string;
  /** When it is due, in the agreed time. */
  readonly atMs: number;
  /** The command's name and argument, as in a call. */
  readonly text: string;
  readonly caller: Caller;
}

/** The timers of a state. It is plain data, so that it is serialized with the state. */
export interface TimerQueue {
  readonly byKey: Map<string, Timer>;
  /** By their times, and among equal times by their keys. */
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

/** Removes and returns the first timer if it is due. */
export function takeDueTimer(queue: TimerQueue, nowMs: number): Timer | null {
  const first = queue.inOrder[0];
  if (first === undefined || first.atMs > nowMs) return null;
  cancelTimer(queue, first.key);
  return first;
}

/** Makes the queue consistent again after one of the functions above was interrupted. */
export function repairTimers(queue: TimerQueue): void {
  queue.inOrder = [...queue.byKey.values()].sort((a, b) => (isBefore(a, b) ? -1 : 1));
}

function isBefore(a: Timer, b: Timer): boolean {
  return a.atMs < b.atMs || (a.atMs === b.atMs && a.key < b.key);
}

/** Returns the number of timers that come before this one. */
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
