import { Identity, Numbering } from "./guards/identity.ts";
import { bareOf, numberingOf } from "./guards/marks.ts";

/** The multiplier of Fibonacci hashing, which spreads consecutive numbers evenly. */
const GOLDEN = 0x9e3779b1;

/**
 * Finds the objects of a state by their numbers, while a journal is being read.
 *
 * A `Map` would take 50 bytes of the heap for each object, so a node could not load a state that nearly fills its heap.
 * This hash table takes 8, and keeps the rest in typed arrays. It is built at the first search.
 */
export class ObjectTable {
  readonly #objects: object[] = [];
  #numbers = new Float64Array(8);
  /** Each slot holds a position in `#objects` plus 1, or 0 if it is free. At most half of the slots are in use. */
  #slots = new Uint32Array(2);
  #indexedCount = 0;

  add(number: number, object: object): void {
    const position = this.#objects.push(object) - 1;
    if (position === this.#numbers.length) {
      const numbers = new Float64Array(2 * position);
      numbers.set(this.#numbers);
      this.#numbers = numbers;
    }
    this.#numbers[position] = number;
  }

  get(number: number): object | undefined {
    if (this.#indexedCount < this.#objects.length) this.#index();
    const entry = this.#slots[this.#slotOf(number)]!;
    return entry === 0 ? undefined : this.#objects[entry - 1];
  }

  #index(): void {
    const { length } = this.#objects;
    if (2 * length > this.#slots.length) {
      this.#slots = new Uint32Array(2 * this.#numbers.length);
      this.#indexedCount = 0;
    }
    while (this.#indexedCount < length)
      this.#slots[this.#slotOf(this.#numbers[this.#indexedCount]!)] = ++this.#indexedCount;
  }

  /** Returns the slot that has the number, or else the free slot in which the number belongs. */
  #slotOf(number: number): number {
    const slots = this.#slots;
    let slot = Math.imul(number, GOLDEN) >>> (Math.clz32(slots.length) + 1);
    while (slots[slot] !== 0 && this.#numbers[slots[slot]! - 1] !== number) slot = (slot + 1) % slots.length;
    return slot;
  }
}

/**
 * Returns the table of a state in memory, which from now on counts as a new copy. An object that only a variable of the
 * service's module holds thus belongs to another copy, as it would after a state transfer.
 */
export function tableOf(state: object): ObjectTable {
  const table = new ObjectTable();
  const { stamp } = new Numbering(numberingOf(state)!.last);
  const unvisited: object[] = [];
  const add = (value: unknown): void => {
    if (typeof value !== "object" || value === null) return;
    const target = bareOf(value);
    if (Identity.stampOf(target) === stamp) return;
    Identity.setStamp(target, stamp);
    table.add(Identity.numberOf(target), value);
    if (!ArrayBuffer.isView(target)) unvisited.push(target);
  };
  const addEntry = (value: unknown, key: unknown): void => {
    add(key);
    add(value);
  };
  add(state);
  for (let target = unvisited.pop(); target !== undefined; target = unvisited.pop()) {
    if (target instanceof Map) Map.prototype.forEach.call(target, addEntry);
    else if (target instanceof Set) Set.prototype.forEach.call(target, add);
    else Object.values(target).forEach(add);
  }
  return table;
}
