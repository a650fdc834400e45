import { ByteSpan } from "@corosync/codec";

/** The list of waiters is compacted when this many of them have been resolved. */
const COMPACT_AT = 4096;

interface Waiter {
  readonly resolve: (response: Uint8Array) => void;
  readonly reject: (error: Error) => void;
}

/** Calls that wait for responses, in the order of their requests. */
export class ResponseQueue {
  #waiters: Waiter[] = [];
  #next = 0;

  get length(): number {
    return this.#waiters.length - this.#next;
  }

  push(resolve: (response: Uint8Array) => void, reject: (error: Error) => void): void {
    this.#waiters.push({ resolve, reject });
  }

  /** Resolves the oldest call. Returns false if no call is waiting. */
  resolveNext(response: Uint8Array): boolean {
    const waiter = this.#waiters[this.#next];
    if (waiter === undefined) return false;
    this.#next++;
    if (this.#next === this.#waiters.length || this.#next === COMPACT_AT) {
      this.#waiters = this.#waiters.slice(this.#next);
      this.#next = 0;
    }
    waiter.resolve(response);
    return true;
  }

  rejectAll(error: Error): void {
    const waiters = this.#waiters;
    const first = this.#next;
    this.#waiters = [];
    this.#next = 0;
    for (let index = first; index < waiters.length; index++) waiters[index]!.reject(error);
  }
}

/** Copies of the events that arrived while their receiver was paused, in order. */
export class HeldEvents {
  #events: Uint8Array[] = [];
  #next = 0;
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
    const event = this.#events[this.#next];
    if (event === undefined) return null;
    this.#next++;
    this.#bytes -= event.length;
    if (this.#next === this.#events.length) {
      this.#events = [];
      this.#next = 0;
    }
    return new ByteSpan(event);
  }
}
