import type { FillRandom } from "../authkey.ts";
import { ChallengeNonces } from "./challenge-nonces.ts";
import { CounterWindow } from "./counter-window.ts";
import type { ReceivedLabel } from "./received-label.ts";

/**
 * A lane is a class of packets with a window of counters of its own, because other lanes may overtake it by any number.
 * This is the lane of messages, whichever link they take. A transport may number further lanes from 1.
 */
export const MESSAGE_LANE = 0;

/** The shortest time between two challenges that refused packets cause, and between two answers to old ones. */
const RATE_LIMIT_MS = 100;
/** The most entries of `#unproven`. The one that was used longest ago is dropped first. */
const UNPROVEN_MAX = 32;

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
      /** The counters that were seen, by lane. Each window is created when its lane is first used. */
      readonly windows: (CounterWindow | undefined)[];
    };

/** What is remembered of a process that has not been proven, on one lane. */
interface UnprovenProcess {
  readonly highestCounter: number;
  /** When one of its challenges was last answered, or null if its last packet was no challenge. */
  readonly answeredMs: number | null;
}

/** What an answer has proven: the first process of a peer, another than before, or again the same. */
export type Proof = "first" | "replaced" | "same";

/** What a node knows about the packets of one other node (spec replay 2, 3). */
export class GuardedPeer {
  readonly #nonces: ChallengeNonces;
  #process: Process = { kind: "unknown" };
  #challengedMs = Number.NEGATIVE_INFINITY;
  /** By `unprovenKey`. */
  readonly #unproven = new Map<string, UnprovenProcess>();

  constructor(fillRandom: FillRandom) {
    this.#nonces = new ChallengeNonces(fillRandom);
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
    this.#nonces.revoke();
  }

  /** Returns the nonce for a challenge that is sent now, and first replaces one that has expired. */
  issueNonce(nowMs: number): Uint8Array {
    return this.#nonces.issue(nowMs);
  }

  /** Whether an answer belongs to a recent challenge. */
  isAnswer(nonce: Uint8Array, nowMs: number): boolean {
    return this.#nonces.isRecent(nonce, nowMs);
  }

  /**
   * Takes an answer as proof of its process, if it has the current nonce and there is something to prove. That nonce is
   * then replaced, so that no answer that was sent before can undo this.
   */
  prove(label: ReceivedLabel, nonce: Uint8Array, nowMs: number): Proof | null {
    if (!this.#nonces.isCurrent(nonce, nowMs)) return null;
    const proof = this.#acceptProcess(label);
    if (proof !== null) this.#nonces.replace(nowMs);
    return proof;
  }

  /** Makes the sender of an answer the known process. Returns null if it already is, and is not doubted. */
  #acceptProcess({ kind, index, counter }: ReceivedLabel): Proof | null {
    const before = this.#process;
    const floor = counter - 1;
    if (before.kind === "unlabelled" && kind === "unlabelled") return null;
    if (before.kind === "labelled" && kind === "labelled" && index === before.index) {
      if (!before.isDoubted) return null;
      before.isDoubted = false;
      before.floor = Math.max(before.floor, floor);
      for (const window of before.windows) window?.raiseFloor(floor);
      return "same";
    }
    this.#process =
      kind === "unlabelled"
        ? { kind: "unlabelled" }
        : { kind: "labelled", index, floor, isDoubted: false, highestCounter: counter, windows: [] };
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
    const key = unprovenKey(label, lane);
    const last = this.#unproven.get(key);
    if (last !== undefined && label.counter <= last.highestCounter) return false;
    this.#remember(key, { highestCounter: label.counter, answeredMs: null });
    return true;
  }

  /**
   * Uses up the allowance for an answer to an unproven process. Returns false if there is none. One limit for all would
   * let a flood of recorded challenges crowd out those of a new process, so each index has its own. A challenge with a
   * higher counter than before is always answered.
   */
  takeAnswerAllowance(label: ReceivedLabel, lane: number, nowMs: number): boolean {
    const key = unprovenKey(label, lane);
    const last = this.#unproven.get(key);
    if (last !== undefined && label.counter <= last.highestCounter) {
      if (last.answeredMs !== null && nowMs - last.answeredMs < RATE_LIMIT_MS) return false;
    }
    this.#remember(key, {
      highestCounter: Math.max(label.counter, last?.highestCounter ?? 0),
      answeredMs: nowMs,
    });
    return true;
  }

  #remember(key: string, process: UnprovenProcess): void {
    // A map keeps the order of insertion, so this makes the entry the newest.
    this.#unproven.delete(key);
    this.#unproven.set(key, process);
    if (this.#unproven.size <= UNPROVEN_MAX) return;
    const [oldest] = this.#unproven.keys();
    if (oldest !== undefined) this.#unproven.delete(oldest);
  }
}

function unprovenKey({ index }: ReceivedLabel, lane: number): string {
  return `${lane} ${index}`;
}

function windowOf(process: Extract<Process, { kind: "labelled" }>, lane: number): CounterWindow {
  process.windows[lane] ??= new CounterWindow(process.floor);
  return process.windows[lane];
}
