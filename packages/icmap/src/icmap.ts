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

/**
 * A counter that appears in an `Icmap` as a key of type u64. Incrementing is cheap, because the number is encoded only
 * when it is read.
 */
export class IcmapCounter {
  value = 0;
  readonly #key: string;
  readonly #trackers: Trackers;
  #generation = -1;
  #tracked = false;

  /** Creates a counter for `key`. Use `Icmap.counter` instead of calling this constructor. */
  constructor(key: string, trackers: Trackers) {
    this.#key = key;
    this.#trackers = trackers;
  }

  /**
   * Adds 1 to the counter. As in C Corosync, listeners that track the key do not receive the old value
   * (spec services-quorum-cmap-cfg 4.4).
   */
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

  /** Returns the current count as a value of type u64. */
  read(): IcmapValue {
    return bigValue("u64", BigInt(this.value));
  }
}

/**
 * The configuration map of one node: typed values under dotted keys such as `totem.token`, with listeners for changes
 * (spec services-quorum-cmap-cfg 4.1 to 4.4).
 *
 * All operations are synchronous. Listeners are called before the method that made the change returns, and may change
 * the map themselves.
 * @example
 * ```ts
 * import { Icmap } from "@corosync/icmap";
 *
 * const map = new Icmap();
 * map.track("quorum.", { add: true, prefix: true }, ({ event, key }) => console.log(event, key));
 * map.setNumber("quorum.expected_votes", "u32", 5); // logs "add quorum.expected_votes"
 * console.log(map.number("quorum.expected_votes")); // 5
 * ```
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

  /** The total size of all keys and values, in bytes. */
  get byteLength(): number {
    return this.#byteLength;
  }

  /** Returns true if the map contains the key. */
  has(key: string): boolean {
    return this.#values.get(key) !== undefined;
  }

  /**
   * Returns the value of a key, or undefined if the key is absent. The bytes belong to the map and must not be
   * modified.
   */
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

  /**
   * Removes a key. As in C Corosync, listeners are called while the key still exists
   * (spec services-quorum-cmap-cfg 4.4).
   * @returns true if the key existed
   */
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
   * Adds `step` to the integer under a key. The result wraps around if it exceeds the range of the integer's type.
   * @throws IcmapError CS_ERR_NOT_EXIST if the key is absent, or CS_ERR_INVALID_PARAM if its value is not an integer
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

  /**
   * Returns the first key that begins with `prefix` and sorts after `after`, or undefined if there is none. Pass null
   * as `after` to get the first such key. The result can serve as a cursor even while the map changes.
   */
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

  /**
   * Calls `listener` synchronously for each change of `key` that `events` selects. If `events.prefix` is true, all keys
   * that begin with `key` are tracked. Returns a function that stops the tracking.
   */
  track(key: string, events: TrackedEvents, listener: ChangeListener): () => void {
    return this.#trackers.add(key, events, listener);
  }

  /** Marks a key, or all keys with a prefix, as read-only for clients. The map itself does not enforce this. */
  setReadOnly(key: string, prefix: boolean): void {
    if (prefix) this.#readOnlyPrefixes.push(key);
    else this.#readOnlyKeys.add(key);
  }

  /** Returns true if `setReadOnly` has marked this key, or a prefix of it, as read-only for clients. */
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
