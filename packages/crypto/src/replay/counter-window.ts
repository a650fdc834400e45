const WORD_BITS = 32;
/** A power of two. */
const WORDS = 512;
/** How far a counter may be behind the highest. One word is kept free, so that the window moves by whole words. */
export const WINDOW_COUNTERS = (WORDS - 1) * WORD_BITS;

/**
 * Accepts each counter at most once, in any order within a window (RFC 9467 section 3.2). The bitmap is a ring, as in
 * RFC 6479. The window never moves back.
 */
export class CounterWindow {
  readonly #seen = new Int32Array(WORDS);
  #highest: number;
  #floor: number;

  /** @param floor only higher counters are accepted */
  constructor(floor: number) {
    this.#highest = floor;
    this.#floor = floor;
  }

  /**
   * Records a counter. It is "repeated" if it was seen, or is too far behind to tell, and "overtaken" if it was not seen
   * but is not above the floor.
   */
  take(counter: number): "fresh" | "repeated" | "overtaken" {
    if (counter < this.#highest - WINDOW_COUNTERS) return "repeated";
    const word = Math.floor(counter / WORD_BITS);
    if (counter > this.#highest) {
      const highestWord = Math.floor(this.#highest / WORD_BITS);
      const newWords = Math.min(word - highestWord, WORDS);
      for (let i = 1; i <= newWords; i++) this.#seen[(highestWord + i) & (WORDS - 1)] = 0;
      this.#highest = counter;
    }
    const slot = word & (WORDS - 1);
    const bit = 1 << (counter & (WORD_BITS - 1));
    if ((this.#seen[slot]! & bit) !== 0) return "repeated";
    this.#seen[slot]! |= bit;
    return counter > this.#floor ? "fresh" : "overtaken";
  }

  /** Accepts only higher counters from now on. */
  raiseFloor(floor: number): void {
    this.#floor = Math.max(this.#floor, floor);
  }
}
