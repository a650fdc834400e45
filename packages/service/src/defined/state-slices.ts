/**
 * Serializes a state in slices, so that it travels through the ring a little at a time and is never one large string.
 *
 * Objects are numbered as they are met, breadth first, so shared references and cycles survive. A slice is a JSON array
 * of runs. A run is the number of a container followed by some of its items, which for a map, an object or a sparse array are keys and
 * values in turn. Container 0 is an array that holds the state.
 */
import { VALUES } from "../serializer.ts";

/** A JSON value as it is; `[kind]`, a new container; `[number]`, an object met before; or any other value, serialized. */
type Item = string | number | boolean | null | [kindOrNumber: string | number] | { readonly value: string };

/** A container whose items are to be written. */
interface FoundContainer {
  readonly container: object;
  readonly kind: string;
  readonly number: number;
}

/** The approximate length of a slice. A single string is never split. */
const SLICE_CHARACTERS = 64 * 1024;
/** The estimated length of an item, apart from its text. */
const ITEM_CHARACTERS = 8;
const ROOT_NUMBER = 0;

const KINDS = new Map<unknown, string>([
  [Array.prototype, "array"],
  [Object.prototype, "object"],
  [null, "bare"],
  [Map.prototype, "map"],
  [Set.prototype, "set"],
]);

const CREATE = new Map<unknown, () => object>([
  ["array", () => []],
  ["sparse", () => []],
  ["object", () => ({})],
  ["bare", () => Object.create(null)],
  ["map", () => new Map()],
  ["set", () => new Set()],
]);

/**
 * Yields the slices of a state, which must not change meanwhile.
 * @throws TypeError for a value that `VALUES` refuses
 */
export function* writeSlices(state: object): Generator<string, void, undefined> {
  const root = [state];
  const numbers = new Map<object, number>([[root, ROOT_NUMBER]]);
  const containers: FoundContainer[] = [{ container: root, kind: "array", number: ROOT_NUMBER }];
  let runs: Item[][] = [];
  let characters = 0;

  const item = (value: unknown): Item => {
    characters += ITEM_CHARACTERS + (typeof value === "string" ? value.length : 0);
    if (typeof value === "string" || typeof value === "boolean" || value === null) return value;
    if (typeof value === "number" && Number.isFinite(value) && !Object.is(value, -0)) return value;
    if (typeof value === "object") {
      const known = numbers.get(value);
      if (known !== undefined) return [known];
      const number = numbers.size;
      numbers.set(value, number);
      const kind = kindOf(value);
      if (kind !== undefined) {
        containers.push({ container: value, kind, number });
        return [kind];
      }
    }
    const text = VALUES.stringify(value);
    characters += text.length;
    return { value: text };
  };

  for (const { container, kind, number } of containers) {
    const isList = kind === "array" || kind === "set";
    const keys = isList ? (container as Iterable<unknown>) : keysOf(container, kind);
    let run: Item[] = [number];
    runs.push(run);
    for (const key of keys) {
      run.push(item(key));
      if (!isList) run.push(item(valueAt(container, key)));
      if (characters < SLICE_CHARACTERS) continue;
      yield JSON.stringify(runs);
      run = [number];
      runs = [run];
      characters = 0;
    }
  }
  yield JSON.stringify(runs);
}

function keysOf(container: object, kind: string): Iterable<unknown> {
  if (container instanceof Map) return container.keys();
  const names = Object.keys(container);
  if (kind === "sparse") names.push("length");
  return names;
}

function valueAt(container: object, key: unknown): unknown {
  return container instanceof Map ? container.get(key) : Reflect.get(container, key as string);
}

function kindOf(value: object): string | undefined {
  const kind = KINDS.get(Object.getPrototypeOf(value));
  // `includes` finds holes too. An array that really holds undefined is also written as a sparse one.
  return kind === "array" && (value as unknown[]).includes(undefined) ? "sparse" : kind;
}

/** Builds a state from its slices. */
export class SliceReader {
  readonly #root: unknown[] = [];
  readonly #objects: unknown[] = [this.#root];
  readonly #sparse = new Set<unknown>();

  /** The state, which is complete after the last slice. Null if the slices held no object. */
  get state(): object | null {
    const [state] = this.#root;
    return typeof state === "object" ? state : null;
  }

  /** @throws Error if the slice is malformed */
  read(slice: string): void {
    for (const [number, ...items] of JSON.parse(slice) as Item[][]) {
      const container = this.#known(number);
      const values = items.map((item) => this.#value(item));
      this.#fill(container, values);
    }
  }

  #fill(container: object, values: readonly unknown[]): void {
    if (Array.isArray(container) && !this.#sparse.has(container)) {
      for (const value of values) container.push(value);
    } else if (container instanceof Set) {
      for (const value of values) container.add(value);
    } else {
      for (let keyAt = 0; keyAt < values.length; keyAt += 2) put(container, values[keyAt], values[keyAt + 1]);
    }
  }

  #value(item: Item): unknown {
    if (typeof item !== "object" || item === null) return item;
    if (!Array.isArray(item)) {
      const value = VALUES.parse(item.value);
      if (typeof value === "object") this.#objects.push(value);
      return value;
    }
    const kindOrNumber = item[0];
    const create = CREATE.get(kindOrNumber);
    if (create === undefined) return this.#known(kindOrNumber);
    const container = create();
    if (kindOrNumber === "sparse") this.#sparse.add(container);
    this.#objects.push(container);
    return container;
  }

  #known(number: unknown): object {
    const known = typeof number === "number" ? this.#objects[number] : undefined;
    if (typeof known === "object" && known !== null) return known;
    throw new RangeError("a slice refers to an object that it has not defined");
  }
}

function put(container: object, key: unknown, value: unknown): void {
  if (container instanceof Map) container.set(key, value);
  // An assignment to this key would change the object's prototype.
  else if (String(key) === "__proto__")
    Object.defineProperty(container, "__proto__", {
      value,
      writable: true,
      enumerable: true,
      configurable: true,
    });
  else Reflect.set(container, String(key), value);
}
