import { type ClientConnection, CsError } from "@corosync/ipc";
import { CS_OK, csErrorCode } from "@corosync/ipc/internal";
import { whenAborted } from "@corosync/support";
import {
  decodeText,
  encodeText,
  MAX_BYTES,
  REPLY_CODES,
  REQUEST,
  REQUEST_FORMATS,
  type ThrownError,
} from "../defined/protocol.ts";
import { deserialize } from "../defined/state-slices.ts";
import {
  requestHeader,
  responseError,
  responseHeader,
  stampRequest,
  writeRequestHeader,
} from "../message-header.ts";
import { NotAppliedError, OutcomeUnknownError, ServiceError, TooLargeError } from "./call-errors.ts";
import type { ServiceConnector } from "./service-connector.ts";

/** Calls `expired` once after `ms`. */
export type SetTimer = (ms: number, expired: () => void) => unknown;

interface CallRequest {
  /** One of `REQUEST`. */
  readonly id: number;
  readonly operation: string;
  readonly signal: AbortSignal | undefined;
  resolve(result: unknown): void;
  reject(error: unknown): void;
}

interface Call {
  readonly request: CallRequest;
  /** Null while an asynchronous validator runs. */
  text: string | null;
  /** Whether the node has it, and has not deferred it. */
  isSent: boolean;
  /** The value of `#seconds` when it was made. */
  readonly second: number;
  forgetSignal: (() => void) | null;
}

/** The most bytes of requests that are unanswered on a connection. Each counts as at least `CALL_BYTES`. */
const WINDOW_BYTES = 2 * 1024 * 1024;
const CALL_BYTES = 256;
/**
 * How long a call without a signal waits while the service answers nothing. It is long enough for a small cluster to
 * exclude a failed node with Corosync's default timers.
 */
const LIMIT_SECONDS = 30;
const DEFERRED = csErrorCode(REPLY_CODES.deferred);

/**
 * Sends the calls of one connector in order, and keeps them below the limits of its connection.
 *
 * Calls wait here and not in the node, so that one that is given up is certain never to run. A node that cannot serve
 * defers a call and all that follow it. The queue then asks to be told when it can, and sends them again.
 */
export class CallQueue {
  /** The calls that have not ended, in their order. */
  readonly #calls = new Set<Call>();
  /** The calls to send, from `#next` on. */
  #unsent: Call[] = [];
  #next = 0;
  #isConnecting = false;
  /** Why the node defers calls, or null if it does not. */
  #deferral: string | null = null;
  #unansweredBytes = 0;
  /** Counts the seconds in which calls were under way. One timer for all calls is cheaper than one for each. */
  #seconds = 0;
  #isCounting = false;
  #lastAnswerSecond = 0;

  constructor(
    readonly connector: ServiceConnector,
    readonly setTimer: SetTimer = (ms, expired) => setTimeout(expired, ms).unref(),
  ) {}

  add(request: CallRequest, text: string | Promise<string>): void {
    const call: Call = { request, text: null, isSent: false, second: this.#seconds, forgetSignal: null };
    this.#calls.add(call);
    this.#unsent.push(call);
    const validated = (validText: string) => {
      call.text = validText;
      this.#sendSoon();
    };
    if (typeof text === "string") validated(text);
    else text.then(validated, (error) => this.#reject(call, error));

    const { signal } = request;
    if (signal === undefined) this.#countSeconds();
    else call.forgetSignal = whenAborted(signal, () => this.#giveUp(call, signal.reason));
  }

  #sendSoon(): void {
    if (this.#isConnecting || this.#deferral !== null || this.#next === this.#unsent.length) return;
    this.#isConnecting = true;
    this.connector.shared().then(
      (connection) => {
        this.#isConnecting = false;
        this.#sendUnsent(connection);
      },
      (error) => {
        this.#isConnecting = false;
        for (const call of this.#unsent.splice(this.#next)) this.#reject(call, error);
      },
    );
  }

  #sendUnsent(connection: ClientConnection): void {
    while (this.#deferral === null && this.#unansweredBytes < WINDOW_BYTES) {
      const call = this.#unsent[this.#next];
      if (call === undefined) break;
      const awaitsValidator = call.text === null && this.#calls.has(call);
      if (awaitsValidator) break;
      this.#next++;
      try {
        if (call.text !== null) this.#send(connection, call, call.text);
      } catch (error) {
        this.#reject(call, error);
      }
    }
    // The calls that were sent are dropped from the list once they are half of it.
    if (2 * this.#next < this.#unsent.length) return;
    this.#unsent = this.#unsent.slice(this.#next);
    this.#next = 0;
  }

  #send(connection: ClientConnection, call: Call, text: string): void {
    if (!this.#calls.has(call)) return;
    const request = encodeCall(call.request.id, text, call.request.operation);
    const bytes = Math.max(CALL_BYTES, request.length);
    const responding = connection.request(request);
    const freeWindow = () => {
      this.#unansweredBytes -= bytes;
      if (this.#unansweredBytes <= WINDOW_BYTES / 2) this.#sendSoon();
    };
    this.#unansweredBytes += bytes;
    call.isSent = true;
    responding.then(
      (response) => {
        this.#responded(connection, call, response);
        freeWindow();
      },
      (error) => {
        this.#giveUp(call, error);
        freeWindow();
      },
    );
  }

  #responded(connection: ClientConnection, call: Call, response: Uint8Array): void {
    try {
      if (responseError(response) === DEFERRED) {
        call.isSent = false;
        if (this.#deferral === null) void this.#waitForService(connection, response);
        return;
      }
      this.#lastAnswerSecond = this.#seconds;
      const text = responseText(response, call.request.operation);
      call.request.resolve(deserialize(text));
      this.#remove(call);
    } catch (error) {
      this.#reject(call, error);
    }
  }

  /** Responses keep their order, so all calls that were sent have been deferred when the wait is answered. */
  async #waitForService(connection: ClientConnection, firstResponse: Uint8Array): Promise<void> {
    let response: Uint8Array | null = firstResponse;
    while (response !== null && responseError(response) === DEFERRED) {
      this.#deferral = textOf(response);
      const request = encodeCall(REQUEST.wait, this.#deferral, "wait");
      // If the connection is lost, the calls go to the next one, or get the connector's error.
      response = await connection.request(request).catch(async () => {
        await connection.closed;
        return null;
      });
    }
    this.#deferral = null;
    this.#listUnsent();
    this.#sendSoon();
  }

  #listUnsent(): void {
    this.#unsent = [...this.#calls].filter(({ isSent }) => !isSent);
    this.#next = 0;
  }

  #countSeconds(): void {
    if (this.#isCounting || this.#calls.size === 0) return;
    this.#isCounting = true;
    this.setTimer(1000, () => {
      this.#isCounting = false;
      this.#seconds++;
      this.#expire();
      this.#countSeconds();
    });
  }

  /** A call does not run out of time while the service is answering those before it. */
  #expire(): void {
    const advice = `Timed out after ${LIMIT_SECONDS} s. ${this.#deferral ?? "The node has not answered."}`;
    for (const call of this.#calls) {
      const waitedSeconds = this.#seconds - Math.max(call.second, this.#lastAnswerSecond);
      if (waitedSeconds <= LIMIT_SECONDS) return;
      const { signal, operation } = call.request;
      if (signal !== undefined) continue;
      const ErrorClass = mayBeApplied(call) ? OutcomeUnknownError : NotAppliedError;
      this.#reject(call, new ErrorClass(operation, advice));
    }
  }

  /** Ends a call whose signal has aborted, or whose connection is lost. */
  #giveUp(call: Call, cause: unknown): void {
    const advice =
      "The command was sent, but the wait for its answer has ended. The command may have been applied.";
    this.#reject(
      call,
      mayBeApplied(call) ? new OutcomeUnknownError(call.request.operation, advice, { cause }) : cause,
    );
  }

  #reject(call: Call, error: unknown): void {
    this.#remove(call);
    call.request.reject(error);
    // Calls that are given up during a long outage must not pile up.
    const queuedCount = this.#unsent.length - this.#next;
    if (queuedCount > 2 * this.#calls.size) this.#listUnsent();
    this.#sendSoon();
  }

  #remove(call: Call): void {
    this.#calls.delete(call);
    call.forgetSignal?.();
  }
}

function mayBeApplied({ isSent, request }: Call): boolean {
  return isSent && request.id === REQUEST.command;
}

/** The result is valid until the next text is encoded. @throws TooLargeError */
export function encodeCall(id: number, text: string, operation: string): Uint8Array {
  const request = encodeText(requestHeader.size, text)?.subarray();
  if (request === undefined) {
    const advice = `The serialized call has ${Buffer.byteLength(text)} bytes, but the limit is ${MAX_BYTES - requestHeader.size}. Binary data grows by a third when it is serialized, so about 786,000 bytes of it fit.`;
    throw new TooLargeError(operation, advice);
  }
  writeRequestHeader(request, id);
  return stampRequest(request, REQUEST_FORMATS);
}

function textOf(response: Uint8Array): string {
  return decodeText(response.subarray(responseHeader.size));
}

/** @throws ServiceError or CsError, unless the response reports success */
export function responseText(response: Uint8Array, operation: string): string {
  const error = responseError(response);
  const text = textOf(response);
  if (error === CS_OK) return text;
  if (error === csErrorCode(REPLY_CODES.thrown)) throw new ServiceError(deserialize(text) as ThrownError);
  if (error === csErrorCode(REPLY_CODES.outcomeUnknown)) throw new OutcomeUnknownError(operation, text);
  throw new CsError(error, operation, text === "" ? {} : { advice: text });
}
