import type { ServiceConnector } from "@corosync/engine";
import { responseError } from "@corosync/engine/internal";
import type { ClientConnection } from "@corosync/ipc";
import { csErrorCode } from "@corosync/ipc/internal";
import { whenAborted } from "@corosync/support";
import { formatRequest, REPLY_CODES, REQUEST, type Request } from "../protocol/requests.ts";
import { deserialize } from "../values/state-slices.ts";
import { encodeCall, NEWEST_FORMAT, responseText, textOf } from "./call-codec.ts";
import { NotAppliedError, OutcomeUnknownError } from "./call-errors.ts";

export interface ClientClock {
  /** Calls `expired` once after `ms`. */
  setTimer(ms: number, expired: () => void): unknown;
  timeOfDayMs(): number;
  monotonicMs(): number;
}

export const SYSTEM_CLOCK: ClientClock = {
  setTimer: (ms, expired) => setTimeout(expired, ms).unref(),
  timeOfDayMs: () => Date.now(),
  monotonicMs: () => performance.now(),
};

interface CallRequest extends Request {
  /** One of `REQUEST`. */
  readonly id: number;
  readonly operation: string;
  readonly signal: AbortSignal | undefined;
  /** True if the queue repeats the command when its outcome is unknown. */
  readonly isRepeatable: boolean;
  /** For how long after the first attempt the queue repeats the command. */
  readonly retryWindowMs: number;
  /** True if a node of an earlier release would misread the request. */
  readonly needsNewestFormat: boolean;
  /** Reads the result. Defaults to `deserialize`. */
  readonly decode?: (text: string) => unknown;
  resolve(result: unknown): void;
  reject(error: unknown): void;
}

interface Call {
  readonly request: CallRequest;
  /** Whether the node has it, and has not deferred it. */
  isSent: boolean;
  /** When a repeatable command was first sent. */
  firstSent: { readonly timeOfDayMs: number; readonly monotonicMs: number } | null;
  /** True if the outcome of an earlier attempt is unknown. */
  isRepeated: boolean;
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
const REPEATABLE = csErrorCode(REPLY_CODES.repeatable);
/** The errors that show that the service has run the command, in this attempt or in an earlier one. */
const HAS_RUN: readonly number[] = [csErrorCode(REPLY_CODES.thrown), csErrorCode(REPLY_CODES.unsendable)];

/**
 * Sends the calls of one connector in order, and keeps them below the limits of its connection.
 *
 * Calls wait here and not in the node, so that one that is given up is certain never to run. A node that cannot serve
 * defers a call and all that follow it. The queue then asks to be told when it can, and sends them again. A
 * command with an idempotency key is treated in the same way if its outcome is unknown.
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
    readonly clock: ClientClock = SYSTEM_CLOCK,
  ) {}

  add(request: CallRequest): void {
    const second = this.#seconds;
    const call: Call = {
      request,
      isSent: false,
      firstSent: null,
      isRepeated: false,
      second,
      forgetSignal: null,
    };
    this.#calls.add(call);
    this.#unsent.push(call);
    this.#sendSoon();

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
        // The connection may have failed since the connector handed it out.
        if (connection.isOpen) this.#sendUnsent(connection);
        else this.#sendSoon();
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
      this.#next++;
      try {
        this.#send(connection, call);
      } catch (error) {
        this.#reject(call, error);
      }
    }
    // The calls that were sent are dropped from the list once they are half of it.
    if (2 * this.#next < this.#unsent.length) return;
    this.#unsent = this.#unsent.slice(this.#next);
    this.#next = 0;
  }

  #send(connection: ClientConnection, call: Call): void {
    if (!this.#calls.has(call)) return;
    const { id, operation, needsNewestFormat } = call.request;
    const formats = needsNewestFormat ? NEWEST_FORMAT : undefined;
    const request = encodeCall(id, this.#textOfAttempt(call), operation, formats);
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
        this.#connectionLost(connection, call, error);
        freeWindow();
      },
    );
  }

  /** @throws OutcomeUnknownError if it is too late to repeat the command */
  #textOfAttempt(call: Call): string {
    const { options, text, operation } = call.request;
    if (options.key === undefined) return formatRequest(call.request);
    const now = { timeOfDayMs: Math.floor(this.clock.timeOfDayMs()), monotonicMs: this.clock.monotonicMs() };
    const { firstSent } = call;
    if (!call.isRepeated || firstSent === null) {
      call.firstSent = now;
      return formatRequest(call.request);
    }
    // The time of day may be set back, and the monotonic clock stands still while the host is suspended.
    const ageMs = Math.max(now.timeOfDayMs - firstSent.timeOfDayMs, now.monotonicMs - firstSent.monotonicMs);
    if (ageMs <= call.request.retryWindowMs)
      return formatRequest({ options: { firstSentMs: firstSent.timeOfDayMs, ...options }, text });
    const advice =
      "The command may have been applied. It was not repeated, because its idempotency key may expire.";
    throw new OutcomeUnknownError(operation, advice);
  }

  #connectionLost(connection: ClientConnection, call: Call, error: unknown): void {
    if (!call.request.isRepeatable) {
      this.#giveUp(call, error);
      return;
    }
    call.isSent = false;
    call.isRepeated = true;
    if (this.#deferral !== null) return;
    this.#deferral = "The connection to the node has been lost.";
    void connection.closed.then(() => this.#resume());
  }

  #responded(connection: ClientConnection, call: Call, response: Uint8Array): void {
    let code = 0;
    try {
      code = responseError(response);
      if (code === DEFERRED || code === REPEATABLE) {
        call.isSent = false;
        call.isRepeated ||= code === REPEATABLE;
        if (this.#deferral === null) void this.#waitForService(connection, response);
        return;
      }
      this.#lastAnswerSecond = this.#seconds;
      const text = responseText(response, call.request.operation);
      call.request.resolve((call.request.decode ?? deserialize)(text));
      this.#remove(call);
    } catch (error) {
      if (HAS_RUN.includes(code)) call.isRepeated = false;
      this.#reject(call, error);
    }
  }

  /** Responses keep their order, so all calls that were sent have been deferred when the wait is answered. */
  async #waitForService(connection: ClientConnection, firstResponse: Uint8Array): Promise<void> {
    let response: Uint8Array | null = firstResponse;
    do {
      this.#deferral = textOf(response);
      const request = encodeCall(REQUEST.wait, this.#deferral, "wait");
      // If the connection is lost, the calls go to the next one, or get the connector's error.
      response = await connection.request(request).catch(async () => {
        await connection.closed;
        return null;
      });
    } while (response !== null && responseError(response) === DEFERRED);
    this.#resume();
  }

  #resume(): void {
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
    this.clock.setTimer(1000, () => {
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
    // A refusal of a later attempt says nothing about the first attempt.
    const isUnknown = call.isRepeated && !(error instanceof OutcomeUnknownError);
    const advice = "The command may have been applied, and could not be repeated.";
    call.request.reject(
      isUnknown ? new OutcomeUnknownError(call.request.operation, advice, { cause: error }) : error,
    );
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

function mayBeApplied({ isSent, isRepeated, request }: Call): boolean {
  return (isSent || isRepeated) && request.id === REQUEST.command;
}
