import type { ByteChannel } from "../../protocol/byte-channel.ts";

/** Each event is announced on the socket with one byte, whose value does not matter. */
const NOTIFICATIONS = new Uint8Array(64 * 1024);

/**
 * Tells a libqb client about the events in its ring buffer. Only one write to the socket is pending at a time, and later
 * events are announced together after it, because each unread write occupies a buffer of the kernel.
 */
export class EventAnnouncer {
  readonly #socket: ByteChannel;
  #state: "idle" | "writing" | "closed" = "idle";
  #unannounced = 0;

  constructor(socket: ByteChannel) {
    this.#socket = socket;
  }

  announce(eventCount: number): void {
    this.#unannounced += eventCount;
    this.#write();
  }

  /** Records that the pending write to the socket has completed. */
  written(): void {
    if (this.#state === "writing") this.#state = "idle";
    this.#write();
  }

  close(): void {
    this.#state = "closed";
  }

  #write(): void {
    if (this.#state !== "idle" || this.#unannounced === 0) return;
    const count = Math.min(this.#unannounced, NOTIFICATIONS.length);
    this.#unannounced -= count;
    this.#state = "writing";
    this.#socket.write(NOTIFICATIONS.subarray(0, count));
  }
}
