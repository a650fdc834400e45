/**
 * Serializes a guarded state as it was at one moment, while commands keep changing the state.
 *
 * The problem: serializing a large state takes seconds, and no command may wait that long.
 *
 * The approach is copy-on-write. The guards announce each write beforehand. If the capture has not reached the object
 * yet, it keeps a shallow copy, and later writes that copy instead of the object. An object that is newer than the
 * capture cannot be reached from such copies, so the capture ends however fast the state grows.
 *
 * Example: a capture has written the first half of a map of orders. A command pays the last order, and adds another. The
 * capture copies that one order before its status changes. It also lists the map's entries before the map changes, so it
 * never sees the new order.
 */
import { CHUNK_ENTRIES, CollectionCursor, entriesOf } from "./collection-cursor.ts";
import { Identity, NO_NUMBER, type Numbering, type Observer, type Stamp } from "./guards/identity.ts";
import { bareOf } from "./guards/marks.ts";
import type { Item, RecordItem, TextItem } from "./slice-items.ts";
import { type Contents, ITEM_CHARACTERS, SliceWriter, shallowCopyOf } from "./slice-writer.ts";
import { integrityOf } from "./value-kinds.ts";

/** The limits of a record. Other objects are written as containers, which can span slices. */
const RECORD = { keysMax: 64, depthMax: 4 };
/** The length of the quotes and the separator of a key. */
const KEY_CHARACTERS = 3;
/** V8 stores integers of this many bits without allocating. */
const MASK_BITS = 30;

export interface CaptureOptions {
  /** True if the slices begin a journal, to which the records of all later entries are appended. */
  readonly isForJournal?: boolean | undefined;
  /** True if only `size` is needed, so that the slices can omit strings, and need not show one exact moment. */
  readonly isForSize?: boolean;
  readonly sliceCharacters?: number | undefined;
}

export class Capture extends SliceWriter implements Observer {
  /** The length of the slices so far, as if each record listed its keys. */
  size = 0;
  readonly #lastNumber: number;
  readonly #isForSize: boolean;
  /** The stamp for the objects that have been written, or null if the capture is not for the journal. */
  readonly #stamp: Stamp | null;
  /** One bit for the number of each object that has been reached. A set of the objects would be thirty times as large. */
  readonly #reached = new Map<number, number>();
  readonly #copies = new Map<object, Contents | TextItem>();
  /** The large collections that have been reached, but not read to their end. */
  readonly #cursors = new Map<object, CollectionCursor>();
  /** The objects that later records name, and that may have left the state before the capture began. */
  readonly #referenced = new Set<object>();
  /** The position of each list of keys in the current slice, and the list that was used last at each depth. */
  readonly #keyLists = new Map<string, number>();
  readonly #lastKeys: { readonly keys: readonly unknown[]; readonly position: number }[] = [];
  #depth = 0;
  #failure: { readonly error: unknown } | null = null;

  /** @param root a guarded value, or a tree of other objects that holds guarded values; see `keep` */
  constructor(
    root: unknown,
    private readonly numbering: Numbering,
    { isForJournal = false, isForSize = false, sliceCharacters }: CaptureOptions = {},
  ) {
    super(root, sliceCharacters);
    this.#lastNumber = numbering.last;
    this.#isForSize = isForSize;
    this.#stamp = isForJournal ? numbering.beginSnapshot() : null;
    numbering.observers.push(this);
  }

  /** Copies a container now. Call it for each container without a guard that may change during the capture. */
  keep(container: object): void {
    this.#copies.set(container, copyOf(container));
  }

  beforeWrite(target: object): void {
    if (this.#isForSize) return;
    this.#cursors.get(target)?.copy();
    if (!this.#awaits(target) || this.#copies.has(target)) return;
    try {
      this.keep(target);
    } catch (error) {
      // The command must have the same effect as on the other nodes.
      this.#failure = { error };
    }
  }

  referenced(target: object): void {
    if (this.#stamp !== null && this.#awaits(target)) this.#referenced.add(target);
  }

  /** The capture ends with its last slice, and if this method throws. */
  override nextSlice(): string {
    try {
      if (this.#failure !== null) throw this.#failure.error;
      this.#keyLists.clear();
      this.#lastKeys.length = 0;
      const slice = super.nextSlice();
      this.size += slice.length;
      if (this.isComplete) this.#finish();
      return slice;
    } catch (error) {
      this.end();
      throw error;
    }
  }

  /** Stops following the state's changes. */
  end(): void {
    this.numbering.observers = this.numbering.observers.filter((observer) => observer !== this);
  }

  protected override itemOf(value: unknown): Item {
    if (!this.#isForSize || typeof value !== "string") return super.itemOf(value);
    this.size += value.length;
    return super.itemOf("");
  }

  protected override objectItemOf(object: object): Item {
    const target = bareOf(object);
    const id = Identity.numberOf(target);
    if (id !== NO_NUMBER) {
      if (this.#isReached(id)) return [-id];
      const word = Math.floor(id / MASK_BITS);
      this.#reached.set(word, (this.#reached.get(word) ?? 0) | (1 << (id % MASK_BITS)));
      if (this.#stamp !== null) Identity.setStamp(target, this.#stamp);
    }
    const kept = this.#copies.get(target);
    if (kept !== undefined) this.#copies.delete(target);
    const copy = kept ?? this.#read(target);
    if ("kind" in copy && this.#isRecord(copy)) return this.#recordOf(copy, id);
    return this.define(copy, id === NO_NUMBER ? undefined : id);
  }

  #read(target: object): Contents | TextItem {
    if (!(target instanceof Map || target instanceof Set) || target.size <= CHUNK_ENTRIES)
      return copyOf(target);
    const cursor = new CollectionCursor(target, () => this.#cursors.delete(target));
    this.#cursors.set(target, cursor);
    return cursor.next();
  }

  #finish(): void {
    const missing = [...this.#referenced].filter((target) => this.#awaits(target));
    this.#referenced.clear();
    if (missing.length > 0) {
      this.addRoots(missing);
      return;
    }
    if (this.#stamp !== null) this.numbering.completeSnapshot = this.#stamp.snapshot;
    this.end();
  }

  /** Returns true if the capture may still reach this object. */
  #awaits(target: object): boolean {
    const number = Identity.numberOf(target);
    return number <= this.#lastNumber && !this.#isReached(number);
  }

  #isReached(number: number): boolean {
    return (((this.#reached.get(Math.floor(number / MASK_BITS)) ?? 0) >> (number % MASK_BITS)) & 1) === 1;
  }

  /** A record is written at once, so it must not make the slice much longer than planned. */
  #isRecord({ kind, integrity, values }: Contents): boolean {
    if (kind !== "object" || integrity !== undefined || this.#depth === RECORD.depthMax) return false;
    if (values!.length > RECORD.keysMax) return false;
    let characters = this.characters;
    for (const value of values!) characters += typeof value === "string" ? value.length : ITEM_CHARACTERS;
    return characters < 2 * this.sliceCharacters;
  }

  #recordOf({ items: keys, values }: Contents, id: number): RecordItem {
    const record: RecordItem = [this.#keysItemOf(keys as string[]), id];
    this.#depth++;
    for (const value of values!) record.push(this.itemOf(value));
    this.#depth--;
    return record;
  }

  #keysItemOf(keys: readonly string[]): RecordItem[0] {
    let characters = 0;
    for (const key of keys) characters += key.length + KEY_CHARACTERS;
    this.characters += characters;
    const last = this.#lastKeys[this.#depth];
    if (last?.keys.length === keys.length && keys.every((key, at) => key === last.keys[at])) {
      this.size += characters;
      return last.position;
    }
    const count = this.#keyLists.size;
    const position = this.#keyLists.getOrInsert(JSON.stringify(keys), count);
    this.#lastKeys[this.#depth] = { keys, position };
    if (position === count) return keys;
    this.size += characters;
    return position;
  }
}

/** Like `shallowCopyOf`, but several times as fast for the common containers, whose properties the guards have checked. */
function copyOf(target: object): Contents | TextItem {
  if (Object.getPrototypeOf(target) === Object.prototype) {
    const integrity = integrityOf(target);
    return { kind: "object", integrity, items: Object.keys(target), values: Object.values(target) };
  }
  return target instanceof Map || target instanceof Set ? entriesOf(target) : shallowCopyOf(target);
}
