/** The number of empty slots at which a queue may be compacted. */
const COMPACT_AT = 4096;

/** A queue that takes constant time per item on average. `Array.shift` moves all items of a long array. */
export class Fifo<Item> {
  /** The slots before `#head` are empty, so that the items taken from them can be freed. */
  #slots: (Item | undefined)[] = [];
  #head = 0;

  get length(): number {
    return this.#slots.length - this.#head;
  }

  /** The oldest item, which `shift` would return. */
  get first(): Item | undefined {
    return this.#slots[this.#head];
  }

  push(item: Item): void {
    this.#slots.push(item);
  }

  shift(): Item | undefined {
    if (this.length === 0) return undefined;
    const item = this.#slots[this.#head];
    this.#slots[this.#head] = undefined;
    this.#head++;
    const isMostlyEmpty = this.#head >= COMPACT_AT && this.#head >= this.length;
    if (this.length === 0 || isMostlyEmpty) {
      this.#slots = this.#slots.slice(this.#head);
      this.#head = 0;
    }
    return item;
  }
}
