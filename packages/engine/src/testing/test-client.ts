import { ByteSpan } from "@corosync/codec";
import type { ConnectionHandler, PeerCredentials, ServerConnection } from "@corosync/ipc";
import type { ServiceEngine } from "../engine.ts";
import { responseHeader } from "../message-header.ts";
import { engineHandler } from "./engine-handler.ts";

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
  /**
   * Called for each event before the engine has filled in its bytes. Use it to observe the order of events across
   * several clients.
   */
  onEvent: ((event: ByteSpan) => void) | null = null;
  readonly #handler: ConnectionHandler;

  /** @param service the engine to call, or the connection handler through which an executive serves that engine */
  constructor(service: ServiceEngine | ConnectionHandler) {
    this.#handler = "accept" in service ? service : engineHandler(service);
    this.#handler.connectionOpened(this);
  }

  respond(length: number): ByteSpan {
    return reserve(this.responses, length);
  }

  event(length: number): ByteSpan {
    const event = reserve(this.events, length);
    this.onEvent?.(event);
    return event;
  }

  close(): void {
    this.open = false;
    this.#handler.connectionClosed(this);
  }

  /**
   * Sends a request to the engine.
   *
   * @returns the bytes of the response; `"later"` if the engine has postponed the request; or null if the engine has
   *   not responded yet
   */
  ask(bytes: Uint8Array): Uint8Array | "later" | null {
    const before = this.responses.length;
    const borrowed = new ByteSpan(new Uint8Array(bytes.length + ODD_OFFSET), ODD_OFFSET);
    borrowed.write(0, bytes);
    const outcome = this.#handler.request(this, borrowed);
    borrowed.bytes.fill(RELEASED_BYTE);
    if (outcome === "later") return "later";
    return this.responses.length === before ? null : this.lastResponse();
  }

  /**
   * Sends a request, and returns the engine's immediate response.
   *
   * @throws Error if the engine postpones the request or does not respond at once
   */
  responseTo(bytes: Uint8Array): Uint8Array {
    const response = this.ask(bytes);
    if (!(response instanceof Uint8Array))
      throw new Error(`expected an immediate response from the engine, but got ${response}`);
    return response;
  }

  /**
   * Sends a request to the engine.
   *
   * @returns the error code (`cs_error_t`) of the response; `"later"` if the engine has postponed the request; or null
   *   if the engine has not responded yet
   */
  request(bytes: Uint8Array): number | "later" | null {
    const response = this.ask(bytes);
    return response instanceof Uint8Array ? this.error() : response;
  }

  /** Returns the error code (`cs_error_t`) of the latest response. */
  error(): number {
    return checkedHeader(this.lastResponse()).error;
  }

  /** Returns a copy of the latest response. Throws if the engine has not responded yet. */
  lastResponse(): Uint8Array {
    const response = this.responses.at(-1);
    if (response === undefined) throw new Error("the engine has not responded");
    return response.copy();
  }

  /** Removes and returns the events that the engine has sent since the last call. */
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
