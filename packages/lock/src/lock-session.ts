import { type RequestResult, type ServerConnection, sendEvent } from "@corosync/service";
import type { LeaseTable } from "./lock-leases.ts";
import { type Claim, EVENT, encode, type LockMessage, MESSAGE } from "./protocol.ts";

/** The share of a lease after which it is renewed. */
const RENEWAL_SHARE = 0.2;

/** The engine's side of one program: its requests, and the one lease that covers all its locks. */
export class Session {
  /** The requests that have not been released, each with its claim once the table has granted it. */
  readonly requests = new Map<number, Claim | null>();
  /** The locks that the table has granted, and the program has yet to get. */
  readonly #pending = new Map<number, Claim>();
  /** Whether the program has been told to renew, and has not answered. */
  #isDue = false;
  /** The renewal on the ring, the members that have not confirmed it, and the locks that begin with it. */
  #renewal: { ticket: bigint; durationMs: number; missing: Set<number>; ready: Claim[] } | null = null;
  #stopTimer?: () => void;

  constructor(
    readonly connection: ServerConnection,
    readonly leases: LeaseTable,
    readonly post: (fn: number, message: Partial<LockMessage>) => void,
  ) {}

  granted(claim: Claim): void {
    this.requests.set(claim.number, claim);
    this.#pending.set(claim.number, claim);
    if (this.#renewal === null) this.askToRenew();
  }

  /** The request stays until the program releases it, which spares the next holder the rest of the lease. */
  lost({ number, token }: Claim): void {
    this.#pending.delete(number);
    sendEvent(this.connection, EVENT.lost, encode({ number, token }));
  }

  release({ number }: { number: number }): RequestResult {
    const claim = this.requests.get(number);
    if (!this.requests.delete(number)) return "CS_ERR_NOT_EXIST";
    this.#pending.delete(number);
    this.post(MESSAGE.release, { ...claim, client: this.connection.id, number });
    return "CS_OK";
  }

  /** A connection that is still open is being closed by a shutdown. Its program may be busy, so the lease has to run out. */
  close(): void {
    this.#stopTimer?.();
    for (const [number, claim] of this.requests)
      if (!this.connection.open || !claim) this.release({ number });
  }

  /** Abandons the renewal on the ring. A program that does not answer loses its locks, after its lease has ended. */
  askToRenew(): void {
    this.#renewal = null;
    if (this.#isDue || ![...this.requests.values()].some(Boolean)) return;
    this.#isDue = true;
    sendEvent(this.connection, EVENT.due, encode({}));
    const { host, ownMs } = this.leases;
    this.#after(Math.max(this.leases.leftMs(host.nodeId), (1 - RENEWAL_SHARE) * ownMs), () => {
      this.#isDue = false;
      for (const claim of this.requests.values()) if (claim) this.#revoke(claim);
    });
  }

  renew({ ticket }: LockMessage): RequestResult {
    if (!this.#isDue) return "CS_ERR_NOT_EXIST";
    this.#isDue = false;
    this.#stopTimer?.();
    const { host, members, ownMs } = this.leases;
    this.#renewal = { ticket, durationMs: ownMs, missing: new Set(members), ready: [] };
    // An earlier lease must be over before the members confirm, or else a later ring might still renew it.
    for (const claim of this.#pending.values())
      if (this.leases.waitMs(claim) === 0) this.#renewal.ready.push(claim);
      else if (claim.flag === 0) this.#revoke({ ...claim, token: 0n });
    if (!host.synchronizing) this.post(MESSAGE.renew, { client: this.connection.id, ticket });
    return "CS_OK";
  }

  /** The shortest lease among the members applies, since a node that restarts may wait no longer than its own. */
  confirmed(nodeId: number, { ticket, durationMs }: LockMessage): void {
    const renewal = this.#renewal;
    if (renewal?.ticket !== ticket) return;
    renewal.durationMs = Math.min(renewal.durationMs, durationMs);
    if (!renewal.missing.delete(nodeId) || renewal.missing.size > 0) return;
    this.#renewal = null;
    sendEvent(this.connection, EVENT.renewed, encode({ ticket, durationMs: renewal.durationMs }));
    for (const claim of renewal.ready)
      if (this.#pending.delete(claim.number)) sendEvent(this.connection, EVENT.granted, encode(claim));
    const waitsMs = [...this.#pending.values()].map((claim) => this.leases.waitMs(claim));
    this.#after(Math.min(RENEWAL_SHARE * renewal.durationMs, ...waitsMs), () => this.askToRenew());
  }

  #revoke(claim: Claim): void {
    this.release(claim);
    this.lost(claim);
  }

  #after(ms: number, expired: () => void): void {
    this.#stopTimer?.();
    this.#stopTimer = this.leases.host.setTimer(ms, expired);
  }
}
