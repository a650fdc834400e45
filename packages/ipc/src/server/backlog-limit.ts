import type { Backlog } from "../protocol/output-buffer.ts";

/** A client whose queued events count towards a `BacklogLimit`. */
export interface Reader {
  /** The number of bytes that are queued for this client. */
  readonly pendingBytes: number;
  /** Disconnects the client, and subtracts its pending bytes from the backlog. */
  disconnect(reason: string): void;
}

/**
 * Limits the total size of the events that are queued for all clients together. Several services may share one limit.
 * There is no smaller limit for a single client, because C Corosync has none, and some programs send a lot of data
 * before they read.
 */
export class BacklogLimit implements Backlog {
  /** The number of bytes that are currently queued for all clients. Each client's output buffer updates this total. */
  bytes = 0;
  /** The clients that `makeRoom` may disconnect. Each server adds and removes its own clients. */
  readonly readers = new Set<Reader>();

  /** @param setting the name of the setting that changes the limit, which is logged when a client is disconnected */
  constructor(
    readonly limitBytes: number,
    readonly setting?: string,
  ) {}

  /**
   * Disconnects clients until another `lengthBytes` bytes fit within the limit, or nothing is queued. The client with
   * the longest queue is disconnected first.
   */
  makeRoom(lengthBytes: number): void {
    const roomBytes = Math.max(0, this.limitBytes - lengthBytes);
    while (this.bytes > roomBytes) {
      const reader = this.#withLongestQueue();
      if (reader === null) return;
      const advice =
        this.setting === undefined ? "" : `. If the program works as intended, raise ${this.setting}.`;
      this.readers.delete(reader);
      reader.disconnect(
        `the client is not reading its events fast enough: ${reader.pendingBytes} bytes are queued for it, and the limit for all clients is ${this.limitBytes} bytes${advice}`,
      );
    }
  }

  #withLongestQueue(): Reader | null {
    let longest: Reader | null = null;
    let mostBytes = 0;
    for (const reader of this.readers) {
      const { pendingBytes } = reader;
      if (pendingBytes <= mostBytes) continue;
      longest = reader;
      mostBytes = pendingBytes;
    }
    return longest;
  }
}
