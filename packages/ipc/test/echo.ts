import type { ByteSpan } from "@corosync/codec";
import type { ConnectionHandler, RequestOutcome, ServerConnection, TransportServer } from "../src/index.ts";
import { ACCEPTED } from "../src/protocol/connection.ts";
import { MessageHeader, REQUEST_HEADER_BYTES, RESPONSE_HEADER_BYTES } from "../src/protocol/message.ts";
import { request as encodeRequest, fillReply, REQUEST_NUMBER_AT } from "./messages.ts";

/** The id of a request that gets a response. */
export const ASK = 3;
/** The id of a request that gets no response. */
export const POST = 2;
export const SHORT_REQUEST_BYTES = 24;
/** A response is this much longer than its request, because its header is. */
export const EXTRA_RESPONSE_BYTES = RESPONSE_HEADER_BYTES - REQUEST_HEADER_BYTES;

/** A short request that is answered with `number`. */
export function shortRequest(number = 0): Uint8Array {
  return encodeRequest(ASK, SHORT_REQUEST_BYTES, number);
}

/** Answers each request with the same number. A `POST` gets no response. */
export class Echo implements ConnectionHandler {
  readonly opened: ServerConnection[] = [];
  readonly closed: ServerConnection[] = [];
  /** Numbers of all requests taken, in order. */
  readonly taken: number[] = [];
  /** The return value of `accept`. */
  verdict = ACCEPTED;
  /** Called before a request is handled. Returning `later` defers the request. */
  before: (connection: ServerConnection, request: ByteSpan) => RequestOutcome = () => "done";
  #waiting: { readonly met: () => boolean; readonly resolve: () => void }[] = [];

  /** Defers all requests, as a service does whose ring is busy. Returns a function that ends this. */
  hold(server: Pick<TransportServer, "resume">): () => void {
    this.before = () => "later";
    return () => {
      this.before = () => "done";
      server.resume();
    };
  }

  accept(): number {
    return this.verdict;
  }

  connectionOpened(connection: ServerConnection): void {
    this.opened.push(connection);
    this.#check();
  }

  request(connection: ServerConnection, request: ByteSpan): RequestOutcome {
    if (this.before(connection, request) === "later") {
      this.#check();
      return "later";
    }
    const number = request.u32(REQUEST_NUMBER_AT);
    this.taken.push(number);
    const id = request.i32(MessageHeader.idAt);
    if (id !== POST) fillReply(connection.respond(request.length + EXTRA_RESPONSE_BYTES), id, number);
    this.#check();
    return "done";
  }

  connectionClosed(connection: ServerConnection): void {
    this.closed.push(connection);
    this.#check();
  }

  /** Resolves once the condition holds after one of the calls above. */
  async until(met: () => boolean): Promise<void> {
    if (met()) return;
    await new Promise<void>((resolve) => {
      this.#waiting.push({ met, resolve });
    });
  }

  #check(): void {
    const waiting = this.#waiting;
    this.#waiting = [];
    for (const waiter of waiting) {
      if (waiter.met()) waiter.resolve();
      else this.#waiting.push(waiter);
    }
  }
}
