/** Values by key, in the order of the keys' bytes; keys are ASCII, so that is the order of JavaScript's strings. */
export class SortedMap<Value> {
  readonly #keys: string[] = [];
  /** Each value has the same index as its key. */
  readonly #values: Value[] = [];

  /** The number of keys. */
  get size(): number {
    return this.#keys.length;
  }

  /** The value under a key. */
  get(key: string): Value | undefined {
    const position = this.#position(key);
    return this.#keys[position] === key ? this.#values[position] : undefined;
  }

  /** Stores a value under a key, replacing any previous value. */
  set(key: string, value: Value): void {
    const position = this.#position(key);
    if (this.#keys[position] === key) this.#values[position] = value;
    else {
      this.#keys.splice(position, 0, key);
      this.#values.splice(position, 0, value);
    }
  }

  /** Removes a key and its value, if the key exists. */
  delete(key: string): void {
    const position = this.#position(key);
    if (this.#keys[position] !== key) return;
    this.#keys.splice(position, 1);
    this.#values.splice(position, 1);
  }

  /** The first key that begins with `prefix` and comes after `after`, if there is one. */
  next(prefix: string, after: string | null): string | undefined {
    const from = after === null || after < prefix ? this.#position(prefix) : this.#positionAfter(after);
    const key = this.#keys[from];
    return key?.startsWith(prefix) === true ? key : undefined;
  }

  /** The number of keys below `key`. */
  #position(key: string): number {
    let start = 0;
    let end = this.#keys.length;
    while (start < end) {
      const middle = (start + end) >>> 1;
      if (this.#keys[middle]! < key) start = middle + 1;
      else end = middle;
    }
    return start;
  }

  #positionAfter(key: string): number {
    const position = this.#position(key);
    return this.#keys[position] === key ? position + 1 : position;
  }
}
