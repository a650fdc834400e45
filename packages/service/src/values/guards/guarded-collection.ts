/**
 * Guards a `Map` or a `Set`. The collection stays a real one with its own prototype, so that `isDeepStrictEqual` and
 * `console.log` treat it as before. It gets non-enumerable properties that override its methods.
 *
 * A deleted entry could not be put back at its position. So a transaction adds and deletes keys in a *draft*, and the
 * collection's keys change only when the transaction commits. Values are replaced in place.
 *
 * Example: a map has the keys a, b and c. A command deletes b, and sets d and b. The draft then hides b, and has the
 * added keys d and b. An iteration yields a and c from the map, and then d and b from the draft.
 */
import { ORIGINALS, wrapCollections, wrapping } from "./built-ins.ts";
import { GuardedIterator, leaves, watch } from "./guarded-leaf.ts";
import type { Stamp } from "./identity.ts";
import { Mark, numberingOf, type Overrides } from "./marks.ts";
import { type ChangeSink, type PendingChange, WriteLog } from "./write-log.ts";

type AnyMap = Map<unknown, unknown>;
export type Collection = AnyMap | Set<unknown>;
type Entry = readonly [key: unknown, value: unknown];
type Callback = (value: unknown, key: unknown, collection: Collection) => void;

/** With more deleted keys than this, each new iterator skips those at the start without visiting them again. */
const DELETED_KEYS_MANY = 64;
/** Limits the memory that `noteRead` takes in one transaction. */
const COMPARED_READS_MAX = 100_000;

/** Returns the built-in methods for reading, which ignore the draft. A `Set` has those that this file calls on it. */
function builtInOf(collection: Collection): AnyMap {
  return (collection instanceof Map ? Map.prototype : Set.prototype) as AnyMap;
}

/** Adds an entry to a collection, even to a guarded one. A `Set` ignores the value. */
export function store(collection: Collection, key: unknown, value: unknown): void {
  if (collection instanceof Map) ORIGINALS.map.set.call(collection, key, value);
  else ORIGINALS.set.add.call(collection, key);
}

/** Deletes an entry of a collection, even of a guarded one. */
export function remove(collection: Collection, key: unknown): void {
  (collection instanceof Map ? ORIGINALS.map : ORIGINALS.set).delete.call(collection, key);
}

export function removeAll(collection: Collection): void {
  (collection instanceof Map ? ORIGINALS.map : ORIGINALS.set).clear.call(collection);
}

class Draft implements PendingChange {
  /** False while only values have been replaced. The collection can then be read as it is. */
  hasKeyChanges = false;
  isCleared = false;
  /** The collection's keys that have been deleted. */
  readonly deleted = new Set<unknown>();
  /** The entries that follow those of the collection. */
  readonly added: AnyMap = new Map();
  /** The original values of the collection's keys whose values may have been replaced. */
  readonly originals: AnyMap = new Map();
  readonly #wasEmpty: boolean;
  readonly #adopted: Entry[] = [];
  /** The collection's first keys, of which those before `first` are deleted, and the iterator for the other keys. */
  #head: { readonly keys: unknown[]; first: number; readonly rest: Iterator<unknown> } | null = null;

  constructor(readonly collection: Collection) {
    this.#wasEmpty = ownSizeOf(collection) === 0;
  }

  hides(key: unknown): boolean {
    return this.isCleared || this.deleted.has(key);
  }

  /** Iterates over the collection's own entries. A loop that keeps deleting the first key stays linear. */
  *entriesAfterDeleted(): Generator<Entry, undefined, undefined> {
    const { collection } = this;
    this.#head ??= { keys: [], first: 0, rest: builtInOf(collection).keys.call(collection) };
    const head = this.#head;
    while (head.first < head.keys.length && this.deleted.has(head.keys[head.first])) head.first++;
    for (let at = head.first; ; at++) {
      if (at === head.keys.length) {
        const step = head.rest.next();
        if (step.done) return;
        head.keys.push(step.value);
      }
      const key = head.keys[at];
      yield [key, collection instanceof Map ? Map.prototype.get.call(collection, key) : key];
    }
  }

  adopt(copyOf: (value: unknown) => unknown): void {
    const { collection } = this;
    for (const key of this.originals.keys())
      if (!this.hides(key)) store(collection, key, copyOf(Map.prototype.get.call(collection, key)));
    for (const [key, value] of this.added) this.#adopted.push([copyOf(key), copyOf(value)]);
  }

  end(isCommitted: boolean): void {
    const { collection } = this;
    if (!isCommitted) {
      for (const [key, value] of this.originals) store(collection, key, value);
      return;
    }
    if (this.isCleared) removeAll(collection);
    for (const key of this.deleted) remove(collection, key);
    for (const [key, value] of this.#adopted) store(collection, key, value);
  }

  write(sink: ChangeSink): void {
    const { collection, deleted } = this;
    if (this.isCleared && !this.#wasEmpty) {
      sink.whole(collection);
      return;
    }
    const [replaced, added]: [unknown[], unknown[]] = [[], []];
    for (const [key, original] of this.originals) {
      const value = Map.prototype.get.call(collection, key);
      if (!deleted.has(key) && !Object.is(value, original)) replaced.push(key, value);
    }
    for (const [key, value] of this.#adopted) {
      added.push(key);
      if (collection instanceof Map) added.push(value);
    }
    if (deleted.size > 0) sink.inAnyOrder(collection, "delete", [...deleted], 1);
    if (replaced.length > 0) sink.inAnyOrder(collection, "store", replaced, 2);
    if (added.length > 0) sink.inOrder(collection, "store", added);
  }
}

/** Returns the draft of a collection whose keys have changed. */
function draftOf(collection: Collection): Draft | undefined {
  const pending = WriteLog.current?.pending;
  if (pending === undefined || pending.size === 0) return undefined;
  const draft = pending.get(collection) as Draft | undefined;
  return draft?.hasKeyChanges ? draft : undefined;
}

function ensureDraft(collection: Collection): Draft {
  const { pending } = WriteLog.forWrite(collection);
  if (!pending.has(collection)) pending.set(collection, new Draft(collection));
  return pending.get(collection) as Draft;
}

function draftForWrite(collection: Collection): Draft {
  const draft = ensureDraft(collection);
  draft.hasKeyChanges = true;
  return draft;
}

/**
 * Keeps a value that a function reads, if a library may have kept `Map.prototype.set` without its wrapper; see
 * built-ins.ts. Such a library usually replaces a value that it has just read.
 */
function noteRead(map: AnyMap, key: unknown, value: unknown): void {
  const log = WriteLog.current;
  if (wrapping.isEarly || log === null || log.isReadOnly || log.hasOldGuards) return;
  if (log.reads.length === 3 * COMPARED_READS_MAX || value === undefined) return;
  if (numberingOf(map) === log.numbering) log.numbering?.beforeWrite(map);
  if (!(log.pending.get(map) as Draft | undefined)?.originals.has(key)) log.reads.push(map, key, value);
}

/** Treats each value that has been replaced since `noteRead` as if the guard had replaced it. */
export function noteReplacedValues({ reads, numbering }: WriteLog): void {
  // The first read of a key has the original value, so it comes last.
  for (let at = reads.length - 3; at >= 0; at -= 3) {
    const map = reads[at] as AnyMap;
    const key = reads[at + 1];
    if (Object.is(Map.prototype.get.call(map, key), reads[at + 2]) || numberingOf(map) !== numbering)
      continue;
    // The library may also have deleted the key.
    if (!Map.prototype.has.call(map, key)) draftForWrite(map).deleted.add(key);
    ensureDraft(map).originals.set(key, reads[at + 2]);
  }
  reads.length = 0;
}

function ownSizeOf(collection: Collection): number {
  return Reflect.get(builtInOf(collection), "size", collection);
}

/** Returns true if the key is among the collection's own keys, and has not been deleted. */
function keeps(collection: Collection, key: unknown): boolean {
  return builtInOf(collection).has.call(collection, key) && !draftOf(collection)?.hides(key);
}

class CollectionIterator extends GuardedIterator {
  readonly #collection: Collection;
  readonly #kind: "keys" | "values" | "entries";
  /** The built-in iterator, which is faster and will do until the collection has a draft, and the number of its steps. */
  #builtIn: Iterator<unknown> | null;
  #steps = 0;
  #entries: Iterator<Entry> | null = null;
  #isAtAdded = false;

  constructor(collection: Collection, kind: "keys" | "values" | "entries") {
    super();
    this.#collection = collection;
    this.#kind = kind;
    this.#builtIn = builtInOf(collection)[kind].call(collection);
  }

  next(): IteratorResult<unknown> {
    // The function may have changed the collection since the previous step.
    const draft = this.#isAtAdded ? undefined : draftOf(this.#collection);
    if (this.#builtIn === null || draft !== undefined) return this.#nextWith(draft);
    const step = this.#builtIn.next();
    this.#steps++;
    if (step.done) this.#isAtAdded = true;
    else if (this.#kind !== "entries") watch(step.value);
    else if (leaves.exist) (step.value as Entry).forEach(watch);
    return step;
  }

  #nextWith(draft: Draft | undefined): IteratorResult<unknown> {
    this.#entries ??= this.#remainingEntries(draft);
    let step = this.#entries.next();
    if (draft !== undefined) {
      while (!step.done && !draft.isCleared && draft.deleted.has(step.value[0])) step = this.#entries.next();
      if (step.done || draft.isCleared) {
        this.#isAtAdded = true;
        this.#entries = draft.added.entries();
        step = this.#entries.next();
      }
    }
    if (step.done) {
      this.#isAtAdded = true;
      return step;
    }
    const entry = step.value;
    if (this.#kind === "keys") return { done: false, value: watch(entry[0]) };
    if (this.#kind === "values") return { done: false, value: watch(entry[1]) };
    return { done: false, value: [watch(entry[0]), watch(entry[1])] };
  }

  #remainingEntries(draft: Draft | undefined): Iterator<Entry> {
    this.#builtIn = null;
    if (this.#steps === 0 && draft !== undefined && draft.deleted.size > DELETED_KEYS_MANY)
      return draft.entriesAfterDeleted();
    const entries = builtInOf(this.#collection).entries.call(this.#collection);
    for (let step = 0; step < this.#steps; step++) entries.next();
    return entries;
  }
}

/** Returns true if nothing can change during an iteration that begins now, so that the built-in methods will do. */
function isUnchanging(): boolean {
  const log = WriteLog.current;
  return log === null || (log.isReadOnly && !leaves.exist);
}

function iterator(kind: "keys" | "values" | "entries"): (this: Collection) => unknown {
  return function () {
    return isUnchanging() ? builtInOf(this)[kind].call(this) : new CollectionIterator(this, kind);
  };
}

const SHARED_METHODS = {
  keys: iterator("keys"),
  values: iterator("values"),
  entries: iterator("entries"),
  forEach(this: Collection, callback: Callback, self?: unknown): void {
    const visit = (value: unknown, key: unknown) => callback.call(self, watch(value), watch(key), this);
    builtInOf(this).forEach.call(this, (value, key) => draftOf(this)?.hides(key) || visit(value, key));
    draftOf(this)?.added.forEach(visit);
  },
  has(this: Collection, key: unknown): boolean {
    return keeps(this, key) || draftOf(this)?.added.has(key) === true;
  },
  delete(this: Collection, key: unknown): boolean {
    const draft = draftForWrite(this);
    if (!keeps(this, key)) return draft.added.delete(key);
    draft.deleted.add(key);
    return true;
  },
  clear(this: Collection): void {
    const draft = draftForWrite(this);
    draft.isCleared = true;
    draft.added.clear();
  },
};

const MAP_METHODS = {
  [Symbol.iterator]: SHARED_METHODS.entries,
  get(this: AnyMap, key: unknown): unknown {
    const draft = draftOf(this);
    const isInDraft = draft !== undefined && (draft.hides(key) || draft.added.has(key));
    const value: unknown = Map.prototype.get.call(isInDraft ? draft.added : this, key);
    if (!isInDraft) noteRead(this, key, value);
    return watch(value);
  },
  set(this: AnyMap, key: unknown, value: unknown): AnyMap {
    if (!keeps(this, key)) draftForWrite(this).added.set(key, value);
    else {
      ensureDraft(this).originals.getOrInsert(key, Map.prototype.get.call(this, key));
      store(this, key, value);
    }
    return this;
  },
  getOrInsert(this: AnyMap, key: unknown, value: unknown): unknown {
    return (this.has(key) ? this : this.set(key, value)).get(key);
  },
  getOrInsertComputed(this: AnyMap, key: unknown, compute: (key: unknown) => unknown): unknown {
    return (this.has(key) ? this : this.set(key, compute(key))).get(key);
  },
};

const SET_METHODS: Record<PropertyKey, unknown> = {
  [Symbol.iterator]: SHARED_METHODS.values,
  add(this: Set<unknown>, key: unknown): Set<unknown> {
    const { added } = draftForWrite(this);
    // A set stores -0 as 0.
    if (!keeps(this, key)) added.set(key, key === 0 ? 0 : key);
    return this;
  },
};
for (const name of [
  ...["union", "intersection", "difference", "symmetricDifference"],
  ...["isSubsetOf", "isSupersetOf", "isDisjointFrom"],
])
  SET_METHODS[name] = function (this: Set<unknown>, other: unknown): unknown {
    const set = draftOf(this) === undefined && !leaves.exist ? this : new Set(this);
    return Reflect.get(Set.prototype, name).call(set, other);
  };

function size(this: Collection): number {
  const own = ownSizeOf(this);
  const draft = draftOf(this);
  return draft === undefined ? own : (draft.isCleared ? 0 : own - draft.deleted.size) + draft.added.size;
}

/** Returns what `console.log` should print, which would otherwise miss the draft. */
function withDraft(this: Collection): Collection {
  if (draftOf(this) === undefined) return this;
  return this instanceof Map ? new Map(this) : new Set(this);
}

/** Returns the overrides for a collection with these further methods. Getters take no memory in each instance. */
function overridesFor(methods: object): Overrides {
  const all: Record<PropertyKey, unknown> = { ...SHARED_METHODS, ...methods };
  const getterOf = (method: unknown): PropertyDescriptor => ({ get: () => method });
  return new Map(Reflect.ownKeys(all).map((name) => [name, getterOf(all[name])]))
    .set("size", { get: size })
    .set(Symbol.for("nodejs.util.inspect.custom"), getterOf(withDraft));
}

const MAP_OVERRIDES = overridesFor(MAP_METHODS);
const SET_OVERRIDES = overridesFor(SET_METHODS);

export function guardCollection(collection: Collection, stamp: Stamp): object {
  wrapCollections();
  return new Mark(collection, stamp, collection instanceof Map ? MAP_OVERRIDES : SET_OVERRIDES);
}
