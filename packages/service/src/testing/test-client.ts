import { ByteSpan } from "@corosync/codec";
import type { PeerCredentials, ServerConnection } from "@corosync/ipc";
import type { ServiceEngine } from "../engine.ts";
import { requestHeader, responseHeader } from "../message-header.ts";

/** Messages start at an odd offset of their buffer, to catch an engine that assumes 0 or an alignment. */
const ODD_OFFSET = 3;
/** Overwrites a request after its call, to catch an engine that keeps the bytes. */
const RELEASED_BYTE = 0xdd;
const STALE_BYTE = 0xee;

let connections = 0;

/** A client that calls an engine directly, without a transport, and records its responses and events. */
export class TestClient implements ServerConnection {
  readonly id = ++connections;
  readonly credentials: PeerCredentials | null = null;
  open = true;
  readonly responses: ByteSpan[] = [];
  readonly events: ByteSpan[] = [];

  constructor(readonly engine: ServiceEngine) {
    engine.connectionOpened?.(this);
  }

  respond(length: number): ByteSpan {
    return reserve(this.responses, length);
  }

  event(length: number): ByteSpan {
    return reserve(this.events, length);
  }

  close(): void {
    this.open = false;
    this.engine.connectionClosed?.(this);
  }

  /** Sends a request. @returns the bytes of the response, "later", or null when there is none yet */
  ask(bytes: Uint8Array): Uint8Array | "later" | null {
    const before = this.responses.length;
    const borrowed = new ByteSpan(new Uint8Array(bytes.length + ODD_OFFSET), ODD_OFFSET);
    borrowed.write(0, bytes);
    const { id } = requestHeader.decode(bytes);
    const handler = this.engine.requests[id];
    if (handler === undefined) throw new Error(`${this.engine.name} has no request ${id}`);
    const outcome = handler.handle(this, borrowed);
    borrowed.bytes.fill(RELEASED_BYTE);
    if (outcome === "later") return "later";
    return this.responses.length === before ? null : this.#latestResponse();
  }

  /** Sends a request. @returns the `cs_error_t` of the response, "later", or null when there is none yet */
  request(bytes: Uint8Array): number | "later" | null {
    const response = this.ask(bytes);
    return response instanceof Uint8Array ? this.error() : response;
  }

  /** The error of the latest response. */
  error(): number {
    return checkedHeader(this.#latestResponse()).error;
  }

  #latestResponse(): Uint8Array {
    const response = this.responses.at(-1);
    if (response === undefined) throw new Error("the engine has not responded");
    return response.copy();
  }

  /** Takes the events since the last call. */
  takeEvents(): Uint8Array[] {
    return this.events.splice(0).map((span) => {
      const bytes = span.copy();
      checkedHeader(bytes);
      return bytes;
    });
  }
}

function checkedHeader(bytes: Uint8Array) {
  const header = responseHeader.decode(bytes);
  if (header.size !== bytes.length)
    throw new Error(`message declares ${header.size} bytes but has ${bytes.length}`);
  return header;
}

/** Reserves memory that looks recycled: only the header is zeroed, which is all that a transport promises. */
function reserve(written: ByteSpan[], length: number): ByteSpan {
  const span = new ByteSpan(new Uint8Array(length + ODD_OFFSET).fill(STALE_BYTE), ODD_OFFSET, length);
  span.bytes.fill(0, ODD_OFFSET, ODD_OFFSET + responseHeader.size);
  written.push(span);
  return span;
}
