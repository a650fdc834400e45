import { CsError } from "@corosync/ipc";
import { abortable, whenAborted } from "@corosync/support";

/** The list is compacted when at least this many, and half, of its events have been taken. */
const COMPACT_AT = 1024;

/** A source of events, such as a connection. It is paused while too many events are queued. */
export interface EventFlow {
  /** Stops the events as far as possible. */
  pause(): void;
  /** Resumes the events. */
  resume(): void;
}

/** A queue of events for one reader at a time. It pauses its source above `maxBytes`, until half of that is left. */
export class EventBuffer<E> {
  readonly #maxBytes: number;
  readonly #sizeOf: (event: E) => number;
  #flow: EventFlow | null = null;
  #events: E[] = [];
  /** The number of events at the start of the list that have been taken. */
  #taken = 0;
  #bytes = 0;
  #isPaused = false;
  /** How the queue has ended, or null while it is open. */
  #end: { readonly error: Error | null } | null = null;
  #wakeReader: (() => void) | null = null;

  constructor(maxBytes: number, sizeOf: (event: E) => number) {
    this.#maxBytes = maxBytes;
    this.#sizeOf = sizeOf;
  }

  set flow(flow: EventFlow | null) {
    this.#flow = flow;
    if (this.#isPaused) flow?.pause();
  }

  get isEmpty(): boolean {
    return this.#taken === this.#events.length;
  }

  get isPaused(): boolean {
    return this.#isPaused;
  }

  get isEnded(): boolean {
    return this.#end !== null;
  }

  push(event: E): void {
    this.#events.push(event);
    this.#bytes += this.#sizeOf(event);
    if (!this.#isPaused && this.#bytes > this.#maxBytes) {
      this.#isPaused = true;
      this.#flow?.pause();
    }
    this.#wakeReader?.();
  }

  /** Queued events can still be taken afterwards. Only the first call counts. */
  end(error: Error | null): void {
    this.#end ??= { error };
    this.#wakeReader?.();
  }

  take(): E | undefined {
    const event = this.#events[this.#taken];
    if (event === undefined) return undefined;
    this.#taken++;
    if (this.isEmpty || this.#taken >= Math.max(COMPACT_AT, this.#events.length / 2)) {
      this.#events.splice(0, this.#taken);
      this.#taken = 0;
    }
    this.#release(this.#sizeOf(event));
    return event;
  }

  takeAll(): E[] {
    const all = this.#taken === 0 ? this.#events : this.peekAll();
    this.#events = [];
    this.#taken = 0;
    this.#release(this.#bytes);
    return all;
  }

  peekAll(): E[] {
    return this.#events.slice(this.#taken);
  }

  /**
   * Resolves with true when there is an event, and with false when the queue is empty and has ended.
   * @throws the error that ended it; CS_ERR_BUSY while another reader waits; the signal's reason
   */
  async waitForEvent(signal: AbortSignal | undefined): Promise<boolean> {
    signal?.throwIfAborted();
    while (this.isEmpty) {
      if (this.#end?.error) throw this.#end.error;
      if (this.isEnded) return false;
      if (this.#wakeReader !== null)
        throw new CsError("CS_ERR_BUSY", "iterate over events", {
          advice: "Another iteration is already waiting for the next event.",
        });
      await this.#nextChange(signal);
    }
    return true;
  }

  async #nextChange(signal: AbortSignal | undefined): Promise<void> {
    let wake: () => void = () => undefined;
    const changed = new Promise<void>((resolve) => {
      wake = resolve;
    });
    this.#wakeReader = wake;
    const stopWaiting = () => {
      if (this.#wakeReader === wake) this.#wakeReader = null;
    };
    // An abort takes effect synchronously, so that another reader may begin in the same turn.
    const forget = whenAborted(signal, stopWaiting);
    try {
      await abortable(changed, signal);
    } finally {
      forget();
      stopWaiting();
    }
  }

  #release(bytes: number): void {
    this.#bytes -= bytes;
    if (!this.#isPaused || this.#bytes > this.#maxBytes / 2) return;
    this.#isPaused = false;
    this.#flow?.resume();
  }
}
