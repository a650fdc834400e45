import type { Backlog } from "../protocol/output-buffer.ts";

/** A client as the limit sees it. */
export interface Reader {
  /** Bytes that wait for the client. */
  readonly pendingBytes: number;
  /** Disconnects the client, and subtracts its pending bytes from the backlog. */
  disconnect(reason: string): void;
}

/**
 * Limits the events that are queued for all clients together, which may be those of several services. There is no
 * smaller limit for one client: C Corosync has none, and some programs send a lot before they read.
 */
export class BacklogLimit implements Backlog {
  /** The bytes that are queued now. The output buffer of each client keeps its part up to date. */
  bytes = 0;
  /** The clients that `makeRoom` may disconnect. Each server adds and removes its own. */
  readonly readers = new Set<Reader>();

  /** @param setting the name under which the user can change the limit, for the log */
  constructor(
    readonly limitBytes: number,
    readonly setting?: string,
  ) {}

  /** Disconnects clients, longest queue first, until `lengthBytes` more fit or nothing is queued. */
  makeRoom(lengthBytes: number): void {
    const roomBytes = Math.max(0, this.limitBytes - lengthBytes);
    if (this.bytes <= roomBytes) return;
    const advice =
      this.setting === undefined ? "" : `. If the program works as intended, raise ${this.setting}.`;
    const longestQueueFirst = [...this.readers].sort((a, b) => b.pendingBytes - a.pendingBytes);
    for (const reader of longestQueueFirst) {
      reader.disconnect(
        `the client is not reading its events fast enough: ${reader.pendingBytes} bytes are queued for it, and the limit for all clients is ${this.limitBytes} bytes${advice}`,
      );
      if (this.bytes <= roomBytes) return;
    }
  }
}
