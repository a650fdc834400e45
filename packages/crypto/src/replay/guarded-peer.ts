import type { FillRandom } from "../authkey.ts";
import { CounterWindow } from "./counter-window.ts";

export const NONCE_BYTES = 8;
export const SHORT_NONCE_BYTES = 4;
/** A receipt is an index and a counter. */
export const RECEIPT_BYTES = 12;
/** Stands for the index of a packet without a label. Real ones are not negative. */
export const UNLABELLED = -1;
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
  /** C Corosync, or an earlier version of this project. */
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
  take(index: number, counter: number, lane: number): "fresh" | "repeated" | "overtaken" | "unproven" {
    const process = this.#process;
    if (process.kind !== "labelled") return index === UNLABELLED ? "fresh" : "unproven";
    if (index !== process.index) return "unproven";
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

  /** The nonce for a challenge that is sent now. */
  nonce(nowMs: number): Uint8Array {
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
  prove(index: number, counter: number, nonce: Uint8Array, nowMs: number): Proof | null {
    if (nowMs - this.#drawnMs >= NONCE_LIFETIME_MS || !repeats(nonce, this.#nonce)) return null;
    const before = this.#process;
    const floor = counter - 1;
    if (before.kind === "unlabelled" && index === UNLABELLED) return null;
    const isSame = before.kind === "labelled" && index === before.index;
    if (isSame) {
      if (!before.isDoubted) return null;
      before.isDoubted = false;
      before.floor = Math.max(before.floor, floor);
      for (const window of before.windows) window?.raiseFloor(floor);
    } else if (index === UNLABELLED) this.#process = { kind: "unlabelled" };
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

  /** Whether a refused packet may cause a challenge now. */
  mayChallenge(nowMs: number): boolean {
    if (nowMs - this.#challengedMs < RATE_LIMIT_MS) return false;
    this.#challengedMs = nowMs;
    return true;
  }

  /** Whether an unproven packet has a higher counter than all that were given for its index and lane. */
  isLatest(index: number, counter: number, lane: number): boolean {
    const last = this.#answered.get(`${lane} ${index}`);
    return (last === undefined || counter > last.counter) && this.mayAnswer(index, counter, lane, 0);
  }

  /**
   * Whether to answer a challenge of an unproven process. One limit for all would let a flood of recorded challenges
   * crowd out those of a new process. So each index has its own, and a higher counter than before always passes.
   */
  mayAnswer(index: number, counter: number, lane: number, nowMs: number): boolean {
    const key = `${lane} ${index}`;
    const last = this.#answered.get(key);
    if (last !== undefined && counter <= last.counter && nowMs - last.atMs < RATE_LIMIT_MS) return false;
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

/** Whether an answer repeats a nonce. An earlier version of this project can only repeat its start (spec replay 5). */
function repeats(answer: Uint8Array, nonce: Uint8Array): boolean {
  return answer.length >= SHORT_NONCE_BYTES && answer.every((byte, i) => byte === nonce[i]);
}
