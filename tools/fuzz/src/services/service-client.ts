import { ByteSpan } from "@corosync/codec";
import { requestHeader, responseHeader } from "@corosync/engine";
import type { RequestOutcome, ServerConnection } from "@corosync/ipc";
import { check } from "../target.ts";
import type { ServiceProtocol } from "./service-protocol.ts";

/** The most messages that one step may send a client. It is high because many trackers may watch many keys. */
const WRITTEN_MAX = 4096;
/** A pattern that marks stale memory. It must never be sent to a client. */
const POISON = Uint8Array.of(0xd1, 0x27, 0x9e, 0xb3);

/** The service's side of a connection. */
export interface ServiceHandler {
  connectionOpened(connection: ServerConnection): void;
  request(connection: ServerConnection, request: ByteSpan): RequestOutcome;
  connectionClosed(connection: ServerConnection): void;
}

/** A client that may send anything, and that validates everything it receives. */
export class ServiceClient implements ServerConnection {
  readonly credentials = null;
  open = true;
  /** Requests that the service has not read yet, because it deferred the first of them. */
  readonly #waiting: Uint8Array[] = [];
  /** Requests that the service has read but not yet answered. */
  readonly #pending: Uint8Array[] = [];
  #responses: ByteSpan[] = [];
  #events: ByteSpan[] = [];

  constructor(
    readonly id: number,
    readonly handler: ServiceHandler,
    readonly protocol: ServiceProtocol,
  ) {
    handler.connectionOpened(this);
  }

  /** Requests without an answer. */
  get unanswered(): readonly Uint8Array[] {
    return [...this.#pending, ...this.#waiting];
  }

  respond(length: number): ByteSpan {
    return this.#reserve(this.#responses, length);
  }

  event(length: number): ByteSpan {
    return this.#reserve(this.#events, length);
  }

  close(): void {
    if (!this.open) return;
    this.open = false;
    this.handler.connectionClosed(this);
  }

  /** Sends a request that a transport would accept: it has a header, the correct size and a non-negative id. */
  send(bytes: Uint8Array): void {
    if (bytes.length < requestHeader.size) return;
    const request = bytes.slice();
    const view = new DataView(request.buffer);
    view.setInt32(0, view.getInt32(0, true) & 0x7fff_ffff, true);
    view.setInt32(8, request.length, true);
    this.#waiting.push(request);
    this.offer();
  }

  /** Offers the waiting requests to the service. */
  offer(): void {
    for (let next = this.#waiting[0]; next !== undefined; next = this.#waiting[0]) {
      if (!this.open) return;
      // Hold an unknown request back: it is refused at once, which would overtake the pending responses.
      const isKnown = requestHeader.decode(next).id < this.protocol.responses.length;
      if (!isKnown && this.#pending.length > this.#responses.length) return;
      const reused = new ByteSpan(new Uint8Array(next.length + 3), 3);
      reused.write(0, next);
      const before = this.#responses.length;
      this.#pending.push(next);
      const outcome = this.handler.request(this, reused);
      reused.bytes.fill(0xdd);
      if (outcome === "later") {
        check(this.#responses.length === before, "responds to a request that it defers");
        this.#pending.pop();
        return;
      }
      this.#waiting.shift();
      if (this.protocol.responses[requestHeader.decode(next).id] !== null) continue;
      check(this.#responses.length === before, "responds to a request that takes no response");
      this.#pending.pop();
    }
  }

  /** Validates the events and responses that have arrived since the last call. */
  read(): void {
    for (const event of this.#events) {
      const { id } = checkedHeader(event);
      this.protocol.readEvent(id, event.copy());
    }
    for (const response of this.#responses) this.#readResponse(response);
    this.#events = [];
    this.#responses = [];
  }

  #readResponse(response: ByteSpan): void {
    const request = this.#pending.shift();
    check(request !== undefined, "responds without a request");
    const { id, error } = checkedHeader(response);
    const requestId = requestHeader.decode(request).id;
    const answer = this.protocol.responses[requestId] ?? { id: 0, maxBytes: responseHeader.size };
    check(id === answer.id, `answers request ${requestId} with response ${id}`);
    check(response.length <= answer.maxBytes, `answers request ${requestId} with ${response.length} bytes`);
    if (error === 1) answer.read?.(response.copy());
  }

  #reserve(written: ByteSpan[], length: number): ByteSpan {
    const span = new ByteSpan(new Uint8Array(length));
    for (let at = responseHeader.size; at < length; at++) span.bytes[at] = POISON[at & 3]!;
    if (!this.open) return span;
    written.push(span);
    check(written.length <= WRITTEN_MAX, `writes more than ${WRITTEN_MAX} messages at once`);
    return span;
  }
}

function checkedHeader(message: ByteSpan): { readonly id: number; readonly error: number } {
  const { id, size, error } = responseHeader.decode(message.subarray());
  check(size === message.length, `a message of ${message.length} bytes has the size field ${size}`);
  check(error > 0, `a message has the error ${error}`);
  for (let at = responseHeader.size; at + POISON.length <= message.length; at += POISON.length)
    check(
      POISON.some((byte, i) => message.bytes[at + i] !== byte),
      `message ${id} contains uninitialized memory at ${at}`,
    );
  return { id, error };
}
