import type { EventLoop } from "../protocol/byte-channel.ts";
import type { Backlog } from "../protocol/output-buffer.ts";

/** A client that has read nothing for this long counts as not reading. */
const INTERVAL_MS = 200;

/** Above this multiple of the limit, even clients that read are disconnected. */
const READING_FACTOR = 2;

/** A client as the monitor sees it. */
export interface Reader {
  /** Bytes that wait for the client. */
  readonly pendingBytes: number;
  /** Whether the client has read anything since the last call. */
  hasRead(): boolean;
  disconnect(reason: string): void;
}

/**
 * Limits the total output queued for all clients of a service. Above the limit, clients that read nothing for a whole
 * interval are disconnected, longest queue first, so a client that reads survives a burst. Above twice the limit, any
 * client may be disconnected, because a thousand slow readers would exhaust the memory.
 */
export class BacklogMonitor {
  readonly backlog: Backlog = { bytes: 0 };
  #watching = false;

  constructor(
    readonly limitBytes: number,
    readonly readers: Iterable<Reader>,
    readonly loop: EventLoop,
  ) {}

  /** Enforces the limit. Call it once per turn. */
  check(): void {
    if (this.backlog.bytes <= this.limitBytes) return;
    this.#disconnectUntil(this.readers, READING_FACTOR * this.limitBytes, "it reads too slowly");
    if (this.#watching || this.backlog.bytes <= this.limitBytes) return;
    this.#watching = true;
    for (const reader of this.readers) reader.hasRead();
    // Wait one more turn: after this process was stalled, the timer fires before the clients' reads are reported.
    this.loop.setTimer(INTERVAL_MS, () => this.loop.schedule(() => this.#recheck()));
  }

  #recheck(): void {
    this.#watching = false;
    const idle = [...this.readers].filter((reader) => !reader.hasRead() && reader.pendingBytes > 0);
    this.#disconnectUntil(idle, this.limitBytes, "it does not read");
    this.check();
  }

  /** Disconnects clients, longest queue first, until the total is at most `limitBytes`. */
  #disconnectUntil(readers: Iterable<Reader>, limitBytes: number, fault: string): void {
    if (this.backlog.bytes <= limitBytes) return;
    for (const reader of [...readers].sort((a, b) => b.pendingBytes - a.pendingBytes)) {
      if (this.backlog.bytes <= limitBytes) return;
      const { pendingBytes } = reader;
      reader.disconnect(
        `${fault}: ${pendingBytes} bytes are queued for it, and more than ${limitBytes} for all clients`,
      );
    }
  }
}
