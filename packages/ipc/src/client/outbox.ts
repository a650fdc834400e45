import type { ByteChannel } from "../protocol/byte-channel.ts";
import type { Outbox } from "../protocol/connection.ts";
import type { OutputBuffer } from "../protocol/output-buffer.ts";
import { atExit, type ExitTask } from "./at-exit.ts";

interface Waiter extends PromiseWithResolvers<void> {
  /** The position in the output up to which the waiter's requests reach. */
  endBytes: number;
}

/** Tracks which of a connection's requests have left this process. Positions count the bytes of its whole output. */
export class ClientOutbox implements Outbox, ExitTask {
  readonly stallTimeoutMs: number;
  readonly #output: OutputBuffer;
  readonly #channel: ByteChannel;
  readonly #wake: () => void;
  /** Ordered by position. */
  readonly #waiters: Waiter[] = [];
  /** The waiter that further calls share, because their requests will be written together. */
  #shared: Waiter | null = null;
  /** The position up to which the output must be written before the process exits. */
  #dueBytes = 0;
  #cancelAtExit: (() => void) | null = null;
  /** Why the connection sends nothing more. */
  #failure: Error | null = null;

  /** @param wake makes the connection send and receive soon, and then call `batchEnded` */
  constructor(output: OutputBuffer, channel: ByteChannel, wake: () => void, stallTimeoutMs: number) {
    this.#output = output;
    this.#channel = channel;
    this.#wake = wake;
    this.stallTimeoutMs = stallTimeoutMs;
  }

  /** Whether a caller is waiting for the server to read. */
  get isBlocked(): boolean {
    return this.#waiters.length > 0 && this.#channel.isFull === true;
  }

  flushed(): Promise<void> {
    const { endBytes, writtenBytes } = this.#output;
    if (writtenBytes === endBytes) return Promise.resolve();
    if (this.#failure !== null) return Promise.reject(this.#failure);
    if (this.#shared === null) {
      this.#shared = { ...Promise.withResolvers<void>(), endBytes };
      this.#waiters.push(this.#shared);
      this.#wake();
    }
    this.#shared.endBytes = endBytes;
    return this.#shared.promise;
  }

  flushAtExit(): void {
    this.#dueBytes = this.#output.endBytes;
    if (this.#failure === null) this.#cancelAtExit ??= atExit(this);
  }

  /** The connection has passed its requests to the channel. Their waiter must not also wait for later requests. */
  batchEnded(): void {
    this.#shared = null;
  }

  /** The channel has completed a write. */
  written(): void {
    const { writtenBytes } = this.#output;
    while (this.#waiters.length > 0 && this.#waiters[0]!.endBytes <= writtenBytes) {
      const waiter = this.#waiters.shift()!;
      if (waiter === this.#shared) this.#shared = null;
      waiter.resolve();
    }
  }

  /** The connection has ended. */
  fail(error: Error): void {
    this.#failure ??= error;
    this.#cancelAtExit?.();
    for (const waiter of this.#waiters.splice(0)) waiter.reject(error);
  }

  advance(): number {
    const output = this.#output;
    if (output.writtenBytes >= this.#dueBytes) return 0;
    output.flushAll();
    const unsentBytes = this.#channel.flushNow?.(output.unsent) ?? 0;
    const missingBytes = Math.max(0, this.#dueBytes - (output.endBytes - unsentBytes));
    // A worker thread's event loop may run once more, and must not write the same bytes again.
    if (missingBytes === 0 && this.#channel.isFull) this.#channel.destroy();
    return missingBytes;
  }
}
