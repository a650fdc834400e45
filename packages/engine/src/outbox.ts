import { ByteSpan } from "@corosync/codec";
import type { ServiceHost } from "./engine.ts";

/** A message that is waiting to be multicast. `fn` is the index of its handler in the engine's `messages`. */
export interface OutgoingMessage {
  readonly fn: number;
  /** Builds the message just before it is sent. The host fills in the first 16 bytes. */
  readonly message: () => Uint8Array;
}

/**
 * Multicasts the waiting messages in order, and removes each sent message from the list. Use it in a synchronization
 * when a node's state takes more than one message.
 *
 * @returns true if all messages were sent, or false if the ring's send queue is full and some remain
 */
export function multicastAll(host: ServiceHost, waiting: OutgoingMessage[]): boolean {
  let sentCount = 0;
  try {
    for (const { fn, message } of waiting) {
      const isSent = host.multicast(fn, new ByteSpan(message()));
      if (!isSent) return false;
      sentCount++;
    }
    return true;
  } finally {
    // Removing the messages one by one would move the rest of the list each time.
    waiting.splice(0, sentCount);
  }
}

/**
 * A queue of messages that are multicast in order, as soon as the ring's send queue has room and no synchronization is
 * running. Use it for messages that no client can retry, such as the notice that a client has died. The queue is
 * unbounded, so the engine must limit how many messages it posts.
 */
export class Outbox {
  readonly #host: ServiceHost;
  readonly #waiting: OutgoingMessage[] = [];
  /** Whether a retry is scheduled for after the next token. */
  #isRetryScheduled = false;

  constructor(host: ServiceHost) {
    this.#host = host;
  }

  get length(): number {
    return this.#waiting.length;
  }

  /**
   * Queues a message for the handler `messages[fn]`. The function `message` builds the bytes just before they are sent,
   * and the host fills in the first 16 bytes.
   */
  post(fn: number, message: () => Uint8Array): void {
    this.#waiting.push({ fn, message });
    if (this.#waiting.length === 1) this.flush();
  }

  /** Sends the queued messages. The engine must call this from `synchronized`. */
  flush(): void {
    const needsRetry = !this.#send();
    if (!needsRetry || this.#isRetryScheduled) return;
    this.#isRetryScheduled = true;
    this.#host.afterToken(() => {
      const isDone = this.#send();
      if (isDone) this.#isRetryScheduled = false;
      return isDone;
    });
  }

  /** @returns false if sending must be retried after the next token */
  #send(): boolean {
    // No retry is needed during a synchronization, because the engine calls `flush` at its end.
    if (this.#host.synchronizing) return true;
    return multicastAll(this.#host, this.#waiting);
  }
}
