import { ByteSpan } from "@corosync/codec";
import { Fifo } from "@corosync/support";

interface Waiter {
  readonly resolve: (response: Uint8Array) => void;
  readonly reject: (error: Error) => void;
}

/** Calls that wait for responses, in the order of their requests. */
export class ResponseQueue {
  readonly #waiters = new Fifo<Waiter>();

  get length(): number {
    return this.#waiters.length;
  }

  push(resolve: (response: Uint8Array) => void, reject: (error: Error) => void): void {
    this.#waiters.push({ resolve, reject });
  }

  /** Resolves the oldest call. Returns false if no call is waiting. */
  resolveNext(response: Uint8Array): boolean {
    const waiter = this.#waiters.shift();
    if (waiter === undefined) return false;
    waiter.resolve(response);
    return true;
  }

  rejectAll(error: Error): void {
    while (this.#waiters.length > 0) this.#waiters.shift()?.reject(error);
  }
}

/** Copies of the events that arrived while their receiver was paused, in order. */
export class HeldEvents {
  readonly #events = new Fifo<Uint8Array>();
  #bytes = 0;
  readonly #maxBytes: number;

  constructor(maxBytes: number) {
    this.#maxBytes = maxBytes;
  }

  /** Stores a copy of the event. Returns false and stores nothing if there is no room. */
  keep(event: ByteSpan): boolean {
    if (this.#bytes + event.length > this.#maxBytes) return false;
    this.#bytes += event.length;
    this.#events.push(event.copy());
    return true;
  }

  /** Removes and returns the oldest event. */
  take(): ByteSpan | null {
    const event = this.#events.shift();
    if (event === undefined) return null;
    this.#bytes -= event.length;
    return new ByteSpan(event);
  }
}
