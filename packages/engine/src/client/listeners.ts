import { checkArgument, FUNCTION, signalOf, whenAborted } from "@corosync/support";

/** An event with a discriminating `type`. */
export interface TypedEvent {
  readonly type: string;
}

/** The types of a union of events. */
export type EventType<E extends TypedEvent> = E extends TypedEvent ? E["type"] : never;

/** What a listener for that type receives: the events of the union that have it, or the error that ended them. */
export type EventOf<E extends TypedEvent, T extends string> =
  Extract<E, { readonly type: T }> | (T extends "error" ? Error : never);

/** Options for adding a listener. */
export interface ListenOptions {
  /** The listener is removed when this signal aborts. */
  readonly signal?: AbortSignal;
}

/** Listeners by event type, called in the order in which they were added. */
export class Listeners<E extends TypedEvent> {
  readonly #byType = new Map<string, Set<(event: never) => void>>();

  /** Whether there are no listeners, apart from those for `error`. */
  get isEmpty(): boolean {
    return this.#byType.size === (this.has("error") ? 1 : 0);
  }

  has(type: string): boolean {
    return this.#byType.has(type);
  }

  /** Calls `listener` with each event of that type. Returns a function that removes the listener. */
  on<T extends EventType<E> | "error">(
    type: T,
    listener: (event: EventOf<E, T>) => void,
    options?: ListenOptions,
  ): () => void {
    checkArgument("listener", listener, FUNCTION);
    const signal = signalOf(options);
    if (signal?.aborted === true) return () => undefined;
    // A listener that is added twice is called twice, and each registration is removed separately.
    const own = (event: EventOf<E, T>) => listener(event);
    const listeners = this.#byType.get(type) ?? new Set();
    listeners.add(own);
    this.#byType.set(type, listeners);
    const off = () => {
      forget();
      const wasListening = listeners.delete(own);
      if (wasListening && listeners.size === 0) this.#byType.delete(type);
    };
    const forget = whenAborted(signal, off);
    return off;
  }

  /** Calls the event's listeners. Their exceptions surface as uncaught, and do not affect the connection. */
  emit(event: E): void {
    this.#call(event.type, event);
  }

  /** Calls the listeners for `error`. @throws the error if there are none, as Node's emitters do */
  emitError(error: Error): void {
    if (!this.has("error")) throw error;
    this.#call("error", error);
  }

  #call(type: string, event: E | Error): void {
    const listeners = this.#byType.get(type);
    if (listeners === undefined) return;
    for (const listener of [...listeners]) {
      try {
        (listener as (event: E | Error) => void)(event);
      } catch (error) {
        queueMicrotask(() => {
          throw error;
        });
      }
    }
  }
}
