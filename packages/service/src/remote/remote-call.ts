import { whenAborted } from "@corosync/support";
import { NotAppliedError, OutcomeUnknownError } from "../client/call-errors.ts";
import type { AttemptEnd } from "./attempt.ts";
import type { Repeatability } from "./wire.ts";

/** What all calls of a client share. */
export interface Gateways {
  readonly count: number;
  readonly failoverMs: number;
  readonly timeoutMs: number;
  /** The index of the gateway that gets the first attempt of the next call. */
  preferred: number;
}

/** What all calls of one command or query share. */
export interface Operation {
  readonly name: string;
  /** Undefined until a gateway has answered. */
  repeatable?: Repeatability | undefined;
}

/** Makes one attempt. `ageMs` is the field of `CallFields`. The promise never rejects. */
export type Send = (gateway: number, ageMs: number | undefined, signal: AbortSignal) => Promise<AttemptEnd>;

/** When all gateways have failed, the pause before the next attempt doubles between these values. */
const PAUSE_MS_MIN = 50;
const PAUSE_MS_MAX = 1000;
/**
 * The share of the timeout after which a call that has certainly not run is not tried again. An attempt that the timeout
 * cuts off would make the outcome unknown.
 */
const RETRY_SHARE = 0.95;

/**
 * Makes the attempts of one call, at most one at a time for each gateway. A slow attempt is not cancelled when the next
 * one starts, because all gateways are slow while a ring is forming, and because it may be the only attempt that is
 * allowed to run.
 */
export class RemoteCall {
  readonly #result = Promise.withResolvers<unknown>();
  readonly #pending = new Map<number, AbortController>();
  #send: Send | null = null;
  #next: number;
  #failures = 0;
  #lastError: Error | undefined;
  /** True if an attempt has ended with an unknown outcome. */
  #wasInterrupted = false;
  #firstSent = { timeOfDayMs: 0, monotonicMs: 0 };
  #retryUntilMs = Number.POSITIVE_INFINITY;
  #hasEnded = false;
  #attemptTimer: ReturnType<typeof setTimeout> | undefined;

  constructor(
    private readonly gateways: Gateways,
    private readonly operation: Operation,
  ) {
    this.#next = gateways.preferred;
  }

  /** The call ends with an answer, or else by the signal. Without a signal, it ends after `timeoutMs`. */
  async run(sender: Promise<Send>, signal: AbortSignal | undefined): Promise<unknown> {
    const deadline = signal ? undefined : setTimeout(() => this.#timeOut(), this.gateways.timeoutMs);
    if (!signal) this.#retryUntilMs = performance.now() + RETRY_SHARE * this.gateways.timeoutMs;
    const forgetSignal = whenAborted(signal, () => this.#giveUp(signal?.reason));
    sender.then(
      (send) => {
        this.#send = send;
        this.#attempt();
      },
      (error) => this.#reject(error),
    );
    try {
      return await this.#result.promise;
    } finally {
      clearTimeout(deadline);
      forgetSignal();
    }
  }

  get #mayHaveRun(): boolean {
    return this.#wasInterrupted || this.#pending.size > 0;
  }

  get #mayBeApplied(): boolean {
    return this.#mayHaveRun && this.operation.repeatable !== "always";
  }

  #attempt(): void {
    const { count, failoverMs } = this.gateways;
    if (this.#hasEnded || this.#pending.size === count) return;
    if (this.#mayHaveRun && this.operation.repeatable === "never") return;
    if (!this.#mayHaveRun && this.#failures > 0 && performance.now() > this.#retryUntilMs) return;
    while (this.#pending.has(this.#next)) this.#next = (this.#next + 1) % count;
    const gateway = this.#next;
    this.#next = (gateway + 1) % count;
    const ageMs = this.#ageOfAttempt();
    const controller = new AbortController();
    this.#pending.set(gateway, controller);
    this.#attemptTimer = setTimeout(() => {
      this.#avoid(gateway);
      this.#attempt();
    }, failoverMs);
    void this.#send!(gateway, ageMs, controller.signal).then((end) => this.#attemptEnded(gateway, end));
  }

  #ageOfAttempt(): number | undefined {
    const now = { timeOfDayMs: Date.now(), monotonicMs: performance.now() };
    if (!this.#mayHaveRun) {
      this.#firstSent = now;
      return undefined;
    }
    // The time of day may be set back, and the monotonic clock stands still while the host is suspended.
    const first = this.#firstSent;
    return Math.ceil(Math.max(now.timeOfDayMs - first.timeOfDayMs, now.monotonicMs - first.monotonicMs));
  }

  #attemptEnded(gateway: number, end: AttemptEnd): void {
    if (this.#hasEnded) return;
    this.#pending.delete(gateway);
    this.operation.repeatable = end.repeatable ?? this.operation.repeatable;
    if (end.kind === "unavailable" || end.kind === "interrupted") this.#avoid(gateway);
    else this.gateways.preferred = gateway;

    if (end.kind === "result") {
      this.#end();
      this.#result.resolve(end.value);
    } else if (end.kind === "failed") this.#reject(end.error);
    else if (end.kind === "refused") this.#giveUp(end.error);
    else this.#continueAfter(end.kind, end.error);
  }

  #continueAfter(kind: "notRepeated" | "unavailable" | "interrupted", error: Error): void {
    clearTimeout(this.#attemptTimer);
    this.#wasInterrupted ||= kind === "interrupted";
    if (kind !== "notRepeated") this.#lastError = error;
    if (this.#mayHaveRun && (kind === "notRepeated" || this.operation.repeatable === "never")) {
      // Only an attempt that is under way can still bring an answer.
      if (this.#pending.size === 0) this.#giveUp(this.#lastError);
      return;
    }
    const rounds = Math.floor(++this.#failures / this.gateways.count);
    if (this.#failures % this.gateways.count !== 0) this.#attempt();
    else {
      const pauseMs = Math.min(PAUSE_MS_MAX, PAUSE_MS_MIN * 2 ** (rounds - 1));
      this.#attemptTimer = setTimeout(() => this.#attempt(), pauseMs * (0.5 + Math.random() / 2));
    }
  }

  #avoid(gateway: number): void {
    const { gateways } = this;
    if (gateways.preferred === gateway) gateways.preferred = (gateway + 1) % gateways.count;
  }

  #timeOut(): void {
    const reason = this.#lastError?.message ?? "No gateway has answered.";
    const advice = `Timed out after ${this.gateways.timeoutMs / 1000} s. ${reason}`;
    const ErrorClass = this.#mayBeApplied ? OutcomeUnknownError : NotAppliedError;
    this.#reject(new ErrorClass(this.operation.name, advice));
  }

  /** A refusal of one attempt says nothing about the others. */
  #giveUp(cause: unknown): void {
    const advice = "The command was sent, but no answer has arrived. The command may have been applied.";
    this.#reject(
      this.#mayBeApplied ? new OutcomeUnknownError(this.operation.name, advice, { cause }) : cause,
    );
  }

  #reject(error: unknown): void {
    this.#end();
    this.#result.reject(error);
  }

  #end(): void {
    this.#hasEnded = true;
    clearTimeout(this.#attemptTimer);
    for (const controller of this.#pending.values()) controller.abort();
  }
}
