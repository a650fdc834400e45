import type { Collection } from "./guards/guarded-collection.ts";
import type { Contents } from "./slice-writer.ts";

/** The number of entries that are read at a time. */
export const CHUNK_ENTRIES = 4096;

/** Returns all entries of a `Map` or a `Set`, without a transaction's draft. V8 has a fast path for these calls. */
export function entriesOf(collection: Collection): Contents {
  if (collection instanceof Set)
    return { kind: "set", integrity: undefined, items: Array.from(Set.prototype.values.call(collection)) };
  const items = Array.from(Map.prototype.keys.call(collection));
  return {
    kind: "map",
    integrity: undefined,
    items,
    values: Array.from(Map.prototype.values.call(collection)),
  };
}

/**
 * Reads a large `Map` or `Set` in chunks. Listing a million entries at once takes about 40 ms, so that is done only if
 * the collection is about to change.
 */
export class CollectionCursor {
  readonly #entries: Iterator<[unknown, unknown]>;
  readonly #size: number;
  #taken = 0;
  #whole: Contents | null = null;

  /** @param finished called when the last chunk has been taken */
  constructor(
    private readonly collection: Collection,
    private readonly finished: () => void,
  ) {
    const builtIn = (collection instanceof Set ? Set : Map).prototype as Map<unknown, unknown>;
    this.#entries = builtIn.entries.call(collection);
    this.#size = collection.size;
  }

  /** Call it before the collection changes, unless later chunks may show such changes. */
  copy(): void {
    this.#whole ??= entriesOf(this.collection);
  }

  readonly next = (): Contents => {
    const [start, end] = [this.#taken, Math.min(this.#taken + CHUNK_ENTRIES, this.#size)];
    const items = this.#whole?.items.slice(start, end) ?? [];
    const values = this.#whole?.values?.slice(start, end) ?? [];
    for (let at = start; at < end && this.#whole === null; at++) {
      const step = this.#entries.next();
      if (step.done) break;
      items.push(step.value[0]);
      values.push(step.value[1]);
    }
    this.#taken = end;
    if (end === this.#size) this.finished();
    const kind = this.collection instanceof Set ? "set" : "map";
    return { kind, integrity: undefined, items, values, ...(end < this.#size && { next: this.next }) };
  };
}
