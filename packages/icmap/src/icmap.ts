import {
  adjustedValue,
  bigOf,
  bigValue,
  checkedValue,
  equalValues,
  IcmapError,
  type IcmapValue,
  isValidKey,
} from "./icmap-value.ts";
import { SortedMap } from "./sorted-map.ts";
import { type ChangeListener, type TrackedEvents, Trackers } from "./trackers.ts";
import { TypedMap } from "./typed-map.ts";

/** An internal counter under a key of type u64. Counting is cheap, because it is encoded only when read. */
export class IcmapCounter {
  value = 0;
  readonly #key: string;
  readonly #trackers: Trackers;
  #generation = -1;
  #tracked = false;

  /** Only `Icmap.counter` creates instances. */
  constructor(key: string, trackers: Trackers) {
    this.#key = key;
    this.#trackers = trackers;
  }

  /** Adds one. Trackers do not get the old value, as in C (spec services-quorum-cmap-cfg 4.4). */
  increment(): void {
    this.value++;
    const generation = this.#trackers.generation("modify");
    if (generation !== this.#generation) {
      this.#generation = generation;
      this.#tracked = this.#trackers.match("modify", this.#key);
    }
    if (this.#tracked)
      this.#trackers.notify({ event: "modify", key: this.#key, new: this.read(), old: null });
  }

  /** The count as a value of the map. */
  read(): IcmapValue {
    return bigValue("u64", BigInt(this.value));
  }
}

/**
 * The map of one node (spec services-quorum-cmap-cfg 4.1 to 4.4). All operations are synchronous. Listeners are called
 * before a change returns, and may change the map themselves.
 */
export class Icmap extends TypedMap {
  readonly #values = new SortedMap<IcmapValue | IcmapCounter>();
  readonly #trackers = new Trackers();
  readonly #readOnlyKeys = new Set<string>();
  readonly #readOnlyPrefixes: string[] = [];
  #byteLength = 0;

  /** The number of keys. */
  get size(): number {
    return this.#values.size;
  }

  /** The bytes of all keys and values together. */
  get byteLength(): number {
    return this.#byteLength;
  }

  /** Whether there is such a key. */
  has(key: string): boolean {
    return this.#values.get(key) !== undefined;
  }

  /** Returns the value of a key. The bytes belong to the map and must not be modified. */
  get(key: string): IcmapValue | undefined {
    const found = this.#values.get(key);
    return found instanceof IcmapCounter ? found.read() : found;
  }

  /**
   * Stores a value. If the key already has this value, no tracker is notified.
   * @throws IcmapError CS_ERR_NAME_TOO_LONG for a new key with an invalid name, CS_ERR_INVALID_PARAM for a value that
   *   does not fit its type
   */
  set(key: string, value: IcmapValue): void {
    this.#store(key, checkedValue(value));
  }

  /** Removes a key. Trackers are notified while it still exists, as in C (4.4). @returns whether it was there */
  delete(key: string): boolean {
    const old = this.get(key);
    if (old === undefined) return false;
    this.#trackers.notify({ event: "delete", key, new: null, old });
    // A listener may have changed it, or removed it already.
    const last = this.get(key);
    if (last === undefined) return true;
    this.#values.delete(key);
    this.#byteLength -= key.length + last.bytes.length;
    return true;
  }

  /**
   * Adds a step to an integer, which wraps.
   * @throws IcmapError CS_ERR_NOT_EXIST when the key is absent, CS_ERR_INVALID_PARAM when it is not an integer
   */
  adjust(key: string, step: number): void {
    const old = this.get(key);
    if (old === undefined) throw new IcmapError("CS_ERR_NOT_EXIST", `key "${key}" does not exist`);
    this.#store(key, adjustedValue(old, step));
  }

  /**
   * Returns the counter under a key, and creates it if necessary.
   * @throws IcmapError CS_ERR_NAME_TOO_LONG for a name that is not allowed
   */
  counter(key: string): IcmapCounter {
    const found = this.#values.get(key);
    if (found instanceof IcmapCounter) return found;
    const counter = new IcmapCounter(key, this.#trackers);
    this.#put(key, counter, counter.read());
    return counter;
  }

  /** Returns the first key with this prefix after `after`. It can serve as a cursor while the map changes. */
  nextKey(prefix: string, after: string | null): string | undefined {
    return this.#values.next(prefix, after);
  }

  /** Yields the keys with this prefix in byte order. The iteration sees changes that are made during it. */
  *keys(prefix = ""): Generator<string, void, undefined> {
    let key = this.nextKey(prefix, null);
    while (key !== undefined) {
      yield key;
      key = this.nextKey(prefix, key);
    }
  }

  /** Calls `listener` during each change of a key, or of any key with a prefix. Returns a function to stop it. */
  track(key: string, events: TrackedEvents, listener: ChangeListener): () => void {
    return this.#trackers.add(key, events, listener);
  }

  /** Marks a key, or all keys with a prefix, as read-only for clients. The map itself does not enforce this. */
  setReadOnly(key: string, prefix: boolean): void {
    if (prefix) this.#readOnlyPrefixes.push(key);
    else this.#readOnlyKeys.add(key);
  }

  /** Whether clients may not change that key. */
  isReadOnly(key: string): boolean {
    return this.#readOnlyKeys.has(key) || this.#readOnlyPrefixes.some((prefix) => key.startsWith(prefix));
  }

  #store(key: string, value: IcmapValue): void {
    const found = this.#values.get(key);
    if (found instanceof IcmapCounter && value.type === "u64") {
      // The owner of the counter continues from this value.
      found.value = Number(bigOf(value));
      return;
    }
    this.#put(key, value, value);
  }

  #put(key: string, stored: IcmapValue | IcmapCounter, value: IcmapValue): void {
    const old = this.get(key) ?? null;
    if (old === null) {
      if (!isValidKey(key)) {
        const reason = `"${key}" is not a valid key: use 3 to 255 characters from a-z A-Z 0-9 . _ / : -`;
        throw new IcmapError("CS_ERR_NAME_TOO_LONG", reason);
      }
      this.#byteLength += key.length;
    } else if (stored === value && equalValues(old, value)) return;
    this.#values.set(key, stored);
    this.#byteLength += value.bytes.length - (old?.bytes.length ?? 0);
    this.#trackers.notify({ event: old === null ? "add" : "modify", key, new: value, old });
  }
}
