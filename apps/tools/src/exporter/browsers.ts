import type { ServerResponse } from "node:http";

/** The maximum number of pages open at the same time. */
const BROWSERS_MAX = 100;
/** A browser with more unread data than this is disconnected. */
const UNREAD_MAX_BYTES = 256 * 1024;

/** Broadcasts messages to the connected browsers as server-sent events. */
export class Browsers {
  readonly #responses = new Set<ServerResponse>();

  get count(): number {
    return this.#responses.size;
  }

  /** @param message the first message for this browser, or null if it is to wait for the next broadcast */
  add(response: ServerResponse, message: unknown): void {
    if (this.count >= BROWSERS_MAX) {
      response
        .writeHead(503, { "content-type": "text/plain" })
        .end("Too many browser tabs have the cluster's web page open.\n");
      return;
    }
    response.writeHead(200, { "content-type": "text/event-stream", "cache-control": "no-store" });
    if (message === null) response.flushHeaders();
    else response.write(eventText(message));
    response.on("close", () => this.#responses.delete(response));
    this.#responses.add(response);
  }

  broadcast(message: unknown): void {
    const text = eventText(message);
    for (const response of this.#responses) {
      // The browser reconnects by itself if it is still there.
      if (response.writableLength > UNREAD_MAX_BYTES) response.destroy();
      else response.write(text);
    }
  }

  /** Ends all connections. */
  close(): void {
    for (const response of this.#responses) response.destroy();
  }
}

function eventText(message: unknown): string {
  return `data: ${JSON.stringify(message)}\n\n`;
}
