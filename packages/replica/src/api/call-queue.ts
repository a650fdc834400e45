import { invariantViolated } from "@corosync/support";
import type { Clock } from "../store/clock.ts";
import type { Answer, Request } from "../store/store-messages.ts";
import { onLimit, type WaitOptions } from "./wait-limit.ts";

/** An answer that makes a call fail. */
export type Refusal = Exclude<Extract<Answer, string>, "cancelled">;

/** What a program asks of the store's thread. */
export interface Call {
  /** Writes and reads keep their order. The read of a health check, and a step of a dump, wait for neither. */
  readonly kind: "write" | "read" | "healthRead" | "dump";
  /** The map that has made it. */
  readonly owner: object;
  /** The size of its command, if it is a write; otherwise 0. */
  readonly bytes: number;
  request(id: number): Request;
  errorFor(why: Refusal | "timeout"): Error;
}

type CallState =
  | { readonly name: "queued" | "settled" }
  | { readonly name: "sent"; readonly id: number }
  /** The caller has given up a write. Only the store knows whether that can still be applied. */
  | { readonly name: "cancelling"; readonly id: number; readonly reason: unknown };

interface PendingCall {
  readonly call: Call;
  state: CallState;
  cancelLimit: (() => void) | null;
  resolve(answer: Answer | undefined): void;
  reject(error: unknown): void;
}

/** How long a write that is given up waits to hear whether it was sent. The store's thread may hang. */
const CANCEL_MS = 200;
/** The memory that a call takes in the queue, beside its command. */
const CALL_BYTES = 256;
/**
 * The window limits the commands of a program that are sent and not yet applied. Renewals of leases, health checks and
 * the writes of other programs wait only for these. The window has the size of the writes that were applied in about
 * the last `WINDOW_MS`, within these bounds, so it grows only if the network and the disks are fast.
 */
const [WINDOW_BYTES, WINDOW_BYTES_MAX, WINDOW_CALLS] = [256 * 1024, 2 * 1024 * 1024, 1000];
const WINDOW_MS = 100;

/** A program's calls, from their start until they are answered or given up. */
export class CallQueue {
  /** The store's limit for one write. The window is never larger. */
  maxWriteBytes = WINDOW_BYTES;
  /** The memory of the calls that wait for their turn. */
  queuedBytes = 0;
  readonly #queued = new Set<PendingCall>();
  /** The calls that the store's thread has, by id. Reads are apart, because one report serves many. */
  readonly #sent = new Map<number, PendingCall>();
  readonly #sentReads = new Map<number, PendingCall>();
  #sentBytes = 0;
  #lastId = 0;
  /** When a write was last applied. Writes are applied in order, so that is progress for all calls that wait. */
  #progressMs = Number.NEGATIVE_INFINITY;
  /** The value of `#recentBytes` at that time. */
  #appliedBytes = 0;

  constructor(
    readonly clock: Clock,
    readonly post: (request: Request) => void,
  ) {}

  /** Resolves with the store's answer; for a read, with undefined. @throws the call's errors; the signal's reason */
  add(call: Call, signal: WaitOptions["signal"], waitMs: WaitOptions["waitMs"]): Promise<Answer | undefined> {
    return new Promise((resolve, reject) => {
      signal?.throwIfAborted();
      const pending: PendingCall = { call, state: { name: "queued" }, cancelLimit: null, resolve, reject };
      pending.cancelLimit = onLimit(
        this.clock,
        signal,
        waitMs,
        () => call.errorFor("timeout"),
        (reason) => this.#giveUp(pending, reason),
        () => this.#progressMs,
      );
      const keepsOrder = call.kind === "write" || call.kind === "read";
      if (!keepsOrder || (this.#queued.size === 0 && this.#fitsWindow(call))) return this.#send(pending);
      this.#queued.add(pending);
      this.queuedBytes += call.bytes + CALL_BYTES;
    });
  }

  /** @param stopError the error of a write that the store has cancelled by itself, because it stops */
  answered(id: number, answer: Answer, stopError: Error | null): void {
    const pending = this.#sent.get(id);
    if (pending === undefined) return;
    if (answer === "cancelled") this.#notApplied(pending, stopError);
    else if (typeof answer === "string") this.#settle(pending).reject(pending.call.errorFor(answer));
    else {
      if (pending.call.kind === "write") {
        this.#appliedBytes = this.#recentBytes + pending.call.bytes;
        this.#progressMs = this.clock.monotonicMs();
      }
      this.#settle(pending).resolve(answer);
    }
  }

  readsServed(lastId: number): void {
    for (const [id, pending] of this.#sentReads) {
      if (id > lastId) return;
      this.#settle(pending).resolve(undefined);
    }
  }

  /** Sends the calls that fit the window. Call it after a batch of answers. */
  sendQueued(): void {
    for (const pending of this.#queued) {
      if (!this.#fitsWindow(pending.call)) return;
      this.#dequeue(pending);
      this.#send(pending);
    }
  }

  /** Gives up the calls of one owner that are in this state. */
  giveUpAll(owner: object, state: "queued" | "sent", reason: Error): void {
    for (const pending of this.#all())
      if (pending.call.owner === owner && pending.state.name === state) this.#giveUp(pending, reason);
  }

  /** Ends all calls. @param sentWrites what has become of the writes that were sent and have no answer */
  close(error: Error, sentWrites: "notApplied" | "unknown"): void {
    for (const pending of this.#all()) {
      const isSentWrite = pending.call.kind === "write" && pending.state.name !== "queued";
      if (isSentWrite && sentWrites === "unknown")
        this.#settle(pending).reject(pending.call.errorFor("unknown"));
      else this.#notApplied(pending, error);
    }
    if (this.queuedBytes !== 0 || this.#sentBytes !== 0)
      invariantViolated(
        `${this.queuedBytes} bytes are counted as queued and ${this.#sentBytes} as sent, although no call is pending`,
      );
  }

  #all(): PendingCall[] {
    return [...this.#sent.values(), ...this.#sentReads.values(), ...this.#queued];
  }

  /** The size of the writes that were applied, of which older ones count exponentially less. */
  get #recentBytes(): number {
    return this.#appliedBytes * Math.exp((this.#progressMs - this.clock.monotonicMs()) / WINDOW_MS);
  }

  #fitsWindow({ kind, bytes }: Call): boolean {
    if (kind !== "write" || this.#sentBytes === 0) return true;
    const windowBytes = Math.min(
      Math.max(WINDOW_BYTES, this.#recentBytes),
      WINDOW_BYTES_MAX,
      this.maxWriteBytes,
    );
    return this.#sentBytes + bytes <= windowBytes && this.#sent.size < WINDOW_CALLS;
  }

  #tableOf({ kind }: Call): Map<number, PendingCall> {
    return kind === "read" || kind === "healthRead" ? this.#sentReads : this.#sent;
  }

  #send(pending: PendingCall): void {
    const id = ++this.#lastId;
    pending.state = { name: "sent", id };
    this.#tableOf(pending.call).set(id, pending);
    this.#sentBytes += pending.call.bytes;
    this.post(pending.call.request(id));
  }

  #dequeue(pending: PendingCall): void {
    this.#queued.delete(pending);
    this.queuedBytes -= pending.call.bytes + CALL_BYTES;
  }

  #giveUp(pending: PendingCall, reason: unknown): void {
    const { call, state } = pending;
    pending.cancelLimit?.();
    if (state.name !== "sent" || call.kind !== "write") return void this.#abandon(pending, reason);
    pending.state = { name: "cancelling", id: state.id, reason };
    pending.cancelLimit = this.clock.setTimer(CANCEL_MS, () =>
      this.#abandon(pending, call.errorFor("unknown")),
    );
    this.post({ type: "cancel", id: state.id });
  }

  #abandon(pending: PendingCall, error: unknown): void {
    this.#settle(pending).reject(error);
    // Other calls that end at the same moment should not be sent first.
    this.clock.setTimer(0, () => this.sendQueued());
  }

  #notApplied(pending: PendingCall, error: Error | null): void {
    const { state } = pending;
    this.#settle(pending).reject(state.name === "cancelling" ? state.reason : error);
  }

  /** Forgets a call, and returns it to be resolved or rejected. */
  #settle(pending: PendingCall): PendingCall {
    const { call, state } = pending;
    if (state.name === "settled") invariantViolated(`a call of the kind ${call.kind} is settled twice`);
    if ("id" in state) {
      this.#tableOf(call).delete(state.id);
      this.#sentBytes -= call.bytes;
    } else this.#dequeue(pending);
    pending.state = { name: "settled" };
    pending.cancelLimit?.();
    return pending;
  }
}
