import { setImmediate as nextTurn } from "node:timers/promises";
import { Violation } from "../checkers/violation.ts";
import { EventQueue } from "./event-queue.ts";

/** Enough for every node to send several packets to every other one at the same moment. */
const QUEUED_EVENTS_PER_PAIR = 100;
const QUEUED_EVENTS = 50_000;
/** The limit on events in a second of virtual time. A cluster of 384 nodes under load has two million. */
const MAX_EVENTS_PER_SECOND = 20_000_000;
/** How many promises that depend on each other can settle before the next event. */
const PROMISE_HOPS = 4;
/** Events between two turns of the real event loop. */
const REAL_TURN_EVENTS = 0x20000;

const SETTLED = Promise.resolve();

/** Runs the queued events in the order of virtual time, and lets promises settle between them. */
export class Scheduler {
  readonly queue = new EventQueue();
  #failure: Error | null = null;
  #settling = true;
  /** The number of tasks that events wait for. */
  #holds = 0;
  #nextRealTurn = REAL_TURN_EVENTS;
  /** The time and the event count at the start of the second that is being measured. */
  #secondBeganMs = 0;
  #secondBeganEvents = 0;
  readonly #maxQueuedEvents: number;
  readonly #maxEvents: number;

  /** @param maxEvents the limit on the events of the whole run, which is checked only at turns of the real event loop */
  constructor(nodeCount = 32, maxEvents = Number.POSITIVE_INFINITY) {
    this.#maxEvents = maxEvents;
    this.#maxQueuedEvents = QUEUED_EVENTS + QUEUED_EVENTS_PER_PAIR * nodeCount ** 2;
  }

  get nowMs(): number {
    return this.queue.nowMs;
  }

  /** Lets pending promise callbacks run before the next event. */
  settlePromises(): void {
    this.#settling = true;
  }

  /** Runs a task that awaits nothing but promises, however many, and lets no event happen until it is done. */
  async hold(task: () => Promise<void>): Promise<void> {
    this.#holds++;
    this.settlePromises();
    try {
      await task();
    } finally {
      this.#holds--;
    }
  }

  /** Ends the run with this error, unless it has already failed. */
  fail(error: unknown): void {
    this.#failure ??= error instanceof Error ? error : new Error(String(error));
  }

  /**
   * Advances the time to `endMs`, or until `done` returns true. `done` is called after each event.
   * @returns whether `done` returned true
   * @throws the error of a failed callback, or a violation if events multiply without end
   */
  async runUntil(endMs: number, done: (() => boolean) | null = null): Promise<boolean> {
    const { queue } = this;
    while (queue.nextMs <= endMs) {
      if (await this.#runUntilRealTurn(endMs, done)) return true;
      if (queue.events < this.#nextRealTurn) continue;
      this.#nextRealTurn = queue.events + REAL_TURN_EVENTS;
      this.#checkProgress();
      await nextTurn();
      if (this.#failure !== null) throw this.#failure;
    }
    queue.nowMs = endMs;
    return false;
  }

  /**
   * Runs events, and waits a fixed number of microtasks for promises to settle. Microtasks run in order, so this is as
   * deterministic as a turn of the event loop and much cheaper. It follows every turn of a node, and therefore uses a
   * callback, which costs half as much as an `await`.
   */
  #runUntilRealTurn(endMs: number, done: (() => boolean) | null): Promise<boolean> {
    const { queue } = this;
    return new Promise((resolve, reject) => {
      let finished = false;
      let hops = 0;
      const goOn = (): void => {
        if (hops > 0 || this.#holds > 0) {
          if (this.#holds === 0) hops--;
          void SETTLED.then(goOn);
        } else if (this.#failure !== null) reject(this.#failure);
        else if (finished || queue.nextMs > endMs || queue.events >= this.#nextRealTurn) resolve(finished);
        else run();
      };
      const run = (): void => {
        try {
          finished = this.#runSome(endMs, done);
        } catch (error) {
          this.fail(error);
        }
        if (this.#settling) hops = PROMISE_HOPS;
        this.#settling = false;
        goOn();
      };
      goOn();
    });
  }

  /** Runs events until promises must settle or the real event loop is due. Returns true if `done` did. */
  #runSome(endMs: number, done: (() => boolean) | null): boolean {
    const { queue } = this;
    while (queue.nextMs <= endMs && queue.events < this.#nextRealTurn) {
      queue.step();
      if (done?.() === true) return true;
      if (this.#settling || this.#failure !== null) return false;
    }
    return false;
  }

  /**
   * Stops a run in which packets cause ever more packets: memory would fill, or virtual time would hardly advance.
   */
  #checkProgress(): void {
    const { length, events, nowMs } = this.queue;
    const at = `${(nowMs / 1000).toFixed(3)} s`;
    if (length > this.#maxQueuedEvents)
      throw new Violation("progress", `${length} events are queued at ${at}`);
    if (events > this.#maxEvents)
      throw new Violation("progress", `more than ${this.#maxEvents} events by ${at}`);
    const happened = events - this.#secondBeganEvents;
    if (happened > MAX_EVENTS_PER_SECOND)
      throw new Violation("progress", `${happened} events in the last second before ${at}`);
    if (nowMs < this.#secondBeganMs + 1000) return;
    this.#secondBeganMs = nowMs;
    this.#secondBeganEvents = events;
  }
}
