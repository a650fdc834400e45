import type { FillRandom } from "../authkey.ts";

export const NONCE_BYTES = 8;

/** An answer proves an index only for this long after its nonce was drawn (RFC 8967 section 4.3.1.1). */
const NONCE_LIFETIME_MS = 30_000;

interface Drawn {
  readonly nonce: Uint8Array;
  readonly atMs: number;
  /** The nonce that this one has replaced, or null. Answers with it may still be in transit. */
  readonly previous: Uint8Array | null;
}

/** The nonces with which one peer is challenged. */
export class ChallengeNonces {
  readonly #fillRandom: FillRandom;
  /** Null while no answer is acceptable. */
  #drawn: Drawn | null = null;

  constructor(fillRandom: FillRandom) {
    this.#fillRandom = fillRandom;
  }

  /** Returns the nonce for a challenge that is sent now, and first replaces one that has expired. */
  issue(nowMs: number): Uint8Array {
    return this.#current(nowMs) ?? this.replace(nowMs);
  }

  /** Draws a new nonce, and returns it. */
  replace(nowMs: number): Uint8Array {
    const nonce = new Uint8Array(NONCE_BYTES);
    this.#fillRandom(nonce);
    this.#drawn = { nonce, atMs: nowMs, previous: this.#drawn?.nonce ?? null };
    return nonce;
  }

  /** Makes the answers to all earlier challenges invalid. */
  revoke(): void {
    this.#drawn = null;
  }

  /** Whether an answer has the current nonce, as it must to prove a process. */
  isCurrent(answer: Uint8Array, nowMs: number): boolean {
    return repeats(answer, this.#current(nowMs));
  }

  /** Whether an answer has the current or the previous nonce, which is enough for a process that is already proven. */
  isRecent(answer: Uint8Array, nowMs: number): boolean {
    const drawn = this.#drawn;
    if (drawn === null || nowMs - drawn.atMs >= 2 * NONCE_LIFETIME_MS) return false;
    return repeats(answer, drawn.nonce) || repeats(answer, drawn.previous);
  }

  #current(nowMs: number): Uint8Array | null {
    const drawn = this.#drawn;
    return drawn === null || nowMs - drawn.atMs >= NONCE_LIFETIME_MS ? null : drawn.nonce;
  }
}

function repeats(answer: Uint8Array, nonce: Uint8Array | null): boolean {
  return nonce !== null && answer.length === NONCE_BYTES && answer.every((byte, i) => byte === nonce[i]);
}
