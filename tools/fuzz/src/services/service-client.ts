import { ByteSpan } from "@corosync/codec";
import type { RequestOutcome, ServerConnection } from "@corosync/ipc";
import { requestHeader, responseHeader } from "@corosync/service";
import { holds } from "../target.ts";
import type { ServiceProtocol } from "./service-protocol.ts";

/** The most messages that one step may send a client. It is high because many trackers may watch many keys. */
const WRITTEN_MAX = 4096;
/** A pattern that marks stale memory. It must never be sent to a client. */
const USED = Uint8Array.of(0xd1, 0x27, 0x9e, 0xb3);

/** The service's side of a connection. */
export interface ServiceDoor {
  /** Whether requests are read at all now. */
  readonly isOpen: boolean;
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
  readonly #asked: Uint8Array[] = [];
  #responses: ByteSpan[] = [];
  #events: ByteSpan[] = [];

  constructor(
    readonly id: number,
    readonly door: ServiceDoor,
    readonly protocol: ServiceProtocol,
  ) {
    door.connectionOpened(this);
  }

  /** Requests without an answer. */
  get unanswered(): readonly Uint8Array[] {
    return [...this.#asked, ...this.#waiting];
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
    this.door.connectionClosed(this);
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
      if (!this.open || !this.door.isOpen) return;
      // Hold an unknown request back: it is refused at once, which would overtake the pending responses.
      const isKnown = requestHeader.decode(next).id < this.protocol.answers.length;
      if (!isKnown && this.#asked.length > this.#responses.length) return;
      const lent = new ByteSpan(new Uint8Array(next.length + 3), 3);
      lent.write(0, next);
      const before = this.#responses.length;
      this.#asked.push(next);
      const outcome = this.door.request(this, lent);
      lent.bytes.fill(0xdd);
      if (outcome === "later") {
        holds(this.#responses.length === before, "answers a request that it puts off");
        this.#asked.pop();
        return;
      }
      this.#waiting.shift();
      if (this.protocol.answers[requestHeader.decode(next).id] !== null) continue;
      holds(this.#responses.length === before, "answers a request that has no answer");
      this.#asked.pop();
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
    const request = this.#asked.shift();
    holds(request !== undefined, "answers what nobody has asked");
    const { id, error } = checkedHeader(response);
    const asked = requestHeader.decode(request).id;
    const answer = this.protocol.answers[asked] ?? { id: 0, maxBytes: responseHeader.size };
    holds(id === answer.id, `answers request ${asked} with response ${id}`);
    holds(response.length <= answer.maxBytes, `answers request ${asked} with ${response.length} bytes`);
    if (error === 1) answer.read?.(response.copy());
  }

  #reserve(written: ByteSpan[], length: number): ByteSpan {
    const span = new ByteSpan(new Uint8Array(length));
    for (let at = responseHeader.size; at < length; at++) span.bytes[at] = USED[at & 3]!;
    if (!this.open) return span;
    written.push(span);
    holds(written.length <= WRITTEN_MAX, `writes more than ${WRITTEN_MAX} messages at once`);
    return span;
  }
}

function checkedHeader(message: ByteSpan): { readonly id: number; readonly error: number } {
  const { id, size, error } = responseHeader.decode(message.subarray());
  holds(size === message.length, `a message of ${message.length} bytes claims ${size}`);
  holds(error > 0, `a message has the error ${error}`);
  for (let at = responseHeader.size; at + USED.length <= message.length; at += USED.length)
    holds(
      USED.some((byte, i) => message.bytes[at + i] !== byte),
      `message ${id} sends unwritten memory at ${at}`,
    );
  return { id, error };
}
