import { Fifo } from "@corosync/support";
import { stringifyLeaf } from "./leaf-text.ts";
import { VALUES } from "./serializer.ts";
import { type Item, ROOT_INDEX, type TextItem } from "./slice-items.ts";
import {
  assertOnlyValue,
  type ContainerKind,
  containerKindOf,
  contentsOf,
  hasKeys,
  type Integrity,
  integrityOf,
  isJsonPrimitive,
} from "./value-kinds.ts";

/** The approximate length of a slice. A single string is never split. */
export const SLICE_CHARACTERS = 256 * 1024;
/** The estimated serialized length of an item, not counting the characters of a string. */
export const ITEM_CHARACTERS = 8;
/**
 * A container pauses when the new containers in its run have this many items together. Those are written first, so the
 * writer never holds the contents of all elements of a long list.
 */
const WAITING_ITEMS_MAX = 4096;

/** A shallow copy of a container. */
export interface Contents {
  readonly kind: ContainerKind;
  readonly integrity: Integrity | undefined;
  /** The result of `contentsOf`, or only the keys if `values` is given. */
  readonly items: readonly unknown[];
  readonly values?: readonly unknown[];
  /** Returns the further contents, if these are only the first ones. */
  readonly next?: () => Contents;
}

interface Unwritten {
  readonly index: number;
  readonly contents: Contents;
  at: number;
}

/** @throws TypeError for an object that could not be restored exactly */
export function shallowCopyOf(object: object): Contents | TextItem {
  const kind = containerKindOf(object);
  const integrity = integrityOf(object);
  if (kind !== undefined) return { kind, integrity, items: contentsOf(object, kind) };
  const value = stringifyLeaf(object);
  assertOnlyValue(object);
  return { value, integrity, lastIndex: (object as Partial<RegExp>).lastIndex || undefined };
}

/** Serializes a value in slices; see slice-items.ts. The value must not change until the last slice has been taken. */
export class SliceWriter {
  /** The last value that was no JSON primitive. If `nextSlice` has thrown, this value was refused. */
  current: unknown;
  /** The estimated length of the current slice. */
  protected characters = 0;
  readonly #waiting = new Fifo<Unwritten>();
  #waitingItems = 0;
  /** The containers that have been begun. The last one continues first. */
  readonly #paused: Unwritten[] = [];
  #lastIndex = ROOT_INDEX;
  /** The index of each object so far. The map is created lazily, because many results contain no objects. */
  #indexes: Map<object, number> | null = null;

  constructor(
    root: unknown,
    protected readonly sliceCharacters: number = SLICE_CHARACTERS,
  ) {
    this.addRoots([root]);
  }

  get isComplete(): boolean {
    return this.#waiting.length + this.#paused.length === 0;
  }

  /** @throws TypeError for a value that could not be restored exactly */
  nextSlice(): string {
    const runs: Item[][] = [];
    this.characters = 0;
    while (this.characters < this.sliceCharacters) {
      const container = this.#waiting.shift() ?? this.#paused.pop();
      if (container === undefined) break;
      runs.push(this.#runOf(container));
    }
    return JSON.stringify(runs);
  }

  /** Adds values to container 0. A reader returns only the first value of that container. */
  protected addRoots(items: readonly unknown[]): void {
    this.#paused.push({ index: ROOT_INDEX, contents: { kind: "array", integrity: undefined, items }, at: 0 });
  }

  protected itemOf(value: unknown): Item {
    this.characters += ITEM_CHARACTERS + (typeof value === "string" ? value.length : 0);
    if (isJsonPrimitive(value)) return value;
    this.current = value;
    if (typeof value === "object") return this.objectItemOf(value);
    const text = VALUES.stringify(value);
    this.characters += text.length;
    return { value: text };
  }

  protected objectItemOf(object: object): Item {
    this.#indexes ??= new Map();
    const known = this.#indexes.get(object);
    if (known !== undefined) return [known];
    const item = this.define(shallowCopyOf(object));
    this.#indexes.set(object, this.#lastIndex);
    return item;
  }

  /** Returns the item for a new object, which gets the next index. The contents of a container follow in later runs. */
  protected define(copy: Contents | TextItem, id?: number): Item {
    const index = ++this.#lastIndex;
    if ("value" in copy) {
      this.characters += copy.value.length;
      return { ...copy, id };
    }
    const { kind, integrity, items } = copy;
    this.#waiting.push({ index, contents: copy, at: 0 });
    this.#waitingItems += 1 + items.length;
    if (id !== undefined) return integrity === undefined ? [kind, id] : [kind, id, integrity];
    return integrity === undefined ? [kind] : [kind, integrity];
  }

  #runOf(container: Unwritten): Item[] {
    const { kind, items, values, next } = container.contents;
    const run: Item[] = [container.index];
    let { at } = container;
    this.#waitingItems = 0;
    while (at < items.length) {
      run.push(this.itemOf(items[at++]));
      if (hasKeys(kind)) run.push(this.itemOf(values === undefined ? items[at++] : values[at - 1]));
      if (this.characters >= this.sliceCharacters || this.#waitingItems >= WAITING_ITEMS_MAX) break;
    }
    container.at = at;
    if (at < items.length) this.#paused.push(container);
    else if (next !== undefined) this.#paused.push({ index: container.index, contents: next(), at: 0 });
    return run;
  }
}
