import { TimeSlice } from "@corosync/support/system";
import { EventQueue, type RingEvent, type RingEvents, sizeOf } from "./event-queue.ts";
import { RingError } from "./ring-error.ts";

type Listeners = { readonly [T in keyof RingEvents]: Set<(event: RingEvents[T]) => void> };

/**
 * How the program takes the events. Once it has chosen iteration or listeners, it cannot use the other.
 *
 * - "waiting": it has not chosen yet, and events are queued
 * - "iterated": an iteration takes them from the queue
 * - "flushing": the first listener has been added, and gets the queued events in a microtask
 * - "listened": listeners get each event at once
 */
type Mode = "waiting" | "iterated" | "flushing" | "listened";

/** Queues events for iteration until the first listener is added, then passes them to the listeners. */
export class EventDispatcher {
  readonly #queue: EventQueue;
  readonly #slice = new TimeSlice();
  readonly #listeners: Listeners = { message: new Set(), membership: new Set(), error: new Set() };
  /** The error that ended the ring, until listeners have been told. */
  #unreported: RingError | null = null;
  #mode: Mode = "waiting";
  /**
   * The bytes that the last turn of the event loop added to a queue that was more than half full, less those read
   * since. The reader may work them off before the next turn, which slows the ring to its pace. An older backlog does
   * not count, because waiting for it would stall the ring without need.
   */
  #overdueBytes = 0;

  /** @param maxTurnMs returns how long a reader that has fallen behind may keep the token waiting */
  constructor(
    maxQueuedBytes: number,
    readonly maxTurnMs: () => number,
  ) {
    this.#queue = new EventQueue(maxQueuedBytes);
  }

  /** Passes on or queues an event. Returns false when the queue is over its limit. */
  push(event: RingEvent): boolean {
    if (this.#mode !== "listened") return this.#queue.push(event);
    this.#emit(event.type, event);
    return true;
  }

  end(error: RingError | null): void {
    this.#queue.end(error);
    this.#unreported = error;
    this.#reportErrorSoon();
  }

  on<T extends keyof RingEvents>(type: T, listener: (event: RingEvents[T]) => void): () => void {
    if (this.#mode === "iterated" && type !== "error") {
      throw new RingError("CS_ERR_INVALID_PARAM", "cannot add a listener to a ring that is being iterated");
    }
    if (!Object.hasOwn(this.#listeners, type)) throw new TypeError(`unknown ring event "${type}"`);
    // The wrapper lets the same function be added twice, and removed once for each.
    const take = (event: RingEvents[T]) => listener(event);
    this.#listeners[type].add(take);
    if (this.#mode === "waiting" && type !== "error") {
      this.#mode = "flushing";
      // Flush later, so that listeners of both types that are added together see all queued events.
      queueMicrotask(() => this.#flush());
    }
    this.#reportErrorSoon();
    return () => {
      this.#listeners[type].delete(take);
    };
  }

  async *events(signal: AbortSignal | undefined): AsyncGenerator<RingEvent, void, undefined> {
    if (this.#mode === "flushing" || this.#mode === "listened") {
      throw new RingError("CS_ERR_INVALID_PARAM", "cannot iterate over a ring that has listeners");
    }
    this.#mode = "iterated";
    for (;;) {
      const turn = this.#slice.turnIfDue(this.#overdueBytes > 0 ? this.maxTurnMs() : undefined);
      if (turn !== null) {
        const { excessBytes } = this.#queue;
        await turn;
        this.#overdueBytes = this.#queue.excessBytes - excessBytes;
      }
      const event = await this.#queue.next(signal);
      if (event === null) return;
      this.#overdueBytes -= sizeOf(event);
      yield event;
    }
  }

  #flush(): void {
    this.#mode = "listened";
    for (const event of this.#queue.takeAll()) this.#emit(event.type, event);
  }

  /** Reports after a pending flush. Without any listener, the error is left to the iteration. */
  #reportErrorSoon(): void {
    queueMicrotask(() => {
      const error = this.#unreported;
      const isHandled = this.#listeners.error.size > 0;
      if (error === null || this.#mode === "flushing" || !(isHandled || this.#mode === "listened")) return;
      this.#unreported = null;
      if (!isHandled) throw error;
      this.#emit("error", error);
    });
  }

  /** A listener's exception is rethrown on the next tick, so that it cannot interrupt the protocol. */
  #emit<T extends keyof RingEvents>(type: T, event: RingEvents[T]): void {
    for (const listener of this.#listeners[type]) {
      try {
        listener(event);
      } catch (error) {
        process.nextTick(() => {
          throw error;
        });
      }
    }
  }
}
