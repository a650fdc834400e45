import type { ClientConnection } from "@corosync/ipc";
import { abortable, ask, CsError, requestHeader } from "@corosync/service";
import { pause } from "@corosync/service/internal";
import { TimeSlice } from "@corosync/support/system";
import {
  MAX_ATOMIC_MESSAGE_BYTES,
  MAX_MESSAGE_BYTES,
  PARTIAL_TYPE,
  REQUEST_ID,
} from "../protocol/message-ids.ts";
import { encodePartialMcastRequest, mcastRequest } from "../protocol/requests.ts";
import { readLocalNodeId } from "./queries.ts";

/** The delivery guarantee to request. All guarantees result in agreed delivery. */
const AGREED = 2;
/** The retries of a fragment that finds the queue full, as in libcpg (spec services-cpg-sam 6). */
const FRAGMENT_ATTEMPTS = 100;
const FRAGMENT_RETRY_MS = 10;
/** The most attempts to send a fragmented message that changes of the group keep interrupting. */
const MESSAGE_ATTEMPTS = 16;
/** The maximum number of queued calls. */
const MAX_WAITING = 65_536;

const UNCONFIRMED =
  "The last messages of a closed group may be lost, because the ring has stalled or the node has stopped.";

const DONE = Promise.resolve();
const NOTHING = new Uint8Array(0);

export interface SenderOptions {
  /** Bytes that may be on their way to the executive before calls wait. */
  readonly maxPendingBytes: number;
}

/** Sends the multicasts of one connection, in the order of the calls. */
export class Sender {
  readonly #slice = new TimeSlice();
  /** Resolves when the last queued call has finished. */
  #tail: Promise<unknown> = DONE;
  #waiting = 0;
  /** Whether the receivers may hold the first fragments of an unfinished message. */
  #isUnfinished = false;
  #finished: Promise<void> | undefined;
  #closed: CsError | null = null;
  /** The error with which new calls fail. Queued calls still proceed. */
  #stopped: CsError | null = null;

  constructor(
    readonly connection: ClientConnection,
    readonly options: SenderOptions,
  ) {}

  /** Whether calls are queued, or were at `finish`, whose confirmation needs the connection too. */
  get isBusy(): boolean {
    return this.#waiting > 0 || this.#finished !== undefined;
  }

  /** Makes all calls fail from now on, including the queued ones. */
  close(error: CsError): void {
    this.#closed ??= error;
    this.#stopped ??= error;
  }

  /** Makes new calls fail from now on. Resolves when the queued calls have finished. */
  async stop(error: CsError): Promise<void> {
    this.#stopped ??= error;
    await this.#tail;
  }

  /**
   * Like `stop`, but returns undefined if no call is queued. A queued call can resolve before the executive has read
   * its message, so a process warning tells if that read is not confirmed.
   */
  finish(error: CsError): Promise<void> | undefined {
    const sent = this.stop(error);
    if (!this.isBusy) return undefined;
    // Requests are handled in order, so any response confirms the earlier ones.
    this.#finished ??= sent
      .then(() => readLocalNodeId(this.connection))
      .then(
        () => undefined,
        () => process.emitWarning(UNCONFIRMED, "ClusterWarning"),
      );
    return this.#finished;
  }

  /** Sends only if no waiting is needed. @throws CsError when the message is too long or the group is closed */
  trySend(bytes: Uint8Array): boolean {
    requireBytes(bytes);
    if (this.#stopped !== null) throw this.#stopped;
    if (bytes.length > MAX_ATOMIC_MESSAGE_BYTES) throw new CsError("CS_ERR_TOO_BIG", "cpg multicast");
    if (this.#waiting > 0 || this.connection.pendingBytes >= this.options.maxPendingBytes) return false;
    this.#write(bytes);
    return true;
  }

  send(bytes: Uint8Array, signal: AbortSignal | undefined): Promise<void> {
    try {
      signal?.throwIfAborted();
      requireBytes(bytes);
      if (bytes.length <= MAX_ATOMIC_MESSAGE_BYTES) {
        const isSent = this.trySend(bytes);
        if (isSent) return this.#slice.turnIfDue() ?? DONE;
      }
      requirePossibleLength(bytes);
      return this.#enqueue(signal, () => this.#sendOne(bytes, signal));
    } catch (error) {
      return Promise.reject(error);
    }
  }

  async sendAll(list: readonly Uint8Array[], signal: AbortSignal | undefined): Promise<void> {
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

  get #congested(): boolean {
    return this.connection.pendingBytes >= this.options.maxPendingBytes;
  }

  async #enqueue(signal: AbortSignal | undefined, work: () => Promise<void>): Promise<void> {
    if (this.#stopped !== null) throw this.#stopped;
    if (this.#waiting >= MAX_WAITING) throw new CsError("CS_ERR_TRY_AGAIN", "cpg multicast");
    this.#waiting++;
    const beginning = this.#tail.then(() => {
      signal?.throwIfAborted();
      if (this.#closed !== null) throw this.#closed;
    });
    const turn = beginning.then(work).finally(() => {
      this.#waiting--;
    });
    this.#tail = turn.catch(() => this.#dropAtReceivers());
    await abortable(beginning, signal);
    // Once sending has begun, only `work` knows whether an abort came in time to stop the message.
    await turn;
  }

  async #sendOne(bytes: Uint8Array, signal: AbortSignal | undefined): Promise<void> {
    if (this.#congested) await abortable(this.connection.drained(), signal);
    if (this.#closed !== null) throw this.#closed;
    if (bytes.length <= MAX_ATOMIC_MESSAGE_BYTES) this.#write(bytes);
    else await this.#sendLong(bytes, signal);
  }

  #write(bytes: Uint8Array): void {
    const { length } = bytes;
    const span = this.connection.send(mcastRequest.size + length);
    const { view, offset } = span;
    span.bytes.fill(0, offset, offset + mcastRequest.size);
    view.setInt32(offset + requestHeader.at.id, REQUEST_ID.mcast, true);
    view.setInt32(offset + requestHeader.at.size, mcastRequest.size + length, true);
    view.setUint32(offset + mcastRequest.at.guarantee, AGREED, true);
    view.setUint32(offset + mcastRequest.at.messageLength, length, true);
    span.bytes.set(bytes, offset + mcastRequest.size);
  }

  /** Sends a message in fragments, and starts over if a change of the group interrupts it. */
  async #sendLong(bytes: Uint8Array, signal: AbortSignal | undefined): Promise<void> {
    for (let attempt = 1; ; attempt++) {
      try {
        await this.#sendFragments(bytes, signal);
        return;
      } catch (error) {
        const interrupted = error instanceof CsError && error.code === "CS_ERR_INTERRUPT";
        if (!interrupted || attempt === MESSAGE_ATTEMPTS) throw error;
      }
    }
  }

  async #sendFragments(bytes: Uint8Array, signal: AbortSignal | undefined): Promise<void> {
    this.#isUnfinished = true;
    for (let at = 0; at < bytes.length; at += MAX_ATOMIC_MESSAGE_BYTES) {
      signal?.throwIfAborted();
      const data = bytes.subarray(at, at + MAX_ATOMIC_MESSAGE_BYTES);
      const last = at + data.length === bytes.length;
      const laterType = last ? PARTIAL_TYPE.last : PARTIAL_TYPE.continued;
      const type = at === 0 ? PARTIAL_TYPE.first : laterType;
      const fields = { guarantee: AGREED, messageLength: bytes.length, type };
      // The last fragment completes the message, so it cannot be aborted.
      await this.#sendFragment(encodePartialMcastRequest(fields, data), last ? undefined : signal);
    }
    this.#isUnfinished = false;
  }

  /** Makes receivers, including libcpg, drop an unfinished message, by sending the first fragment of an empty one. */
  async #dropAtReceivers(): Promise<void> {
    if (!this.#isUnfinished) return;
    this.#isUnfinished = false;
    const fields = { guarantee: AGREED, messageLength: 0, type: PARTIAL_TYPE.first };
    // If this fails, the process has left the group, and receivers drop its fragments anyway.
    await this.#sendFragment(encodePartialMcastRequest(fields, NOTHING), undefined).catch(() => undefined);
  }

  async #sendFragment(request: Uint8Array, signal: AbortSignal | undefined): Promise<void> {
    for (let attempt = 1; ; attempt++) {
      try {
        await ask(this.connection, request, "cpg multicast", signal);
        return;
      } catch (error) {
        const busy = error instanceof CsError && error.code === "CS_ERR_TRY_AGAIN";
        if (!busy || attempt === FRAGMENT_ATTEMPTS) throw error;
      }
      await pause(FRAGMENT_RETRY_MS, signal);
    }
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
    throw new CsError("CS_ERR_TOO_BIG", `cpg multicast of ${length} bytes, more than ${MAX_MESSAGE_BYTES}`);
}
