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
import { GuardedIterator, leaves, watch } from "./guarded-leaf.ts";
import { isNew, Mark, type Overrides } from "./marks.ts";
import { type PendingChange, WriteLog } from "./write-log.ts";

type AnyMap = Map<unknown, unknown>;
type Collection = AnyMap | Set<unknown>;
type Entry = readonly [key: unknown, value: unknown];
type Callback = (value: unknown, key: unknown, collection: Collection) => void;

/** With more deleted keys than this, each new iterator skips those at the start without visiting them again. */
const DELETED_KEYS_MANY = 64;

/** Returns the built-in methods, which ignore the draft. A `Set` has those that this file calls on it. */
function builtInOf(collection: Collection): AnyMap {
  return (collection instanceof Map ? Map.prototype : Set.prototype) as AnyMap;
}

/** Adds an entry to a collection, even to a guarded one. A `Set` ignores the value. */
export function store(collection: Collection, key: unknown, value: unknown): void {
  if (collection instanceof Map) Map.prototype.set.call(collection, key, value);
  else Set.prototype.add.call(collection, key);
}

class Draft implements PendingChange {
  isCleared = false;
  /** The collection's keys that have been deleted. */
  readonly deleted = new Set<unknown>();
  /** The entries that follow those of the collection. */
  readonly added: AnyMap = new Map();
  /** The collection's keys that have been given new values. */
  readonly newKeys: unknown[] = [];
  readonly #adopted: Entry[] = [];
  /** The collection's first keys, of which those before `first` are deleted, and the iterator for the other keys. */
  #head: { readonly keys: unknown[]; first: number; readonly rest: Iterator<unknown> } | null = null;

  constructor(readonly collection: Collection) {}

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
    for (const key of this.newKeys)
      if (!this.hides(key)) store(collection, key, copyOf(Map.prototype.get.call(collection, key)));
    for (const [key, value] of this.added) this.#adopted.push([copyOf(key), copyOf(value)]);
  }

  end(isCommitted: boolean): void {
    if (!isCommitted) return;
    const { collection } = this;
    const builtIn = builtInOf(collection);
    if (this.isCleared) builtIn.clear.call(collection);
    for (const key of this.deleted) builtIn.delete.call(collection, key);
    for (const [key, value] of this.#adopted) store(collection, key, value);
  }
}

function draftOf(collection: Collection): Draft | undefined {
  const pending = WriteLog.current?.pending;
  return pending === undefined || pending.size === 0 ? undefined : (pending.get(collection) as Draft);
}

function draftForWrite(collection: Collection): Draft {
  const { pending } = WriteLog.forWrite();
  if (!pending.has(collection)) pending.set(collection, new Draft(collection));
  return pending.get(collection) as Draft;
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
    return watch(Map.prototype.get.call(isInDraft ? draft.added : this, key));
  },
  set(this: AnyMap, key: unknown, value: unknown): AnyMap {
    const log = WriteLog.forWrite();
    if (!keeps(this, key)) draftForWrite(this).added.set(key, value);
    else {
      const old = Map.prototype.get.call(this, key);
      log.record(this, (map) => store(map, key, old));
      store(this, key, value);
      if (isNew(value)) draftForWrite(this).newKeys.push(key);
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
  const own: number = Reflect.get(builtInOf(this), "size", this);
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

export function guardCollection(collection: Collection): object {
  return new Mark(collection, collection instanceof Map ? MAP_OVERRIDES : SET_OVERRIDES);
}
