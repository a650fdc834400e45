import { abortable, whenAborted } from "@corosync/codec/internal";
import { CsError } from "@corosync/ipc";
import { type EventOf, type EventType, Listeners, type ListenOptions, type TypedEvent } from "./listeners.ts";

/** The assumed size of an event object without a payload, in bytes. */
export const EVENT_BYTES = 128;
const DEFAULT_MAX_BYTES = 4 * 1024 * 1024;
/** The list is compacted when this many of its events have been consumed. */
const COMPACT_AT = 1024;
/** How long listeners wait for a program that has left an iteration to begin the next. */
const IDLE_TIMEOUT_MS = 1000;

/** A source of events, such as a connection. It is paused while too many events are queued. */
export interface EventFlow {
  /** Stops the events as far as possible. */
  pause(): void;
  /** Resumes the events. */
  resume(): void;
}

/** The buffer limit of an event stream. */
export interface EventStreamOptions<E> {
  /** Bytes of events that may wait before `flow` is paused. Default 4 MiB. */
  readonly maxBytes?: number;
  /** The size of an event, in bytes. Default 128. */
  readonly sizeOf?: (event: E) => number;
}

/** Options for cancelling an iteration. */
export interface IterationOptions {
  /** When this signal aborts, the iteration throws the signal's reason. */
  readonly signal?: AbortSignal;
}

/** Events that a program can receive by iterating or through listeners. */
export interface Events<E extends TypedEvent> extends AsyncIterable<E> {
  /**
   * Calls `listener` with each event of that type, until the returned function is called or the signal aborts. If no
   * iteration has been started, the listeners also receive the events already queued, and no events are kept for an
   * iteration as long as there is a listener.
   */
  on<T extends EventType<E>>(
    type: T,
    listener: (event: EventOf<E, T>) => void,
    options?: ListenOptions,
  ): () => void;
  /**
   * Yields the events in order, from where the last iteration stopped. If there are listeners and no iteration is
   * running, events are kept for the next iteration only up to the buffer limit.
   * @throws CsError CS_ERR_BUSY while another iteration waits; CS_ERR_NO_SPACE, once, when events were dropped
   */
  events(options?: IterationOptions): AsyncGenerator<E, void, undefined>;
  /** Yields all queued events as one array at a time, which needs fewer promises under load. */
  batches(options?: IterationOptions): AsyncGenerator<E[], void, undefined>;
}

/**
 * Queues events between a connection and the program. When more than `maxBytes` are queued, the flow is paused. Further
 * events then wait at the executive, which has its own limits.
 */
export class EventStream<E extends TypedEvent> implements Events<E> {
  readonly #maxBytes: number;
  readonly #sizeOf: (event: E) => number;
  readonly #listeners = new Listeners<E>();
  #flow: EventFlow | null = null;
  #events: E[] = [];
  /** The number of events in the list that have been consumed. */
  #taken = 0;
  #bytes = 0;
  #paused = false;
  #ended = false;
  #error: Error | null = null;
  /** Wakes the iteration that waits. */
  #arrival: (() => void) | null = null;
  /** Whether an iteration has been started, in which case events are kept for the next one. */
  #iterated = false;
  /** The number of running iterations. */
  #iterations = 0;
  #dropScheduled = false;
  /** Whether events were dropped. The next iteration then throws. */
  #missed = false;
  /** Whether the queued events are about to be passed to the first listeners. */
  #replaying = false;

  constructor(options: EventStreamOptions<E> = {}) {
    this.#maxBytes = options.maxBytes ?? DEFAULT_MAX_BYTES;
    this.#sizeOf = options.sizeOf ?? (() => EVENT_BYTES);
  }

  /** Sets the source of the events, which is paused whenever too many are queued. */
  set flow(flow: EventFlow | null) {
    this.#flow = flow;
    if (this.#paused) flow?.pause();
  }

  /** Adds an event. Does nothing after `end`. */
  push(event: E): void {
    if (this.#ended) return;
    if (!this.#listeners.isEmpty && !this.#replaying) {
      this.#listeners.emit(event);
      if (!this.#iterated) return;
    }
    this.#events.push(event);
    this.#bytes += this.#sizeOf(event);
    if (!this.#paused && this.#bytes > this.#maxBytes) {
      this.#paused = true;
      this.#flow?.pause();
      this.#dropWhenIdle();
    }
    this.#wake();
  }

  /** Ends the stream. Queued events can still be read; after them, `error` is thrown if there is one. */
  end(error: Error | null): void {
    if (this.#ended) return;
    this.#ended = true;
    this.#error = error;
    this.#wake();
  }

  on<T extends EventType<E>>(
    type: T,
    listener: (event: EventOf<E, T>) => void,
    options?: ListenOptions,
  ): () => void {
    const off = this.#listeners.on(type, listener, options);
    const isWaiting = this.#taken < this.#events.length && !this.#listeners.isEmpty;
    if (!this.#iterated && !this.#replaying && isWaiting) this.#replay();
    this.#dropWhenIdle();
    return off;
  }

  /** The same as `events()`. */
  [Symbol.asyncIterator](): AsyncGenerator<E, void, undefined> {
    return this.events();
  }

  async *events(options?: IterationOptions): AsyncGenerator<E, void, undefined> {
    this.#begin();
    try {
      while (await this.#arrived(options?.signal)) {
        const event = this.#events[this.#taken];
        // Another iteration was faster.
        if (event === undefined) continue;
        this.#taken++;
        if (this.#taken === this.#events.length || this.#taken >= COMPACT_AT) this.#compact();
        this.#release(this.#sizeOf(event));
        yield event;
      }
    } finally {
      this.#iterations--;
      this.#dropWhenIdle();
    }
  }

  async *batches(options?: IterationOptions): AsyncGenerator<E[], void, undefined> {
    this.#begin();
    try {
      while (await this.#arrived(options?.signal)) {
        const events = this.#takeAll();
        if (events.length > 0) yield events;
      }
    } finally {
      this.#iterations--;
      this.#dropWhenIdle();
    }
  }

  #begin(): void {
    this.#iterated = true;
    if (this.#missed) {
      this.#missed = false;
      throw new CsError("CS_ERR_NO_SPACE", "iterate over events", {
        advice: "Events were dropped because the queue was full and no iteration was running.",
      });
    }
    this.#iterations++;
  }

  /**
   * Drops the queued events if the queue stays full and nobody iterates, so that listeners are not blocked. The delay
   * gives a program that reads in several short iterations time to start the next one.
   */
  #dropWhenIdle(): void {
    const isStuck = () => this.#paused && !this.#listeners.isEmpty && this.#iterations === 0;
    if (!isStuck() || this.#dropScheduled) return;
    this.#dropScheduled = true;
    setTimeout(() => {
      this.#dropScheduled = false;
      if (!isStuck()) return;
      this.#iterated = false;
      this.#missed = true;
      this.#takeAll();
    }, IDLE_TIMEOUT_MS).unref();
  }

  /** Passes the queued events to the listeners in a microtask, so that all listeners added together get them. */
  #replay(): void {
    this.#replaying = true;
    queueMicrotask(() => {
      this.#replaying = false;
      const waiting = this.#iterated ? this.#events.slice(this.#taken) : this.#takeAll();
      for (const event of waiting) this.#listeners.emit(event);
    });
  }

  /** Waits for an event (true) or the end (false). @throws the stream's error, or the signal's reason */
  async #arrived(signal: AbortSignal | undefined): Promise<boolean> {
    signal?.throwIfAborted();
    while (this.#taken === this.#events.length) {
      if (this.#ended && this.#error !== null) throw this.#error;
      if (this.#ended) return false;
      if (this.#arrival !== null)
        throw new CsError("CS_ERR_BUSY", "iterate over events", {
          advice: "Another iteration is already waiting for the next event.",
        });
      await this.#nextArrival(signal);
    }
    return true;
  }

  async #nextArrival(signal: AbortSignal | undefined): Promise<void> {
    let wake: () => void = () => undefined;
    const arrival = new Promise<void>((resolve) => {
      wake = resolve;
    });
    this.#arrival = wake;
    const leave = () => {
      if (this.#arrival === wake) this.#arrival = null;
    };
    // Stop waiting synchronously, so that another iteration may begin in the same turn.
    const forget = whenAborted(signal, leave);
    try {
      await abortable(arrival, signal);
    } finally {
      forget();
      leave();
    }
  }

  #wake(): void {
    this.#arrival?.();
  }

  #takeAll(): E[] {
    const all = this.#taken === 0 ? this.#events : this.#events.slice(this.#taken);
    this.#events = [];
    this.#taken = 0;
    this.#release(this.#bytes);
    return all;
  }

  #compact(): void {
    this.#events.splice(0, this.#taken);
    this.#taken = 0;
  }

  #release(bytes: number): void {
    this.#bytes -= bytes;
    if (!this.#paused || this.#bytes > this.#maxBytes / 2) return;
    this.#paused = false;
    this.#flow?.resume();
  }
}
