import { CsError } from "@corosync/ipc";
import { signalOf } from "@corosync/support";
import { TimeSlice } from "@corosync/support/system";
import { EventBuffer, type EventFlow } from "./event-buffer.ts";
import { type EventOf, type EventType, Listeners, type ListenOptions, type TypedEvent } from "./listeners.ts";

/** The assumed size of an event object without a payload, in bytes. */
export const EVENT_BYTES = 128;
const DEFAULT_MAX_BYTES = 4 * 1024 * 1024;
/** How long listeners wait for a program that has left an iteration to begin the next. */
const IDLE_TIMEOUT_MS = 1000;

/** Whether the program iterates over a stream, which decides whether events that listeners got are queued too. */
type Iteration =
  | { readonly name: "notBegun" }
  /** Events are kept for the next iteration even while `running`, the number of iterations, is 0. */
  | { readonly name: "begun"; running: number }
  /** The program stopped iterating and the queue was dropped. The next iteration throws. */
  | { readonly name: "abandoned" };

/** Options that control how an event stream buffers events that the program has not read yet. */
export interface EventStreamOptions<E> {
  /** The total size of unread events, in bytes, above which the stream pauses its source. Defaults to 4 MiB. */
  readonly maxBytes?: number;
  /** Returns the size that an event counts towards `maxBytes`. By default every event counts as 128 bytes. */
  readonly sizeOf?: (event: E) => number;
  /**
   * Called for an event whose type has no listener, but only while the program has other listeners and is not iterating
   * over the events.
   */
  readonly unhandled?: (event: E) => void;
  /**
   * If true, an iteration reads a full queue without yielding to the event loop. Use it for a source that cannot wait.
   * Defaults to false.
   */
  readonly drainsWhenFull?: boolean;
}

/** Options for cancelling an iteration. */
export interface IterationOptions {
  /** When this signal aborts, the iteration throws the signal's reason. */
  readonly signal?: AbortSignal;
}

/** A stream of events, which a program can receive with `for await` or through listeners. */
export interface Events<E extends TypedEvent> extends AsyncIterable<E> {
  /**
   * Adds a listener for the events of the given type, and returns a function that removes the listener. The listener is
   * also removed when `options.signal` aborts.
   *
   * If no iteration has been started, the listeners also receive the events that are already queued. In that case no
   * events are kept for a later iteration as long as there is a listener.
   *
   * A listener for `error` receives the error that ends the stream, and does not affect iteration. If the stream has
   * listeners but none for `error`, and no iteration is running, that error is thrown as an uncaught exception.
   */
  on<T extends EventType<E> | "error">(
    type: T,
    listener: (event: EventOf<E, T>) => void,
    options?: ListenOptions,
  ): () => void;
  /**
   * Yields the events in order, continuing where the previous iteration stopped. While there are listeners and no
   * iteration is running, events are kept for the next iteration only up to the buffer limit.
   *
   * @throws CsError CS_ERR_BUSY if another iteration is waiting for an event; CS_ERR_NO_SPACE, once, if events were
   *   dropped
   */
  events(options?: IterationOptions): AsyncGenerator<E, void, undefined>;
  /**
   * Yields the events in arrays, each of which holds all events that are queued at that moment. Under load this creates
   * fewer promises than `events`.
   */
  batches(options?: IterationOptions): AsyncGenerator<E[], void, undefined>;
}

/**
 * Queues events between a connection and the program. When more than `maxBytes` are queued, the flow is paused. Further
 * events then wait at the executive, which has its own limits.
 */
export class EventStream<E extends TypedEvent> implements Events<E> {
  readonly #buffer: EventBuffer<E>;
  readonly #listeners = new Listeners<E>();
  readonly #slice = new TimeSlice();
  #iteration: Iteration = { name: "notBegun" };
  #idleTimer: NodeJS.Timeout | null = null;
  /** Whether the queued events are about to be passed to the first listeners. New events are queued after them. */
  #isReplayScheduled = false;
  /** The error that ended the stream, until the program has been told. */
  #unreported: Error | null = null;
  readonly #options: EventStreamOptions<E>;

  constructor(options: EventStreamOptions<E> = {}) {
    const { maxBytes = DEFAULT_MAX_BYTES, sizeOf = () => EVENT_BYTES } = options;
    this.#options = options;
    this.#buffer = new EventBuffer(maxBytes, sizeOf);
  }

  /** Sets the source of the events, which is paused whenever too many are queued. */
  set flow(flow: EventFlow | null) {
    this.#buffer.flow = flow;
  }

  /** Adds an event. Does nothing after `end`. */
  push(event: E): void {
    if (this.#buffer.isEnded) return;
    if (!this.#isReplayScheduled) {
      const isConsumed = !this.#listeners.isEmpty && this.#iteration.name !== "begun";
      this.#emit(event);
      if (isConsumed) return;
    }
    this.#buffer.push(event);
    this.#dropWhenIdle();
  }

  /** Ends the stream. Queued events can still be read; after them, `error` is reported if there is one. */
  end(error: Error | null): void {
    if (this.#buffer.isEnded) return;
    this.#unreported = error;
    this.#reportErrorSoon();
    this.#buffer.end(error);
  }

  /**
   * Passes the error that ended the stream to its listeners, unless the program has already been told.
   * @throws that error if it has no listener
   */
  reportError(): void {
    const error = this.#unreported;
    this.#unreported = null;
    if (error !== null) this.#listeners.emitError(error);
  }

  on<T extends EventType<E> | "error">(
    type: T,
    listener: (event: EventOf<E, T>) => void,
    options?: ListenOptions,
  ): () => void {
    const off = this.#listeners.on(type, listener, options);
    if (this.#iteration.name !== "begun") this.#scheduleReplay();
    this.#dropWhenIdle();
    this.#reportErrorSoon();
    return off;
  }

  /** The same as `events()`. */
  [Symbol.asyncIterator](): AsyncGenerator<E, void, undefined> {
    return this.events();
  }

  events(options?: IterationOptions): AsyncGenerator<E, void, undefined> {
    return this.#iterate(() => this.#buffer.take()!, signalOf(options));
  }

  batches(options?: IterationOptions): AsyncGenerator<E[], void, undefined> {
    return this.#iterate(() => this.#buffer.takeAll(), signalOf(options));
  }

  async *#iterate<T>(take: () => T, signal: AbortSignal | undefined): AsyncGenerator<T, void, undefined> {
    const endIteration = this.#beginIteration();
    try {
      while (await this.#buffer.waitForEvent(signal)) {
        const turn = this.#options.drainsWhenFull && this.#buffer.isPaused ? null : this.#slice.turnIfDue();
        if (turn !== null) await turn;
        // Another iteration may have been faster.
        if (!this.#buffer.isEmpty && !signal?.aborted) yield take();
      }
    } catch (error) {
      if (error === this.#unreported) this.#unreported = null;
      throw error;
    } finally {
      endIteration();
    }
  }

  /** Returns the function to call when the iteration ends. */
  #beginIteration(): () => void {
    const wasAbandoned = this.#iteration.name === "abandoned";
    if (this.#iteration.name !== "begun") this.#iteration = { name: "begun", running: 0 };
    if (wasAbandoned) {
      throw new CsError("CS_ERR_NO_SPACE", "iterate over events", {
        advice: "Events were dropped because the queue was full and no iteration was running.",
      });
    }
    const begun = this.#iteration;
    begun.running++;
    return () => {
      begun.running--;
      this.#dropWhenIdle();
      this.#reportErrorSoon();
    };
  }

  /** Whether listeners get no events because the queue is full and nobody reads it. */
  get #blocksListeners(): boolean {
    return this.#buffer.isPaused && this.#hasOnlyListeners;
  }

  get #hasOnlyListeners(): boolean {
    const isIterating = this.#iteration.name === "begun" && this.#iteration.running > 0;
    return !isIterating && !this.#listeners.isEmpty;
  }

  #emit(event: E): void {
    if (this.#listeners.has(event.type)) this.#listeners.emit(event);
    else if (this.#hasOnlyListeners) this.#options.unhandled?.(event);
  }

  /** Reports after a pending replay. Without any listener, the error is left to the iteration. */
  #reportErrorSoon(): void {
    if (this.#unreported === null) return;
    queueMicrotask(() => {
      if (!this.#isReplayScheduled && (this.#listeners.has("error") || this.#hasOnlyListeners))
        this.reportError();
    });
  }

  /**
   * Drops the queued events if they go on blocking the listeners. The delay gives a program that reads in several short
   * iterations time to start the next one.
   */
  #dropWhenIdle(): void {
    if (!this.#blocksListeners) return;
    this.#idleTimer ??= setTimeout(() => {
      this.#idleTimer = null;
      if (!this.#blocksListeners) return;
      this.#iteration = { name: "abandoned" };
      this.#buffer.takeAll();
    }, IDLE_TIMEOUT_MS).unref();
  }

  /** Passes the queued events to the listeners in a microtask, so that all listeners added together get them. */
  #scheduleReplay(): void {
    if (this.#isReplayScheduled || this.#buffer.isEmpty || this.#listeners.isEmpty) return;
    this.#isReplayScheduled = true;
    queueMicrotask(() => {
      this.#isReplayScheduled = false;
      const queued = this.#iteration.name === "begun" ? this.#buffer.peekAll() : this.#buffer.takeAll();
      for (const event of queued) this.#emit(event);
    });
  }
}
