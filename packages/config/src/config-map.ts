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
  | "set"
  | "delete"
  | "setNumber"
  | "setU64"
  | "setString"
  | "store"
  | "addService"
  | "addMarkedFile"
  | "addUnendedComment"
>;

/** A line of the configuration file that has no effect, because a later line sets the same key to a different value. */
export interface ReplacedValue {
  readonly key: string;
  readonly position: FilePosition;
}

interface Entry {
  readonly value: IcmapValue;
  /** Undefined for a value that no line of a file gives. */
  readonly position: FilePosition | undefined;
  /** The entry of an earlier line that has set the same key. */
  readonly earlier: Entry | undefined;
}

/**
 * A parsed configuration: a map from dotted key names, such as `totem.token`, to typed values. The names are those of
 * cmap, the daemon's configuration map.
 *
 * Keys are sorted by their bytes, so `nodelist.node.10` comes before `nodelist.node.2`. Every rule about "the first
 * node" refers to this order (spec config 1.5).
 */
export class ConfigMap extends TypedMap implements Iterable<[key: string, value: IcmapValue]> {
  readonly #entries = new Map<string, Entry>();
  readonly #services: ServiceSection[] = [];
  readonly #replaced: ReplacedValue[] = [];
  readonly #markedFiles: string[] = [];
  readonly #unendedComments: FilePosition[] = [];
  /** The cached result of `keys`, or null if a key has been added or removed since. */
  #sorted: readonly string[] | null = null;

  /** Returns the keys and values for `console.log` and `util.inspect`, with the secret in `totem.key` hidden. */
  [Symbol.for("nodejs.util.inspect.custom")](): ReadonlyMap<string, unknown> {
    const shown = new Map<string, unknown>();
    for (const [key, value] of this)
      shown.set(key, { type: value.type, value: key === SECRET_KEY ? "[hidden]" : plainValue(value) });
    return shown;
  }

  get size(): number {
    return this.#entries.size;
  }

  /**
   * The `service` sections that name a package to load, in file order. The map's `service.*` keys hold only the values
   * that were set last.
   */
  get services(): readonly ServiceSection[] {
    return this.#services;
  }

  /** The lines whose values were replaced by later lines, in file order. */
  get replaced(): readonly ReplacedValue[] {
    return this.#replaced;
  }

  /** The paths of the files that begin with a byte order mark. C Corosync refuses such a file. */
  get markedFiles(): readonly string[] {
    return this.#markedFiles;
  }

  /** Appends a path to `markedFiles`. */
  addMarkedFile(path: string): void {
    this.#markedFiles.push(path);
  }

  /** The first comment of each file that includes settings, because it ends with a carriage return alone. */
  get unendedComments(): readonly FilePosition[] {
    return this.#unendedComments;
  }

  /** Appends a position to `unendedComments`. */
  addUnendedComment(position: FilePosition): void {
    this.#unendedComments.push(position);
  }

  /** Appends a `service` section to `services`. */
  addService(section: ServiceSection): void {
    this.#services.push(section);
  }

  /** Returns the value of a key together with its type, or undefined if the key is absent. */
  get(key: string): IcmapValue | undefined {
    return this.#entries.get(key)?.value;
  }

  /**
   * Stores a value, without checking that the key's name is valid.
   * @param position the file and line that set the value; omit it for a value that does not come from a file
   */
  set(key: string, value: IcmapValue, position?: FilePosition): void {
    const present = this.#entries.get(key);
    if (present === undefined) this.#sorted = null;
    this.#entries.set(key, { value, position, earlier: position && present });
  }

  /** Returns an independent copy of the map. */
  copy(): ConfigMap {
    const map = new ConfigMap();
    for (const [key, entry] of this.#entries) map.#entries.set(key, entry);
    for (const section of this.#services) map.addService(section);
    for (const one of this.#replaced) map.#replaced.push(one);
    for (const path of this.#markedFiles) map.addMarkedFile(path);
    for (const position of this.#unendedComments) map.addUnendedComment(position);
    map.#sorted = this.#sorted;
    return map;
  }

  /** Removes a key if it exists. */
  delete(key: string): void {
    const existed = this.#entries.delete(key);
    if (existed) this.#sorted = null;
  }

  /**
   * Returns the file and line that set a key. Returns undefined if the key is absent, or its value does not come from a
   * file.
   */
  position(key: string): FilePosition | undefined {
    return this.#entries.get(key)?.position;
  }

  /** Returns the positions of all lines that have set a key, beginning with the line that takes effect. */
  positions(key: string): readonly FilePosition[] {
    const positions: FilePosition[] = [];
    for (let entry = this.#entries.get(key); entry?.position !== undefined; entry = entry.earlier)
      positions.push(entry.position);
    return positions;
  }

  /**
   * Stores a value that was read from a file. If an earlier line set the key to a different value, that line is added
   * to `replaced`.
   * @throws LineError if the key's name is not valid in cmap (spec config 1.5)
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

  /** Returns the names of all keys, sorted by their bytes. */
  keys(): readonly string[] {
    this.#sorted ??= [...this.#entries.keys()].sort((a, b) => (a < b ? -1 : 1));
    return this.#sorted;
  }

  /** Returns the names of the keys that begin with `prefix`, sorted by their bytes. */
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

  /** Yields each key with its value, sorted by the bytes of the keys. */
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
