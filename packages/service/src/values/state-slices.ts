/**
 * Serializes the states, arguments, results and events of defined services.
 *
 * A state can be too large for one string, and must be sent a little at a time. It can also be deeply nested, and a
 * recursive serializer could overflow the stack on some nodes but not on others. So this serializer does not recurse,
 * and writes its output as a series of slices.
 *
 * Objects are numbered in the order in which a breadth-first traversal meets them, so shared references and cycles are
 * preserved. A slice is a JSON array of runs. A run is the number of a container, followed by some of that container's
 * items. For a map, an object or a sparse array, the items are alternating keys and values. Container 0 is an array
 * that holds the serialized value itself.
 *
 * Example: `{ a: [7] }` becomes `[[0,["object"]],[1,"a",["array"]],[2,7]]`. Container 0 holds a new object, which gets
 * the number 1. The object's key "a" holds a new array, which gets the number 2, and that array holds 7.
 */

import { guard, sourceOf } from "./guards/guard.ts";
import { Identity, NO_NUMBER, Numbering, type Stamp } from "./guards/identity.ts";
import { bareOf, isGuarded } from "./guards/marks.ts";
import { VALUES } from "./serializer.ts";
import {
  assertOnlyValue,
  type ContainerKind,
  containerKindOf,
  contentsOf,
  createContainer,
  fillContainer,
  hasKeys,
  type Integrity,
  integrityOf,
  isContainerKind,
  isJsonPrimitive,
  restrict,
} from "./value-kinds.ts";

/**
 * One serialized value. A JSON primitive stands for itself, `[kind]` creates a container, and `[number]` refers to an
 * earlier object. `{ value }` holds any other value, such as a date, as text. In a snapshot, each object of the author's
 * state also has its `id`, which is the number by which the journal names the object; see identity.ts.
 */
type Item =
  | string
  | number
  | boolean
  | null
  | [kindOrNumber: ContainerKind | number, integrity?: Integrity]
  | [kind: ContainerKind, id: number, integrity?: Integrity]
  | {
      readonly value: string;
      readonly integrity?: Integrity | undefined;
      readonly id?: number | undefined;
      readonly lastIndex?: number | undefined;
    };

/** The approximate length of a slice. A single string is never split. */
const SLICE_CHARACTERS = 256 * 1024;
/** The estimated serialized length of an item, not counting the characters of a string. */
const ITEM_CHARACTERS = 8;
const ROOT_NUMBER = 0;
/** The serialized form of `undefined`, which is the most common argument and result. */
const NO_VALUE = JSON.stringify([[ROOT_NUMBER, { value: VALUES.stringify(undefined) }]]);

/**
 * Serializes a value to a well-formed Unicode string, with one slice per line.
 *
 * @throws TypeError for a value that `deserialize` could not restore exactly
 */
export function serialize(value: unknown): string {
  if (value === undefined) return NO_VALUE;
  return isJsonPrimitive(value) ? JSON.stringify([[ROOT_NUMBER, value]]) : [...writeSlices(value)].join("\n");
}

/**
 * Restores a value from the output of `serialize`.
 *
 * @throws Error if the text is malformed
 */
export function deserialize(text: string): unknown {
  if (text === NO_VALUE) return undefined;
  const reader = new SliceReader();
  for (const slice of text.split("\n")) reader.read(slice);
  return reader.finish();
}

/**
 * Serializes a value, and yields one slice at a time. The value must not change until the last slice has been taken.
 *
 * @param stamp if given, the guarded objects get this stamp, and are written with their ids
 * @throws TypeError for a value that could not be restored exactly
 */
export function* writeSlices(root: unknown, stamp?: Stamp): Generator<string, undefined, undefined> {
  /**
   * The number of each object met so far, starting from 1. The map is created lazily, because many arguments and
   * results contain no objects.
   */
  let numbers: Map<object, number> | null = null;
  const containers = [{ container: [root] as object, kind: "array" as ContainerKind, number: ROOT_NUMBER }];
  let characters = 0;
  const asText = (value: unknown): string => {
    const text = VALUES.stringify(value);
    characters += text.length;
    return text;
  };
  const itemOf = (value: unknown): Item => {
    characters += ITEM_CHARACTERS + (typeof value === "string" ? value.length : 0);
    if (isJsonPrimitive(value)) return value;
    if (typeof value !== "object") return { value: asText(value) };
    numbers ??= new Map();
    const known = numbers.get(value);
    if (known !== undefined) return [known];
    const number = numbers.size + 1;
    numbers.set(value, number);
    const kind = containerKindOf(value);
    const integrity = integrityOf(value);
    const id = stamp && stamped(bareOf(value), stamp);
    if (kind === undefined) {
      const text = asText(value);
      assertOnlyValue(value);
      return { value: text, integrity, id, lastIndex: (value as Partial<RegExp>).lastIndex || undefined };
    }
    containers.push({ container: value, kind, number });
    if (id !== undefined) return integrity === undefined ? [kind, id] : [kind, id, integrity];
    return integrity === undefined ? [kind] : [kind, integrity];
  };

  const runs: Item[][] = [];
  // The loop also reaches the containers that `itemOf` adds.
  for (const { container, kind, number } of containers) {
    const contents = contentsOf(container, kind);
    let at = 0;
    do {
      if (characters >= SLICE_CHARACTERS) {
        yield JSON.stringify(runs.splice(0));
        characters = 0;
      }
      const run: Item[] = [number];
      runs.push(run);
      while (at < contents.length && characters < SLICE_CHARACTERS) {
        if (hasKeys(kind)) run.push(itemOf(contents[at++]));
        run.push(itemOf(contents[at++]));
      }
    } while (at < contents.length);
  }
  yield JSON.stringify(runs);
}

/** Stamps an object and returns its id, unless the object is not guarded. */
function stamped(target: object, stamp: Stamp): number | undefined {
  const id = Identity.numberOf(target);
  if (id === NO_NUMBER) return undefined;
  Identity.setStamp(target, stamp);
  return id;
}

/** Builds a value from its slices. */
export class SliceReader {
  readonly #root: unknown[] = [];
  readonly #objects: object[] = [this.#root];
  /** The kind of each of `#objects`, or undefined for an object that is not a container. */
  readonly #kinds: (ContainerKind | undefined)[] = ["array"];
  /** The objects that `finish` freezes or seals. An object must be filled first. */
  readonly restrictions = new Map<object, Integrity>();
  #numbering: Numbering | null = null;

  /**
   * @param guardedKey the property of the value whose contents are guarded; see transaction.ts. Guarding a finished
   *   value would need a second copy of it in memory.
   */
  constructor(readonly guardedKey?: string) {}

  /**
   * Parses the next slice, which is one piece of a serialized value, and adds its contents to the value that is being
   * restored. Pass the slices in the order in which they were written.
   *
   * @throws Error if the slice is malformed
   */
  read(slice: string): void {
    for (const run of JSON.parse(slice) as Item[][]) this.#fill(run);
  }

  /** The value so far. Its objects are not frozen or sealed yet. */
  get value(): unknown {
    return this.#root[0];
  }

  guardedObjects(): Iterable<object> {
    return this.#objects.values().filter(isGuarded);
  }

  /** Returns the restored value. Call it after the last slice has been read. */
  finish(): unknown {
    for (const [target, integrity] of this.restrictions) restrict(target, integrity);
    this.restrictions.clear();
    return this.value;
  }

  /** Replaces the items of a run with their values, and adds those to the run's container. */
  #fill(run: unknown[]): void {
    const container = this.#known(run[0]);
    const kind = this.#kinds[run[0] as number];
    if (kind === undefined)
      throw new RangeError("a slice has contents for an object that is not a container");
    const { guardedKey } = this;
    const guardsAll = guardedKey !== undefined && isGuarded(container);
    const hasGuardedKey = guardedKey !== undefined && container === this.#root[0];
    for (let at = 1; at < run.length; at++) {
      const item = run[at] as Item;
      if (typeof item === "object" && item !== null)
        run[at] = this.#value(item, guardsAll || (hasGuardedKey && run[at - 1] === guardedKey));
    }
    fillContainer(guardsAll ? sourceOf(container) : container, kind, run, 1);
  }

  #value(item: Item & object, guards: boolean): unknown {
    if (!Array.isArray(item)) {
      const value = VALUES.parse(item.value);
      if (typeof value !== "object") return value;
      if (value instanceof RegExp) value.lastIndex = item.lastIndex ?? 0;
      return this.#add(value as object, undefined, item.integrity, guards ? (item.id ?? NO_NUMBER) : null);
    }
    const [kindOrNumber, second, third] = item;
    if (!isContainerKind(kindOrNumber)) return this.#known(kindOrNumber);
    const hasId = typeof second === "number";
    const id = hasId ? second : NO_NUMBER;
    return this.#add(createContainer(kindOrNumber), kindOrNumber, hasId ? third : second, guards ? id : null);
  }

  /** @param id null if the object is not guarded */
  #add(
    target: object,
    kind: ContainerKind | undefined,
    integrity: Integrity | undefined,
    id: number | null,
  ): object {
    if (integrity !== undefined) this.restrictions.set(target, integrity);
    let value = target;
    if (id !== null) {
      this.#numbering ??= new Numbering();
      value = guard(target, this.#numbering.stamp);
      Identity.setNumber(kind === undefined ? value : target, id);
    }
    this.#objects.push(value);
    this.#kinds.push(kind);
    return value;
  }

  #known(number: unknown): object {
    const known = typeof number === "number" ? this.#objects[number] : undefined;
    if (typeof known === "object" && known !== null) return known;
    throw new RangeError("a slice refers to an object that it has not defined");
  }
}
