import library from "sorted-btree";

/** The package is CommonJS. Node's default import is its whole `exports`, but that of some other loaders is the class. */
const BTree = library.default ?? library;

/** Values by key, in the order of the keys' bytes; keys are ASCII, so that is the order of JavaScript's strings. */
export class SortedMap<Value> {
  readonly #tree = new BTree<string, Value>(undefined, compare);

  /** The number of keys. */
  get size(): number {
    return this.#tree.size;
  }

  /** The value under a key. */
  get(key: string): Value | undefined {
    return this.#tree.get(key);
  }

  /** Stores a value under a key, replacing any previous value. */
  set(key: string, value: Value): void {
    this.#tree.set(key, value);
  }

  /** Removes a key and its value, if the key exists. */
  delete(key: string): void {
    this.#tree.delete(key);
  }

  /** The first key that begins with `prefix` and comes after `after`, if there is one. */
  next(prefix: string, after: string | null): string | undefined {
    const isAtStart = after === null || after < prefix;
    const key = isAtStart ? this.#tree.getPairOrNextHigher(prefix)?.[0] : this.#tree.nextHigherKey(after);
    return key?.startsWith(prefix) === true ? key : undefined;
  }
}

function compare(a: string, b: string): number {
  return a === b ? 0 : a < b ? -1 : 1;
}
