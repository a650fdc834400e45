import { EventQueue, type RingEvent, type RingEvents } from "./event-queue.ts";
import { RingError } from "./ring-error.ts";

type Listener = (event: RingEvent) => void;

/** Queues events for iteration until the first listener is added, then passes them to the listeners. */
export class EventDispatcher {
  readonly #queue: EventQueue;
  readonly #listeners = { message: new Set<Listener>(), membership: new Set<Listener>() };
  #mode: "waiting" | "iterated" | "flushing" | "listened" = "waiting";

  constructor(maxQueuedBytes: number) {
    this.#queue = new EventQueue(maxQueuedBytes);
  }

  /** Passes on or queues an event. Returns false when the queue is over its limit. */
  push(event: RingEvent): boolean {
    if (this.#mode !== "listened") return this.#queue.push(event);
    this.#emit(event);
    return true;
  }

  end(error: RingError | null): void {
    this.#queue.end(error);
  }

  on<T extends keyof RingEvents>(type: T, listener: (event: RingEvents[T]) => void): () => void {
    if (this.#mode === "iterated") {
      throw new RingError("CS_ERR_INVALID_PARAM", "cannot add a listener to a ring that is being iterated");
    }
    if (!Object.hasOwn(this.#listeners, type)) throw new TypeError(`unknown ring event "${type}"`);
    const take: Listener = (event) => {
      if (isOfType(event, type)) listener(event);
    };
    this.#listeners[type].add(take);
    if (this.#mode === "waiting") {
      this.#mode = "flushing";
      // Flush later, so that listeners of both types that are added together see all queued events.
      queueMicrotask(() => this.#flush());
    }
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
      const event = await this.#queue.next(signal);
      if (event === null) return;
      yield event;
    }
  }

  #flush(): void {
    this.#mode = "listened";
    for (const event of this.#queue.takeAll()) this.#emit(event);
  }

  /** A listener's exception is rethrown on the next tick, so that it cannot interrupt the protocol. */
  #emit(event: RingEvent): void {
    for (const listener of this.#listeners[event.type]) {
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

function isOfType<T extends keyof RingEvents>(event: RingEvent, type: T): event is RingEvent & RingEvents[T] {
  return event.type === type;
}
