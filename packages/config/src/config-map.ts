import type { Icmap, IcmapValue } from "@corosync/icmap";
import { equalValues, isValidKey, plainValue, TypedMap } from "@corosync/icmap/internal";
import { type FilePosition, quotingError } from "./config-error.ts";
import type { ServiceSection } from "./parser/service-section.ts";

/** Longest key name that can be stored from a file; cmap's own limit is one more. */
export const MAX_KEY_CHARACTERS = 254;
/** The configuration key whose value is the authkey itself. */
const SECRET_KEY = "totem.key";

/** The read-only part of `ConfigMap`. */
export type ReadonlyConfigMap = Omit<
  ConfigMap,
  "set" | "delete" | "setNumber" | "setU64" | "setString" | "store" | "addService"
>;

/** A line of a file whose value a later line has replaced with another. */
export interface ReplacedValue {
  readonly key: string;
  readonly position: FilePosition;
}

interface Entry {
  readonly value: IcmapValue;
  /** Undefined for a value that no line of a file gives. */
  readonly position: FilePosition | undefined;
}

/**
 * The configuration as typed cmap keys. Keys are sorted by their bytes, and every rule about "the first node" refers to
 * this order (spec config 1.5).
 */
export class ConfigMap extends TypedMap implements Iterable<[key: string, value: IcmapValue]> {
  readonly #entries = new Map<string, Entry>();
  readonly #services: ServiceSection[] = [];
  readonly #replaced: ReplacedValue[] = [];
  /** The cached result of `keys`, or null if a key has been added or removed since. */
  #sorted: readonly string[] | null = null;

  /** Used by logs, errors and debuggers: shows everything but the cluster's secret. */
  [Symbol.for("nodejs.util.inspect.custom")](): ReadonlyMap<string, unknown> {
    const shown = new Map<string, unknown>();
    for (const [key, value] of this)
      shown.set(key, { type: value.type, value: key === SECRET_KEY ? "[hidden]" : plainValue(value) });
    return shown;
  }

  get size(): number {
    return this.#entries.size;
  }

  /** The sections that name service packages, in file order. cmap has the keys of the last one. */
  get services(): readonly ServiceSection[] {
    return this.#services;
  }

  /** The lines whose values were replaced by later lines, in file order. */
  get replaced(): readonly ReplacedValue[] {
    return this.#replaced;
  }

  /** Adds a section that names a service package. */
  addService(section: ServiceSection): void {
    this.#services.push(section);
  }

  /** The value under a key, with its type. */
  get(key: string): IcmapValue | undefined {
    return this.#entries.get(key)?.value;
  }

  /**
   * Stores a value; the name of the key is not checked.
   * @param position where the value comes from; left out for one that no line of a file gives
   */
  set(key: string, value: IcmapValue, position?: FilePosition): void {
    if (!this.#entries.has(key)) this.#sorted = null;
    this.#entries.set(key, { value, position });
  }

  /** Returns an independent copy of the map. */
  copy(): ConfigMap {
    const map = new ConfigMap();
    for (const [key, entry] of this.#entries) map.#entries.set(key, entry);
    for (const section of this.#services) map.addService(section);
    for (const one of this.#replaced) map.#replaced.push(one);
    return map;
  }

  /** Removes a key if it exists. */
  delete(key: string): void {
    const existed = this.#entries.delete(key);
    if (existed) this.#sorted = null;
  }

  /** The line of a file that gave a key its value; undefined when none did. */
  position(key: string): FilePosition | undefined {
    return this.#entries.get(key)?.position;
  }

  /**
   * Stores a key that came from a file.
   * @throws LineError when cmap does not allow the name (spec config 1.5)
   */
  store(key: string, value: IcmapValue, position: FilePosition): void {
    if (!isValidKey(key)) {
      throw quotingError("invalid-key-name", `"${key}" is not a valid key name`, { key });
    }
    const earlier = this.#entries.get(key);
    if (earlier?.position !== undefined && !equalValues(earlier.value, value))
      this.#replaced.push({ key, position: earlier.position });
    this.set(key, value, position);
  }

  /** All keys, in the order of their bytes. */
  keys(): readonly string[] {
    this.#sorted ??= [...this.#entries.keys()].sort((a, b) => (a < b ? -1 : 1));
    return this.#sorted;
  }

  /** The keys that begin with a prefix, in the order of their bytes. */
  keysUnder(prefix: string): readonly string[] {
    const keys = this.keys();
    let start = 0;
    let after = keys.length;
    while (start < after) {
      const middle = Math.floor((start + after) / 2);
      if (keys[middle]! < prefix) start = middle + 1;
      else after = middle;
    }
    let end = start;
    while (end < keys.length && keys[end]!.startsWith(prefix)) end++;
    return keys.slice(start, end);
  }

  /** Keys and values, in the order of the keys' bytes. */
  *[Symbol.iterator](): Iterator<[key: string, value: IcmapValue]> {
    for (const key of this.keys()) {
      const value = this.get(key);
      if (value !== undefined) yield [key, value];
    }
  }
}

/** Returns the value of a key as text, whatever its type, or undefined if the key is absent. */
export function valueText(map: Pick<TypedMap, "get">, key: string): string | undefined {
  const value = map.get(key);
  return value && String(plainValue(value));
}

/** Returns the keys that only one of two maps has, or that they give different values. */
export function differingKeys(a: ReadonlyConfigMap, b: ReadonlyConfigMap): readonly string[] {
  return [...new Set([...a.keys(), ...b.keys()])].filter((key) => valueText(a, key) !== valueText(b, key));
}

/** Copies the keys of a configuration into a node's map. */
export function storeConfiguration(
  map: Icmap,
  keys: Iterable<readonly [key: string, value: IcmapValue]>,
): void {
  for (const [key, value] of keys) map.set(key, value);
}
