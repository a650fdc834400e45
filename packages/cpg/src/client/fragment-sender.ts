import { ask, CsError } from "@corosync/engine";
import { pause } from "@corosync/engine/internal";
import type { ClientConnection } from "@corosync/ipc";
import { GUARANTEE_AGREED, MAX_ATOMIC_MESSAGE_BYTES, PARTIAL_TYPE } from "../protocol/message-ids.ts";
import { encodePartialMcastRequest } from "../protocol/requests.ts";

/** The most attempts to send a fragment that finds the queue full, as in libcpg (spec services-cpg-sam 6). */
const FRAGMENT_ATTEMPTS = 100;
const FRAGMENT_RETRY_MS = 10;
/** The most attempts to send a message that changes of the group keep interrupting. */
const MESSAGE_ATTEMPTS = 16;

const NOTHING = new Uint8Array(0);

/** Sends the messages that are too long for one request, one message at a time. */
export class FragmentSender {
  readonly #connection: ClientConnection;
  /** Whether the receivers may hold the first fragments of an unfinished message. */
  #isUnfinished = false;

  constructor(connection: ClientConnection) {
    this.#connection = connection;
  }

  /**
   * Sends a message in fragments, and starts over if a change of the group interrupts it. After a failure, call
   * `discardUnfinished` before sending anything else. That is a separate step, because it waits for the ring, and an
   * aborted call must reject at once.
   * @throws CsError; the signal's reason when it aborts before the last fragment is sent
   */
  async send(bytes: Uint8Array, signal: AbortSignal | undefined): Promise<void> {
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

  /**
   * Frees the memory that the receivers hold for a message that failed halfway. They discard such a message when its
   * sender begins another, as libcpg does too, so this sends the first fragment of an empty one.
   */
  async discardUnfinished(): Promise<void> {
    if (!this.#isUnfinished) return;
    this.#isUnfinished = false;
    const fields = { guarantee: GUARANTEE_AGREED, messageLength: 0, type: PARTIAL_TYPE.first };
    // If this fails, the process has left the group, and receivers drop its fragments anyway.
    await this.#sendFragment(encodePartialMcastRequest(fields, NOTHING), undefined).catch(() => undefined);
  }

  async #sendFragments(bytes: Uint8Array, signal: AbortSignal | undefined): Promise<void> {
    this.#isUnfinished = true;
    for (let at = 0; at < bytes.length; at += MAX_ATOMIC_MESSAGE_BYTES) {
      signal?.throwIfAborted();
      const data = bytes.subarray(at, at + MAX_ATOMIC_MESSAGE_BYTES);
      const last = at + data.length === bytes.length;
      const laterType = last ? PARTIAL_TYPE.last : PARTIAL_TYPE.continued;
      const type = at === 0 ? PARTIAL_TYPE.first : laterType;
      const fields = { guarantee: GUARANTEE_AGREED, messageLength: bytes.length, type };
      // The last fragment completes the message, so it cannot be aborted.
      await this.#sendFragment(encodePartialMcastRequest(fields, data), last ? undefined : signal);
    }
    this.#isUnfinished = false;
  }

  async #sendFragment(request: Uint8Array, signal: AbortSignal | undefined): Promise<void> {
    for (let attempt = 1; ; attempt++) {
      try {
        await ask(this.#connection, request, "cpg multicast", signal);
        return;
      } catch (error) {
        const busy = error instanceof CsError && error.code === "CS_ERR_TRY_AGAIN";
        if (!busy || attempt === FRAGMENT_ATTEMPTS) throw error;
      }
      await pause(FRAGMENT_RETRY_MS, signal);
    }
  }
}
