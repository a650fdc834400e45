/**
 * The timers of a service. They count one of two times:
 *
 * - Most timers count the monotonic time (plan/agreed-time.ts), which includes outages.
 * - A timer with `pauses` counts the *serving time*. That time advances with the entries, but not with the entry that
 *   starts a round, and by at most `STEP_MS_MAX` with any other entry. While such a timer is pending, a serving round
 *   has an entry every `HEARTBEAT_MS`. So a longer gap between two entries is an outage, whatever its cause.
 *
 * Example: a lease has 5 s left when all nodes are frozen for a minute. The next entry counts 2 s, so the renewal that has
 * waited meanwhile is in time.
 */
import type { Caller } from "../definition/definition.ts";

const HEARTBEAT_MS = 1000;
const STEP_MS_MAX = 2 * HEARTBEAT_MS;

export interface Timer {
  readonly key: string;
  /** The monotonic time or the serving time at which the timer is due. */
  readonly atMs: number;
  /** The command that the timer runs, in the format of a call: its name, a space, and the serialized argument. */
  readonly text: string;
  readonly caller: Caller;
  readonly pauses?: true;
}

/** The pending timers of a service. The queue is plain data, so that it can be copied with the state. */
export interface TimerQueue {
  readonly byKey: Map<string, Timer>;
  /**
   * A binary min-heap of the timers, by due time and then by key. A timer that has been cancelled or replaced stays in
   * the heap until it reaches the top, or until such timers outnumber the others.
   */
  heap: Timer[];
  /** The same for the timers that have `pauses`. */
  pausingHeap: Timer[];
  /** The serving time. It begins with the first timer that needs it. */
  servingMs?: number;
  /** The timers that are due, but whose command is held back, or is missing on some node. Each round tries them again. */
  readonly parked: Timer[];
}

export function emptyTimerQueue(): TimerQueue {
  return { byKey: new Map(), heap: [], pausingHeap: [], parked: [] };
}

/** The timers in a snapshot. Older formats have further fields, which repeat the same timers. */
export type StoredTimers = Pick<TimerQueue, "byKey" | "servingMs">;

export function storedTimersOf({ byKey, servingMs }: StoredTimers): StoredTimers {
  return servingMs === undefined ? { byKey } : { byKey, servingMs };
}

/** Returns the queue of a snapshot's timers. None of them is parked, as at the start of each round. */
export function timerQueueOf(stored: StoredTimers): TimerQueue {
  const queue = { ...emptyTimerQueue(), ...storedTimersOf(stored) };
  for (const timer of queue.byKey.values()) push(heapOf(queue, timer), timer);
  return queue;
}

export function setTimer(queue: TimerQueue, timer: Timer): void {
  if (timer.pauses) queue.servingMs ??= 0;
  queue.byKey.set(timer.key, timer);
  push(heapOf(queue, timer), timer);
  tidy(queue);
}

/** Adds the timers of another partition, unless their keys are taken. Each keeps its remaining time. */
export function mergeTimers(queue: TimerQueue, other: TimerQueue): void {
  const shiftMs = (queue.servingMs ?? 0) - (other.servingMs ?? 0);
  for (const timer of other.byKey.values())
    if (!queue.byKey.has(timer.key))
      setTimer(queue, timer.pauses ? { ...timer, atMs: Math.max(0, timer.atMs + shiftMs) } : timer);
}

/** @param elapsedMs the time since the previous entry of the same round */
export function advanceServingTime(queue: TimerQueue, elapsedMs: number): void {
  if (queue.servingMs !== undefined) queue.servingMs += Math.min(elapsedMs, STEP_MS_MAX);
}

export function cancelTimer(queue: TimerQueue, key: string): boolean {
  const existed = queue.byKey.delete(key);
  tidy(queue);
  return existed;
}

/** Returns the timer that is due first at the monotonic time `nowMs`, unless that timer is parked. */
export function firstTimer(queue: TimerQueue, nowMs: number): Timer | undefined {
  const [counting, pausing] = [queue.heap[0], queue.pausingHeap[0]];
  if (counting === undefined || pausing === undefined) return counting ?? pausing;
  return remainingMs(queue, pausing, nowMs) < remainingMs(queue, counting, nowMs) ? pausing : counting;
}

export function remainingMs({ servingMs = 0 }: TimerQueue, { atMs, pauses }: Timer, nowMs: number): number {
  return atMs - (pauses ? servingMs : nowMs);
}

/** Returns the monotonic time at which the timers need the next entry, or undefined if they need none. */
export function nextEntryMs(queue: TimerQueue, nowMs: number): number | undefined {
  const first = firstTimer(queue, nowMs);
  if (first === undefined) return undefined;
  const delayMs = remainingMs(queue, first, nowMs);
  return nowMs + (queue.pausingHeap.length > 0 ? Math.min(delayMs, HEARTBEAT_MS) : delayMs);
}

/** Keeps the result of `firstTimer`, but sets it aside until `unparkTimers` is called. */
export function parkTimer(queue: TimerQueue, first: Timer): void {
  queue.parked.push(pop(heapOf(queue, first)));
  tidy(queue);
}

export function unparkTimers(queue: TimerQueue): void {
  for (const timer of queue.parked.splice(0)) if (isPending(queue, timer)) push(heapOf(queue, timer), timer);
}

/** Returns false if the timer has run, or has been cancelled or replaced. */
export function isPending({ byKey }: TimerQueue, timer: Timer): boolean {
  return byKey.get(timer.key) === timer;
}

function heapOf(queue: TimerQueue, { pauses }: Timer): Timer[] {
  return pauses ? queue.pausingHeap : queue.heap;
}

function tidy(queue: TimerQueue): void {
  queue.heap = tidied(queue, queue.heap);
  queue.pausingHeap = tidied(queue, queue.pausingHeap);
}

/** Makes sure that the top of a heap is a pending timer, and that the heap has at most twice as many timers as are pending. */
function tidied(queue: TimerQueue, untidy: Timer[]): Timer[] {
  // A sorted array is a valid heap.
  const heap =
    untidy.length > 2 * queue.byKey.size
      ? untidy.filter((timer) => isPending(queue, timer)).sort((a, b) => (isBefore(a, b) ? -1 : 1))
      : untidy;
  while (heap.length > 0 && !isPending(queue, heap[0]!)) pop(heap);
  return heap;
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
