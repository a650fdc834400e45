import { ByteSpan } from "@corosync/codec";
import { signalOf, whenAborted } from "@corosync/support";
import { TimeSlice } from "@corosync/support/system";
import type { ProcessGroups, TotemGroup } from "@corosync/virtual-synchrony";
import { RingError } from "./ring-error.ts";

/** The most calls that may wait for room at a time. */
const WAITING_MAX = 10_000;

interface Waiting {
  readonly bytes: Uint8Array;
  readonly resolve: () => void;
  readonly reject: (reason: unknown) => void;
}

/** Multicasts messages in call order. Calls wait while the ring's queue is critically full. */
export class MulticastQueue {
  readonly #waiting = new Set<Waiting>();
  readonly #slice = new TimeSlice();
  /** Why no more messages are accepted. Its code is CS_ERR_BAD_HANDLE if the node has left without an error. */
  #closed: RingError | null = null;
  #drainScheduled = false;

  constructor(
    readonly groups: ProcessGroups,
    readonly group: TotemGroup,
  ) {
    groups.onQueueLevel((level) => {
      if (level !== "critical" && this.#waiting.size > 0) this.#drainSoon();
    });
  }

  /** Queues at once, or not at all. @throws RingError when the message is too long, or the ring has failed */
  trySend(bytes: Uint8Array): boolean {
    // A program's timers may still send while it shuts down, which is not an error.
    if (this.#closed?.code === "CS_ERR_BAD_HANDLE") return false;
    if (this.#closed !== null) throw this.#closed;
    if (!(bytes instanceof Uint8Array)) throw new TypeError("multicast: the message must be a Uint8Array");
    if (bytes.length > this.groups.maxMessageBytes) {
      const text = `multicast: message of ${bytes.length} bytes exceeds the limit of ${this.groups.maxMessageBytes}`;
      throw new RingError("CS_ERR_TOO_BIG", text);
    }
    if (this.#waiting.size > 0) return false;
    return this.#push(bytes);
  }

  async send(bytes: Uint8Array, options: { readonly signal?: AbortSignal } | undefined): Promise<void> {
    const signal = signalOf(options);
    signal?.throwIfAborted();
    if (this.#closed !== null) throw this.#closed;
    const isQueued = this.trySend(bytes);
    // A program that sends in a loop must let the event loop turn now and then, or the ring would not run.
    if (isQueued) return this.#slice.turnIfDue() ?? undefined;
    if (this.#waiting.size >= WAITING_MAX) {
      throw new RingError(
        "CS_ERR_TRY_AGAIN",
        `multicast: the send queue is full, and ${WAITING_MAX} calls are already waiting for room`,
      );
    }
    await this.#wait(bytes, signal);
  }

  /** Rejects all waiting and future calls. */
  close(error: RingError): void {
    this.#closed ??= error;
    for (const waiting of this.#waiting) waiting.reject(error);
    this.#waiting.clear();
  }

  async #wait(bytes: Uint8Array, signal: AbortSignal | undefined): Promise<void> {
    let forget: () => void = () => undefined;
    try {
      await new Promise<void>((resolve, reject) => {
        const waiting: Waiting = { bytes, resolve, reject };
        this.#waiting.add(waiting);
        forget = whenAborted(signal, () => {
          // Remove it at once, so that an aborted message is never sent.
          const wasWaiting = this.#waiting.delete(waiting);
          if (wasWaiting) reject(signal?.reason);
        });
      });
    } finally {
      forget();
    }
  }

  #push(bytes: Uint8Array): boolean {
    if (this.groups.queueLevel === "critical") return false;
    return this.group.multicast(new ByteSpan(bytes));
  }

  /** Drains in a microtask: the level changes during a token visit, while the queue is being packed. */
  #drainSoon(): void {
    if (this.#drainScheduled) return;
    this.#drainScheduled = true;
    queueMicrotask(() => {
      this.#drainScheduled = false;
      for (const waiting of this.#waiting) {
        const isQueued = this.#push(waiting.bytes);
        if (!isQueued) return;
        this.#waiting.delete(waiting);
        waiting.resolve();
      }
    });
  }
}
