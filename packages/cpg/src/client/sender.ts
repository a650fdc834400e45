import { abortable, CsError, requestHeader } from "@corosync/engine";
import type { ClientConnection } from "@corosync/ipc";
import { overLimit, signalOf } from "@corosync/support";
import { TimeSlice } from "@corosync/support/system";
import {
  GUARANTEE_AGREED,
  MAX_ATOMIC_MESSAGE_BYTES,
  MAX_MESSAGE_BYTES,
  REQUEST_ID,
} from "../protocol/message-ids.ts";
import { mcastRequest } from "../protocol/requests.ts";
import { Departure } from "./departure.ts";
import { FragmentSender } from "./fragment-sender.ts";
import { readLocalNodeId } from "./queries.ts";

/** The maximum number of queued calls. */
const MAX_WAITING = 65_536;

const UNCONFIRMED =
  "The last messages of a closed group may be lost, because the ring has stalled or the node has stopped.";

const DONE = Promise.resolve();

type CallOptions = { readonly signal?: AbortSignal } | undefined;

export interface SenderOptions {
  /** Bytes that may be on their way to the executive before calls wait. */
  readonly maxPendingBytes: number;
}

/**
 * - `open`: calls are accepted.
 * - `draining`: new calls fail with `refusal`, and the queued ones are still sent.
 * - `failed`: new calls fail with `refusal`, and the queued ones with `failure`.
 */
type State =
  | { readonly name: "open" }
  | { readonly name: "draining"; readonly refusal: CsError }
  | { readonly name: "failed"; readonly refusal: CsError; readonly failure: CsError };

/**
 * Sends the multicasts of one connection, in the order of the calls. A message is written to the connection at once if
 * possible. Its call is queued if the connection is congested, the message needs fragments, or other calls are queued.
 * `Departure` decides when the call resolves.
 */
export class Sender {
  readonly #connection: ClientConnection;
  readonly #maxPendingBytes: number;
  readonly #fragments: FragmentSender;
  /** Undefined if the executive is in this process. */
  readonly #departure: Departure | undefined;
  readonly #slice = new TimeSlice();
  #state: State = { name: "open" };
  /** Resolves when the last queued call has finished. */
  #tail: Promise<unknown> = DONE;
  /** The number of queued calls, including the one that is being sent. */
  #waiting = 0;
  /** The promise of `drainAndConfirm`, so that further calls share it. */
  #confirmation: Promise<void> | undefined;

  constructor(connection: ClientConnection, options: SenderOptions) {
    this.#connection = connection;
    this.#maxPendingBytes = options.maxPendingBytes;
    this.#fragments = new FragmentSender(connection);
    this.#departure = connection.outbox && new Departure(connection.outbox);
  }

  /** Whether the connection must stay open, either for queued calls or for the confirmation that follows them. */
  get needsConnection(): boolean {
    return this.#waiting > 0 || this.#confirmation !== undefined;
  }

  /** Makes the queued calls fail, as well as new ones. Calls that are already being refused keep their error. */
  fail(failure: CsError): void {
    const state = this.#state;
    if (state.name === "failed") return;
    const refusal = state.name === "draining" ? state.refusal : failure;
    this.#state = { name: "failed", refusal, failure };
  }

  /** Makes new calls fail. Resolves when the queued calls have finished. */
  async drain(refusal: CsError): Promise<void> {
    if (this.#state.name === "open") this.#state = { name: "draining", refusal };
    await this.#tail;
  }

  /**
   * Drains the queue, and then waits until the executive has read the messages. A call resolves before the executive
   * has read its message, so the caller cannot learn of a later loss. A process warning reports it instead.
   * @returns undefined if no call was queued, in which case the connection can be closed at once
   */
  drainAndConfirm(refusal: CsError): Promise<void> | undefined {
    const drained = this.drain(refusal);
    if (!this.needsConnection) return undefined;
    // The executive handles requests in order, so the response to any request shows that it has read the earlier ones.
    this.#confirmation ??= drained
      .then(() => readLocalNodeId(this.#connection))
      .then(
        () => undefined,
        () => process.emitWarning(UNCONFIRMED, "ClusterWarning"),
      );
    return this.#confirmation;
  }

  /** Sends only if no waiting is needed. @throws CsError when the message is too long or the group is closed */
  trySend(bytes: Uint8Array): boolean {
    const isWritten = this.#tryWrite(bytes);
    if (isWritten) this.#departure?.withoutWaiting();
    return isWritten;
  }

  #tryWrite(bytes: Uint8Array): boolean {
    requireBytes(bytes);
    this.#throwUnlessOpen();
    if (bytes.length > MAX_ATOMIC_MESSAGE_BYTES)
      throw new CsError("CS_ERR_TOO_BIG", "cpg multicast", {
        advice: `${overLimit("The message", bytes.length, MAX_ATOMIC_MESSAGE_BYTES)}. Use multicast(), which sends a longer message in fragments.`,
      });
    if (this.#waiting > 0 || this.#congested) return false;
    this.#write(bytes);
    return true;
  }

  /** This is not async, so that calls that share a write also share a promise. */
  send(bytes: Uint8Array, options: CallOptions): Promise<void> {
    try {
      const signal = signalOf(options);
      signal?.throwIfAborted();
      requireBytes(bytes);
      if (bytes.length <= MAX_ATOMIC_MESSAGE_BYTES) {
        const isWritten = this.#tryWrite(bytes);
        if (isWritten) return this.#afterWrite(signal);
      }
      requirePossibleLength(bytes);
      return this.#enqueue(signal, () => this.#sendOne(bytes, signal));
    } catch (error) {
      return Promise.reject(error);
    }
  }

  async sendAll(list: readonly Uint8Array[], options: CallOptions): Promise<void> {
    const signal = signalOf(options);
    for (const bytes of list) {
      requireBytes(bytes);
      requirePossibleLength(bytes);
    }
    await this.#enqueue(signal, async () => {
      for (const bytes of list) {
        if (bytes.length > MAX_ATOMIC_MESSAGE_BYTES || this.#congested) await this.#sendOne(bytes, signal);
        else this.#write(bytes);
      }
    });
    await this.#slice.turnIfDue();
  }

  /** Returns what a call waits for once its message is written. */
  #afterWrite(signal: AbortSignal | undefined): Promise<void> {
    const departure = this.#departure?.wait(signal);
    const turn = this.#slice.turnIfDue();
    if (!departure) return turn ?? DONE;
    return turn === null ? departure : departure.then(() => turn);
  }

  get #congested(): boolean {
    return this.#connection.pendingBytes >= this.#maxPendingBytes || Boolean(this.#departure?.overdue);
  }

  #throwUnlessOpen(): void {
    if (this.#state.name !== "open") throw this.#state.refusal;
  }

  #throwIfFailed(): void {
    if (this.#state.name === "failed") throw this.#state.failure;
  }

  /** Runs `work` after the calls that are already queued. */
  async #enqueue(signal: AbortSignal | undefined, work: () => Promise<void>): Promise<void> {
    this.#throwUnlessOpen();
    if (this.#waiting >= MAX_WAITING) throw new CsError("CS_ERR_TRY_AGAIN", "cpg multicast");
    this.#waiting++;
    const beginning = this.#tail.then(() => {
      signal?.throwIfAborted();
      this.#throwIfFailed();
    });
    const turn = beginning.then(work).finally(() => {
      this.#waiting--;
    });
    this.#tail = turn.catch(() => this.#fragments.discardUnfinished());
    await abortable(beginning, signal);
    // Once sending has begun, only `work` knows whether an abort came in time to stop the message.
    await turn;
    await this.#departure?.wait(signal);
  }

  async #sendOne(bytes: Uint8Array, signal: AbortSignal | undefined): Promise<void> {
    if (this.#congested) await abortable(this.#departure?.overdue ?? this.#connection.drained(), signal);
    this.#throwIfFailed();
    if (bytes.length <= MAX_ATOMIC_MESSAGE_BYTES) this.#write(bytes);
    else await this.#fragments.send(bytes, signal);
  }

  #write(bytes: Uint8Array): void {
    const { length } = bytes;
    const span = this.#connection.send(mcastRequest.size + length);
    const { view, offset } = span;
    span.bytes.fill(0, offset, offset + mcastRequest.size);
    view.setInt32(offset + requestHeader.at.id, REQUEST_ID.mcast, true);
    view.setInt32(offset + requestHeader.at.size, mcastRequest.size + length, true);
    view.setUint32(offset + mcastRequest.at.guarantee, GUARANTEE_AGREED, true);
    view.setUint32(offset + mcastRequest.at.messageLength, length, true);
    span.bytes.set(bytes, offset + mcastRequest.size);
  }
}

/** Rejects strings and other arrays, whose elements would be silently coerced to bytes. */
function requireBytes(bytes: Uint8Array): void {
  if (bytes instanceof Uint8Array) return;
  const tag = Object.prototype.toString.call(bytes);
  const kind = tag.slice("[object ".length, -"]".length);
  throw new TypeError(`the message must be a Uint8Array, but is ${kind}`);
}

function requirePossibleLength({ length }: Uint8Array): void {
  if (length > MAX_MESSAGE_BYTES)
    throw new CsError(
      "CS_ERR_TOO_BIG",
      `cpg multicast of ${length} bytes (the limit is ${MAX_MESSAGE_BYTES})`,
    );
}
