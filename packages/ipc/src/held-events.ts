import { ByteSpan } from "@corosync/codec";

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
