import type { FillRandom } from "../authkey.ts";
import { CounterWindow } from "./counter-window.ts";
import type { ReceivedLabel } from "./received-label.ts";

export const NONCE_BYTES = 8;
/** A receipt is an index and a counter. */
export const RECEIPT_BYTES = 12;
/** The lane of messages, whichever link they take. A transport may number further lanes from 1. */
export const MESSAGE_LANE = 0;

/** An answer proves an index only for this long after its nonce was drawn (RFC 8967 section 4.3.1.1). */
const NONCE_LIFETIME_MS = 30_000;
/** The shortest time between two challenges that refused packets cause, and between two answers to old ones. */
const RATE_LIMIT_MS = 100;
/** The number of unproven processes, on each lane one, whose last answered challenge is remembered. */
const ANSWERED_MAX = 32;

/** Which process is known to run on a peer. Only the answer to a fresh challenge changes it. */
type Process =
  | { readonly kind: "unknown" }
  /** C Corosync. */
  | { readonly kind: "unlabelled" }
  | {
      readonly kind: "labelled";
      readonly index: number;
      /** The packets up to this counter were sealed before the answer that proved the index. */
      floor: number;
      /** Whether its packets may have been withheld for long, so that it has to answer again. */
      isDoubted: boolean;
      highestCounter: number;
      readonly windows: CounterWindow[];
    };

/** What an answer has proven: the first process of a peer, another than before, or again the same. */
export type Proof = "first" | "replaced" | "same";

/** What a node knows about the packets of one other node (spec replay 2, 3). */
export class GuardedPeer {
  readonly #fillRandom: FillRandom;
  #process: Process = { kind: "unknown" };
  #nonce = new Uint8Array(NONCE_BYTES);
  /** Answers with the previous nonce may be in transit. They count for the known process, but prove no other. */
  #previousNonce = this.#nonce;
  #drawnMs = Number.NEGATIVE_INFINITY;
  #challengedMs = Number.NEGATIVE_INFINITY;
  readonly #answered = new Map<string, { readonly counter: number; readonly atMs: number }>();

  constructor(fillRandom: FillRandom) {
    this.#fillRandom = fillRandom;
  }

  /** The proven index and the highest counter that came with it, or null unless the peer is known to label its packets. */
  get proven(): { readonly index: number; readonly highestCounter: number } | null {
    return this.#process.kind === "labelled" ? this.#process : null;
  }

  /** Records a packet, and says whether it is fresh. */
  take(
    { kind, index, counter }: ReceivedLabel,
    lane: number,
  ): "fresh" | "repeated" | "overtaken" | "unproven" {
    const process = this.#process;
    if (process.kind !== "labelled") return kind === "unlabelled" ? "fresh" : "unproven";
    if (kind !== "labelled" || index !== process.index) return "unproven";
    if (counter > process.highestCounter) process.highestCounter = counter;
    const verdict = windowOf(process, lane).take(counter);
    return process.isDoubted && verdict === "fresh" ? "unproven" : verdict;
  }

  /** Refuses the messages that have not arrived although a later packet has. */
  dropOvertaken(): void {
    const process = this.#process;
    if (process.kind === "labelled") windowOf(process, MESSAGE_LANE).raiseFloor(process.highestCounter);
  }

  /** Accepts nothing more until a challenge from now on has been answered. */
  doubt(): void {
    if (this.#process.kind !== "labelled") return;
    this.#process.isDoubted = true;
    this.#drawnMs = Number.NEGATIVE_INFINITY;
  }

  /** Returns the nonce for a challenge that is sent now, and first replaces one that has expired. */
  issueNonce(nowMs: number): Uint8Array {
    if (nowMs - this.#drawnMs >= NONCE_LIFETIME_MS) this.#drawNonce(nowMs);
    return this.#nonce;
  }

  #drawNonce(nowMs: number): void {
    const nonce = new Uint8Array(NONCE_BYTES);
    this.#fillRandom(nonce);
    this.#previousNonce = this.#drawnMs === Number.NEGATIVE_INFINITY ? nonce : this.#nonce;
    this.#nonce = nonce;
    this.#drawnMs = nowMs;
  }

  /** Whether an answer belongs to a recent challenge. */
  isAnswer(nonce: Uint8Array, nowMs: number): boolean {
    if (nowMs - this.#drawnMs >= 2 * NONCE_LIFETIME_MS) return false;
    return repeats(nonce, this.#nonce) || repeats(nonce, this.#previousNonce);
  }

  /**
   * Takes an answer as proof of its process, if it has the current nonce and there is something to prove. That nonce is
   * then replaced, so that no answer that was sent before can undo this.
   */
  prove({ kind, index, counter }: ReceivedLabel, nonce: Uint8Array, nowMs: number): Proof | null {
    if (nowMs - this.#drawnMs >= NONCE_LIFETIME_MS || !repeats(nonce, this.#nonce)) return null;
    const before = this.#process;
    const floor = counter - 1;
    if (before.kind === "unlabelled" && kind === "unlabelled") return null;
    const isSame = before.kind === "labelled" && kind === "labelled" && index === before.index;
    if (isSame) {
      if (!before.isDoubted) return null;
      before.isDoubted = false;
      before.floor = Math.max(before.floor, floor);
      for (const window of before.windows) window?.raiseFloor(floor);
    } else if (kind === "unlabelled") this.#process = { kind: "unlabelled" };
    else
      this.#process = {
        kind: "labelled",
        index,
        floor,
        isDoubted: false,
        highestCounter: counter,
        windows: [],
      };
    this.#drawNonce(nowMs);
    if (isSame) return "same";
    return before.kind === "unknown" ? "first" : "replaced";
  }

  /** Uses up the allowance for a challenge that a refused packet causes. Returns false if there is none. */
  takeChallengeAllowance(nowMs: number): boolean {
    if (nowMs - this.#challengedMs < RATE_LIMIT_MS) return false;
    this.#challengedMs = nowMs;
    return true;
  }

  /** Records an unproven packet if its counter is the highest so far for its index and lane, and returns whether it is. */
  takeIfLatest(label: ReceivedLabel, lane: number): boolean {
    return this.#takeUnproven(label, lane, 0, Number.POSITIVE_INFINITY);
  }

  /**
   * Uses up the allowance for an answer to an unproven process. Returns false if there is none. One limit for all would
   * let a flood of recorded challenges crowd out those of a new process, so each index has its own.
   */
  takeAnswerAllowance(label: ReceivedLabel, lane: number, nowMs: number): boolean {
    return this.#takeUnproven(label, lane, nowMs, RATE_LIMIT_MS);
  }

  /** A higher counter than before always passes, and any other once in `intervalMs`. */
  #takeUnproven({ index, counter }: ReceivedLabel, lane: number, nowMs: number, intervalMs: number): boolean {
    const key = `${lane} ${index}`;
    const last = this.#answered.get(key);
    if (last !== undefined && counter <= last.counter && nowMs - last.atMs < intervalMs) return false;
    this.#answered.delete(key);
    this.#answered.set(key, { counter: Math.max(counter, last?.counter ?? counter), atMs: nowMs });
    if (this.#answered.size > ANSWERED_MAX) this.#answered.delete(this.#answered.keys().next().value!);
    return true;
  }
}

function windowOf(process: Extract<Process, { kind: "labelled" }>, lane: number): CounterWindow {
  process.windows[lane] ??= new CounterWindow(process.floor);
  return process.windows[lane];
}

function repeats(answer: Uint8Array, nonce: Uint8Array): boolean {
  return answer.length === NONCE_BYTES && answer.every((byte, i) => byte === nonce[i]);
}
