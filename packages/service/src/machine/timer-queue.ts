import type { Caller } from "../definition/definition.ts";

export interface Timer {
  readonly key: string;
  /** The monotonic time at which the timer is due; see plan/agreed-time.ts. */
  readonly atMs: number;
  /** The command that the timer runs, in the format of a call: its name, a space, and the serialized argument. */
  readonly text: string;
  readonly caller: Caller;
}

/** The pending timers of a service. The queue is plain data, so that it can be copied with the state. */
export interface TimerQueue {
  readonly byKey: Map<string, Timer>;
  /**
   * A binary min-heap of the timers, by due time and then by key. A timer that has been cancelled or replaced stays in
   * the heap until it reaches the top, or until such timers outnumber the others.
   */
  heap: Timer[];
  /** The timers that are due, but whose command is held back, or is missing on some node. Each round tries them again. */
  readonly parked: Timer[];
}

export function emptyTimerQueue(): TimerQueue {
  return { byKey: new Map(), heap: [], parked: [] };
}

/** The timers in a snapshot. Older formats have further fields, which repeat the same timers. */
export type StoredTimers = Pick<TimerQueue, "byKey">;

/** Returns the queue of a snapshot's timers. None of them is parked, as at the start of each round. */
export function timerQueueOf({ byKey }: StoredTimers): TimerQueue {
  const heap: Timer[] = [];
  for (const timer of byKey.values()) push(heap, timer);
  return { byKey, heap, parked: [] };
}

export function setTimer(queue: TimerQueue, timer: Timer): void {
  queue.byKey.set(timer.key, timer);
  push(queue.heap, timer);
  tidy(queue);
}

export function cancelTimer(queue: TimerQueue, key: string): boolean {
  const existed = queue.byKey.delete(key);
  tidy(queue);
  return existed;
}

/** Returns the timer that is due first, unless that timer is parked. */
export function firstTimer(queue: TimerQueue): Timer | undefined {
  return queue.heap[0];
}

/** Keeps the first timer, but sets it aside until `unparkTimers` is called. */
export function parkFirstTimer(queue: TimerQueue): void {
  queue.parked.push(pop(queue.heap));
  tidy(queue);
}

export function unparkTimers(queue: TimerQueue): void {
  for (const timer of queue.parked.splice(0)) if (isPending(queue, timer)) push(queue.heap, timer);
}

/** Returns false if the timer has run, or has been cancelled or replaced. */
export function isPending({ byKey }: TimerQueue, timer: Timer): boolean {
  return byKey.get(timer.key) === timer;
}

/** Makes sure that the top of the heap is a pending timer, and that at least half of the heap's timers are pending. */
function tidy(queue: TimerQueue): void {
  // A sorted array is a valid heap.
  if (queue.heap.length > 2 * queue.byKey.size)
    queue.heap = queue.heap
      .filter((timer) => isPending(queue, timer))
      .sort((a, b) => (isBefore(a, b) ? -1 : 1));
  while (queue.heap.length > 0 && !isPending(queue, queue.heap[0]!)) pop(queue.heap);
}

function isBefore(a: Timer, b: Timer): boolean {
  return a.atMs < b.atMs || (a.atMs === b.atMs && a.key < b.key);
}

function push(heap: Timer[], timer: Timer): void {
  let at = heap.length;
  for (; at > 0 && isBefore(timer, heap[(at - 1) >> 1]!); at = (at - 1) >> 1) heap[at] = heap[(at - 1) >> 1]!;
  heap[at] = timer;
}

function pop(heap: Timer[]): Timer {
  const top = heap[0]!;
  const last = heap.pop()!;
  if (heap.length === 0) return top;
  let at = 0;
  for (let child = 1; child < heap.length; child = 2 * at + 1) {
    if (child + 1 < heap.length && isBefore(heap[child + 1]!, heap[child]!)) child++;
    if (!isBefore(heap[child]!, last)) break;
    heap[at] = heap[child]!;
    at = child;
  }
  heap[at] = last;
  return top;
}
