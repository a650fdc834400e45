import { guard } from "./guards/guard.ts";
import { guardObject, put } from "./guards/guarded-object.ts";
import { createForIdentity, Identity, NO_NUMBER, Numbering, type Stamp } from "./guards/identity.ts";
import { isGuarded, targetOf } from "./guards/marks.ts";
import { parseLeaf } from "./leaf-text.ts";
import { ObjectTable } from "./object-table.ts";
import type { Item, RecordItem } from "./slice-items.ts";
import {
  type ContainerKind,
  createContainer,
  fillContainer,
  type Integrity,
  isContainerKind,
  restrict,
} from "./value-kinds.ts";

/** Builds a value from its slices; see slice-items.ts. */
export class SliceReader {
  readonly #root: unknown[] = [];
  /** The objects by their indexes. */
  readonly #objects: object[] = [this.#root];
  /** The kind of each of `#objects`, or undefined for an object that is not a container. */
  readonly #kinds: (ContainerKind | undefined)[] = ["array"];
  /** The objects that `finish` freezes or seals. An object must be filled first. */
  readonly restrictions = new Map<object, Integrity>();
  /** The lists of keys of the current slice's records. */
  readonly #keyLists: (readonly string[])[] = [];
  #table: ObjectTable | null = null;
  #stamp: Stamp | null = null;

  /**
   * @param guardedKey the property of the value whose contents are guarded; see transaction.ts. Every object that has an
   *   id is then guarded too. Guarding a finished value would need a second copy of it in memory.
   */
  constructor(readonly guardedKey?: string) {}

  /**
   * Parses the next slice, which is one piece of a serialized value, and adds its contents to the value that is being
   * restored. Pass the slices in the order in which they were written.
   *
   * @throws Error if the slice is malformed
   */
  read(slice: string): void {
    this.#keyLists.length = 0;
    for (const run of JSON.parse(slice) as Item[][]) this.#fill(run);
  }

  /** The value so far. Its objects are not frozen or sealed yet. */
  get value(): unknown {
    return this.#root[0];
  }

  /** The objects that have an id. */
  get table(): ObjectTable {
    this.#table ??= new ObjectTable();
    return this.#table;
  }

  /** Returns the restored value. Call it after the last slice has been read. */
  finish(): unknown {
    for (const [target, integrity] of this.restrictions) restrict(target, integrity);
    this.restrictions.clear();
    return this.value;
  }

  /** Replaces the items of a run with their values, and adds those to the run's container. */
  #fill(run: unknown[]): void {
    const container = known(typeof run[0] === "number" ? this.#objects[run[0]] : undefined);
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
    fillContainer((guardsAll && targetOf(container)) || container, kind, run, 1);
  }

  /** @param guards true if the object is guarded even without an id, as in a snapshot of format 5 */
  #value(item: Item & object, guards: boolean): unknown {
    if (!Array.isArray(item)) {
      const value = parseLeaf(item.value);
      if (typeof value !== "object") return value;
      if (value instanceof RegExp) value.lastIndex = item.lastIndex ?? 0;
      return this.#add(value as object, undefined, item.integrity, item.id ?? NO_NUMBER, guards);
    }
    const [first, second, third] = item as [ContainerKind | number, (number | Integrity)?, Integrity?];
    const hasId = typeof second === "number";
    if (isContainerKind(first))
      return this.#add(
        createContainer(first),
        first,
        hasId ? third : second,
        hasId ? second : NO_NUMBER,
        guards,
      );
    if (hasId) return this.#record(item as RecordItem);
    if (typeof first !== "number") return known(undefined);
    return known(first < 0 ? this.table.get(-first) : this.#objects[first]);
  }

  #record(item: RecordItem): object {
    const [keysItem, id] = item;
    const keys = typeof keysItem === "number" ? this.#keyLists[keysItem] : keysItem;
    if (!Array.isArray(keys) || keys.length !== item.length - 2)
      throw new RangeError("a slice has a record whose keys and values do not match");
    if (keys === keysItem) this.#keyLists.push(keys);
    const isGuarded = this.guardedKey !== undefined && id !== NO_NUMBER;
    const target = isGuarded ? createForIdentity(keys.length) : {};
    const object = isGuarded ? guardObject(target, this.#ensureStamp()) : target;
    if (isGuarded) Identity.setNumber(target, id);
    if (id !== NO_NUMBER) this.table.add(id, object);
    for (let at = 0; at < keys.length; at++) {
      const value = item[at + 2] as Item;
      put(target, keys[at], typeof value === "object" && value !== null ? this.#value(value, false) : value);
    }
    return object;
  }

  #add(
    target: object,
    kind: ContainerKind | undefined,
    integrity: Integrity | undefined,
    id: number,
    guards: boolean,
  ): object {
    if (integrity !== undefined) this.restrictions.set(target, integrity);
    let object = target;
    if (guards || (this.guardedKey !== undefined && id !== NO_NUMBER)) {
      object = guard(target, this.#ensureStamp());
      Identity.setNumber(kind === undefined ? object : target, id);
    }
    if (id !== NO_NUMBER) this.table.add(id, object);
    this.#objects.push(object);
    this.#kinds.push(kind);
    return object;
  }

  #ensureStamp(): Stamp {
    this.#stamp ??= new Numbering().stamp;
    return this.#stamp;
  }
}

function known(object: object | undefined): object {
  if (object !== undefined) return object;
  throw new RangeError("a slice refers to an object that it has not defined");
}
