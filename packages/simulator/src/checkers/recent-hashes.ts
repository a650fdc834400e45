const FIRST_CAPACITY = 16;

/** Stores the hashes of the latest items by their number. The table doubles in size up to its capacity. */
export class RecentHashes {
  #numbers = new Uint32Array(FIRST_CAPACITY);
  #hashes = new Uint32Array(FIRST_CAPACITY);
  #known = new Uint8Array(FIRST_CAPACITY);

  /** @param capacity the maximum number of entries, a power of two */
  constructor(readonly capacity: number) {}

  /** Returns the hash, or -1 if it was never stored or has been overwritten. */
  get(number: number): number {
    const at = number & (this.#numbers.length - 1);
    return this.#known[at] === 1 && this.#numbers[at] === number ? this.#hashes[at]! : -1;
  }

  set(number: number, hash: number): void {
    let at = number & (this.#numbers.length - 1);
    while (this.#known[at] === 1 && this.#numbers[at] !== number && this.#numbers.length < this.capacity) {
      this.#grow();
      at = number & (this.#numbers.length - 1);
    }
    this.#known[at] = 1;
    this.#numbers[at] = number;
    this.#hashes[at] = hash;
  }

  #grow(): void {
    const [numbers, hashes, known] = [this.#numbers, this.#hashes, this.#known];
    this.#numbers = new Uint32Array(2 * numbers.length);
    this.#hashes = new Uint32Array(2 * numbers.length);
    this.#known = new Uint8Array(2 * numbers.length);
    // Entries cannot collide here, because their low bits already differed in the smaller table.
    for (let i = 0; i < numbers.length; i++) if (known[i] === 1) this.set(numbers[i]!, hashes[i]!);
  }
}
