import { CsError } from "@corosync/service";
import type { LockMessage } from "./protocol.ts";

/** The holder ends its lease at this share of its length, so that clocks may differ in speed and timers may be late. */
const USED_SHARE = 0.9;
const RENEWALS_IN_LEASE = 5;

/** A monotonic clock in milliseconds, with timers. */
export interface Clock {
  /** The present time. */
  nowMs(): number;
  /** Returns a function that cancels the timer. */
  setTimer(ms: number, expired: () => void): () => void;
}

export const SYSTEM_CLOCK: Clock = {
  nowMs: () => performance.now(),
  setTimer: (ms, expired) => {
    const timer = setTimeout(expired, ms);
    return () => clearTimeout(timer);
  },
};

/** The holder's side of a lease. It counts from the moment at which it asked, which is before any node confirmed. */
export class Lease {
  sendRenewal: (fields: Partial<LockMessage>) => void = () => undefined;
  readonly #loss = new AbortController();
  /** Aborts when the wait fails for any reason or, later, when the lock is lost. */
  readonly signal: AbortSignal = this.#loss.signal;
  #begin!: (token: bigint) => void;
  /** Resolves with the token when the first renewal is confirmed. */
  readonly begun = new Promise<bigint>((resolve) => {
    this.#begin = resolve;
  });
  #token = 0n;
  #durationMs = 0;
  /** Null until the lease has begun. */
  #endMs: number | null = null;
  #isOver = false;
  #stopRenewal?: () => void;
  #stopExpiry?: () => void;

  /** @param waits whether to wait for the end of an earlier lease */
  constructor(
    readonly name: string,
    readonly clock: Clock,
    readonly waits: boolean,
  ) {}

  get isHeld(): boolean {
    return !this.#isOver && this.clock.nowMs() < (this.#endMs ?? 0);
  }

  granted(token: bigint, durationMs: number): void {
    this.#token = token;
    this.#durationMs = durationMs;
    this.#renew();
  }

  /** @param waitMs 0 if all members have confirmed, and else for how long an earlier lease may still last */
  renewed(askedMs: number, waitMs: number): void {
    const endMs = askedMs + USED_SHARE * this.#durationMs;
    const leftMs = endMs - this.clock.nowMs();
    if (this.#endMs !== null && !this.isHeld) this.#expire();
    else if (waitMs > 0 && !this.waits && this.#endMs === null)
      this.lose(new CsError("CS_ERR_BUSY", `lock ${this.name}`));
    else if (waitMs > 0) this.#renewAfter(waitMs);
    else if (leftMs > 0) {
      this.#endMs = endMs;
      this.#stopExpiry?.();
      this.#stopExpiry = this.clock.setTimer(leftMs, () => this.#expire());
      this.#begin(this.#token);
    }
  }

  lose(reason: unknown): void {
    if (this.#stop()) this.#loss.abort(reason);
  }

  /** Ends the lease. Resolves with `released`, but does not wait for an engine that hangs. */
  async end(released: Promise<void>): Promise<void> {
    if (!this.#stop()) return;
    await new Promise<void>((resolve, reject) => {
      released.finally(this.clock.setTimer(this.#durationMs, resolve)).then(resolve, reject);
    });
  }

  /** @returns false if the lease was over already */
  #stop(): boolean {
    const wasOver = this.#isOver;
    this.#isOver = true;
    this.#stopRenewal?.();
    this.#stopExpiry?.();
    return !wasOver;
  }

  #renew(): void {
    this.#renewAfter(this.#durationMs);
    this.sendRenewal({ ticket: BigInt(Math.floor(this.clock.nowMs())), flag: this.#endMs === null ? 1 : 0 });
  }

  #renewAfter(ms: number): void {
    this.#stopRenewal?.();
    const delayMs = Math.min(ms, this.#durationMs / RENEWALS_IN_LEASE);
    this.#stopRenewal = this.clock.setTimer(delayMs, () => this.#renew());
  }

  #expire(): void {
    const advice = `Its lease of ${this.#durationMs} ms was not renewed in time: this program, its engine or the ring hung.`;
    this.lose(new CsError("CS_ERR_TIMEOUT", `lock ${this.name}`, { advice }));
  }
}
