import { type RequestResult, type ServerConnection, sendEvent } from "@corosync/engine";
import type { LeaseTable } from "./lock-leases.ts";
import { type Claim, EVENT, type Format, MESSAGE, type Message, REFUSAL } from "./protocol.ts";

/** The share of a lease after which it is renewed. */
const RENEWAL_SHARE = 0.2;

type Renewal =
  | { readonly state: "idle" }
  /** The program has been told to renew, and has not answered. */
  | { readonly state: "due" }
  /** The program has answered, and the members of the ring are confirming. */
  | {
      readonly state: "confirming";
      readonly askedAtMs: number;
      /** The shortest lease that a member has confirmed. */
      durationMs: number;
      /** The members that have not confirmed yet. */
      readonly missing: Set<number>;
      /** The locks that the program gets with this renewal. */
      readonly ready: readonly Claim[];
    };

const IDLE: Renewal = { state: "idle" };

/** The engine's side of one program: its requests, and the one lease that covers all its locks. */
export class Session {
  /** The requests that have not been released, each with its claim once the table has granted it. */
  readonly requests = new Map<number, Claim | null>();
  /** The number of `requests` that have a claim. */
  #grantedCount = 0;
  /** The locks that the table has granted, and the program has yet to get. */
  readonly #pending = new Map<number, Claim>();
  #renewal = IDLE;
  #stopTimer?: () => void;
  /** The last explanation that the program was sent. */
  #refusal = "";

  /**
   * @param post queues a message for the ring
   * @param released called when a request has been removed from `requests`
   */
  constructor(
    readonly connection: ServerConnection,
    readonly leases: LeaseTable,
    readonly post: <T>(format: Format<T>, message: T) => void,
    readonly released: () => void,
  ) {}

  granted(claim: Claim): void {
    if (!this.requests.get(claim.number)) this.#grantedCount++;
    this.requests.set(claim.number, claim);
    this.#pending.set(claim.number, claim);
    if (this.#renewal.state !== "confirming") this.askToRenew();
  }

  /** The request stays until the program releases it, which spares the next holder the rest of the lease. */
  lost({ number, token }: Claim): void {
    this.#pending.delete(number);
    this.#send(EVENT.lost, { number, token });
  }

  /** Takes back the grants that the program has yet to get. */
  revokePending(): void {
    for (const claim of this.#pending.values()) this.#revoke(claim);
  }

  /** Tells a program that has requests why the ring grants no locks. The text is empty if the ring grants them. */
  explain(refusal: string): void {
    if (refusal === this.#refusal || this.requests.size === 0) return;
    this.#refusal = refusal;
    this.#send(REFUSAL.event, { refusal });
  }

  release(number: number): RequestResult {
    const claim = this.requests.get(number);
    if (!this.requests.delete(number)) return "CS_ERR_NOT_EXIST";
    if (claim) this.#grantedCount--;
    this.released();
    const { name, token } = claim ?? { name: "", token: 0n };
    this.#pending.delete(number);
    this.post(MESSAGE.release, { client: this.connection.id, number, name, token });
    return "CS_OK";
  }

  /** A connection that is still open is being closed by a shutdown. Its program may be busy, so the lease has to run out. */
  close(): void {
    this.#stopTimer?.();
    for (const [number, claim] of this.requests) {
      if (!this.connection.open || claim === null) this.release(number);
    }
  }

  /** Abandons the renewal on the ring. A program that does not answer loses its locks, after its lease has ended. */
  askToRenew(): void {
    if (this.#renewal.state === "due") return;
    this.#renewal = IDLE;
    if (this.#grantedCount === 0) return;
    this.#renewal = { state: "due" };
    this.#send(EVENT.due, {});
    const { host, ownMs } = this.leases;
    this.#after(Math.max(this.leases.leftMs(host.nodeId), (1 - RENEWAL_SHARE) * ownMs), () => {
      this.#renewal = IDLE;
      for (const claim of this.#grantedClaims()) this.#revoke(claim);
    });
  }

  renew(askedAtMs: number): RequestResult {
    if (this.#renewal.state !== "due") return "CS_ERR_NOT_EXIST";
    this.#stopTimer?.();
    const ready: Claim[] = [];
    // An earlier lease must be over before the members confirm, or else a later ring might still renew it.
    for (const claim of this.#pending.values()) {
      if (this.leases.waitMs(claim) === 0) ready.push(claim);
      else if (!claim.waits) this.#revoke({ ...claim, token: 0n });
    }
    const { host, confirmers, ownMs } = this.leases;
    this.#renewal = {
      state: "confirming",
      askedAtMs,
      durationMs: ownMs,
      missing: new Set(confirmers),
      ready,
    };
    if (!host.synchronizing) this.post(MESSAGE.renew, { client: this.connection.id, askedAtMs });
    return "CS_OK";
  }

  /** The shortest lease among the members applies, since a node that restarts may wait no longer than its own. */
  confirmed(member: number, { askedAtMs, durationMs }: Message<"confirm">): void {
    const renewal = this.#renewal;
    if (renewal.state !== "confirming" || renewal.askedAtMs !== askedAtMs) return;
    renewal.durationMs = Math.min(renewal.durationMs, durationMs);
    if (!renewal.missing.delete(member) || renewal.missing.size > 0) return;
    this.#renewal = IDLE;
    this.#send(EVENT.renewed, { askedAtMs, durationMs: renewal.durationMs });
    for (const { number, token } of renewal.ready) {
      if (this.#pending.delete(number)) this.#send(EVENT.granted, { number, token });
    }
    const waitsMs = [...this.#pending.values()].map((claim) => this.leases.waitMs(claim));
    this.#after(Math.min(RENEWAL_SHARE * renewal.durationMs, ...waitsMs), () => this.askToRenew());
  }

  #grantedClaims(): Claim[] {
    return [...this.requests.values()].filter((claim) => claim !== null);
  }

  #revoke(claim: Claim): void {
    this.release(claim.number);
    this.lost(claim);
  }

  #send<T>(format: Format<T>, event: T): void {
    sendEvent(this.connection, format.id, format.encode(event));
  }

  #after(ms: number, expired: () => void): void {
    this.#stopTimer?.();
    this.#stopTimer = this.leases.host.setTimer(ms, expired);
  }
}
