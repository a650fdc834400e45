/** The state machine of a store: namespaces of keys and values, with expiry, a size limit and eviction. */

import { VALUES } from "@corosync/service/internal";
import * as v from "valibot";
import type { Application } from "../protocol/copy.ts";
import { joinFields, splitFields } from "../protocol/fields.ts";
import { type ChunkHead, readChunk } from "./snapshot-chunk.ts";
import { entryBytes, Table } from "./table.ts";

/** A change to a map. `was` is the previous value, if there was one. */
export type MapChange<Value> =
  | {
      readonly type: "set";
      readonly key: string;
      readonly value: Value;
      readonly revision: number;
      readonly was: Value | undefined;
    }
  | { readonly type: "delete" | "expire" | "evict"; readonly key: string; readonly was: Value };

const TEXT = v.string();
/** A time to live in milliseconds, null for none, or "keep". */
const TTL = v.union([v.null(), v.number(), v.literal("keep")]);
/** The arguments of each command. */
const ARGUMENTS = {
  /** Creates the namespace, and says whether it is a cache, unless that is null. */
  open: v.tuple([v.nullable(v.boolean())]),
  set: v.tuple([TEXT, TTL]),
  delete: v.tuple([TEXT]),
  increment: v.tuple([TEXT, v.number(), TTL]),
  touch: v.tuple([TEXT, TTL]),
  clear: v.tuple([TEXT]),
  /** Removes these keys if they have expired. */
  expire: v.tuple([v.array(TEXT)]),
  /**
   * The keys that must have a revision or, with null, the next value; the keys to delete; those to set to the remaining
   * values; their time to live; and whether the limit is ignored.
   */
  update: v.tuple([
    v.array(v.tuple([TEXT, v.nullable(v.number())])),
    v.array(TEXT),
    v.array(TEXT),
    TTL,
    v.boolean(),
  ]),
};
type Verb = keyof typeof ARGUMENTS;
export type Ttl = v.InferOutput<typeof TTL>;
/** A command is this head in JSON, followed by its values, all as fields. */
export type CommandHead = {
  [Each in Verb]: readonly [verb: Each, namespace: string, args: v.InferOutput<(typeof ARGUMENTS)[Each]>];
}[Verb];
/** A string says why the command has changed nothing. */
export type CommandResult = number | boolean | "full" | "notNumber" | "malformed";

const CHUNK_BYTES = 64 * 1024;

/** Hears of the changes to a state. Its methods are called under the table's lock. */
export interface StateObserver {
  isWatched(namespace: string): boolean;
  changed(namespace: string, change: MapChange<string>): void;
}

interface Namespace {
  readonly name: string;
  readonly slot: number;
  /** Whether its entries are evicted to make room. Each write then moves its key to the end. */
  isCache: boolean;
  bytes: number;
}

type SavedEntry = readonly [key: string, revision: number, expiresAtMs: number, value: Buffer];

/** One generation of the state. A snapshot builds the next. */
class Contents {
  readonly namespaces = new Map<string, Namespace>();
  /** For each snapshot that is being read, the earlier contents of the slots that have changed since it began. */
  readonly snapshots = new Set<Map<number, SavedEntry>>();
  /** Grows with every value that is set. */
  revision = 0;
  bytes = 0;

  constructor(readonly table: Table) {}

  get caches(): Namespace[] {
    return [...this.namespaces.values()].filter(({ isCache }) => isCache);
  }

  namespace(name: string): Namespace {
    let namespace = this.namespaces.get(name);
    if (namespace === undefined) {
      namespace = { name, slot: this.table.insert(0, name), isCache: false, bytes: 0 };
      this.table.write(namespace.slot, name, new Uint8Array(0), 0);
      this.namespaces.set(name, namespace);
      this.bytes += entryBytes(name, 0);
    }
    return namespace;
  }

  /** @param slot of the key, or 0 if it is new */
  put(namespace: Namespace, slot: number, [key, revision, expiresAtMs, value]: SavedEntry): void {
    this.#count(namespace, entryBytes(key, value.length) - this.bytesAt(slot, key));
    const target = slot || this.table.insert(namespace.slot, key);
    if (slot !== 0) this.touch(namespace, slot, expiresAtMs);
    else this.table.setExpiry(target, expiresAtMs);
    this.table.write(target, key, value, revision);
  }

  touch(namespace: Namespace, slot: number, expiresAtMs: number): void {
    this.#preserve(slot);
    this.table.setExpiry(slot, expiresAtMs);
    if (namespace.isCache) this.table.moveToEnd(slot);
  }

  remove(namespace: Namespace, slot: number, key: string): void {
    this.#preserve(slot);
    this.#count(namespace, -this.bytesAt(slot, key));
    this.table.remove(slot);
  }

  bytesAt(slot: number, key: string): number {
    return slot === 0 ? 0 : entryBytes(key, this.table.valueBytes(slot));
  }

  *snapshot(namespaces: readonly Namespace[]): Generator<Uint8Array, void, undefined> {
    const saved = new Map<number, SavedEntry>();
    const lists = namespaces.map(({ name, isCache, slot }) => ({
      name,
      isCache,
      slots: this.table.slotsOf(slot),
    }));
    this.snapshots.add(saved);
    try {
      yield Buffer.from(`${this.revision}`);
      for (const { name, isCache, slots } of lists) {
        let at = 0;
        do {
          const head: ChunkHead = [name, isCache, []];
          const values: Buffer[] = [];
          for (let bytes = 0; bytes < CHUNK_BYTES && at < slots.length; at++) {
            const [key, revision, expiresAtMs, value] = saved.get(slots[at]!) ?? this.#read(slots[at]!);
            // JSON writes an infinite time as null.
            head[2].push([key, revision, expiresAtMs]);
            values.push(value);
            bytes += entryBytes(key, value.length);
          }
          yield joinFields([JSON.stringify(head), ...values]);
        } while (at < slots.length);
      }
    } finally {
      this.snapshots.delete(saved);
    }
  }

  #read(slot: number): SavedEntry {
    const { table } = this;
    return [table.key(slot), table.revision(slot), table.expiresAtMs(slot), Buffer.from(table.value(slot))];
  }

  #preserve(slot: number): void {
    for (const saved of this.snapshots) if (!saved.has(slot)) saved.set(slot, this.#read(slot));
  }

  #count(namespace: Namespace, bytes: number): void {
    namespace.bytes += bytes;
    this.bytes += bytes;
  }
}

/** All members apply the same commands at the same shared times, so they also refuse and evict the same. */
export class StoreState implements Application {
  readonly observers = new Set<StateObserver>();
  #contents: Contents;
  /** The time and the limit of the command that is being applied. */
  #nowMs = 0;
  #limitBytes = 0;

  constructor(readonly seed: number) {
    this.#contents = new Contents(Table.create(seed));
  }

  /** Is another one after a snapshot has been installed. */
  get table(): Table {
    return this.#contents.table;
  }

  get bytes(): number {
    return this.#contents.bytes;
  }

  /** The size without the caches, which give way to it. */
  get permanentBytes(): number {
    return this.#contents.caches.reduce((bytes, cache) => bytes - cache.bytes, this.bytes);
  }

  /** Returns commands that remove entries which have expired by that time: all of them, or at least `enough`. */
  expiryCommands(nowMs: number, enough: number): CommandHead[] {
    const { table } = this;
    const keys = new Map<number, string[]>();
    for (const slot of table.locked(() => table.expired(nowMs, enough))) {
      const namespace = table.namespaceOf(slot);
      if (keys.get(namespace)?.push(table.key(slot)) === undefined) keys.set(namespace, [table.key(slot)]);
    }
    return [...keys].map(([namespace, list]) => ["expire", table.key(namespace), [list]]);
  }

  apply(command: Buffer, timeMs: number, limitBytes: number): CommandResult {
    const [first, ...values] = splitFields(command) ?? [];
    const head = parseHead(first, values.length);
    if (head === null) return "malformed";
    this.#nowMs = timeMs;
    this.#limitBytes = limitBytes;
    return this.table.locked(() => {
      const isNew = !this.#contents.namespaces.has(head[1]);
      // A member's bookkeeping is in the namespace "", which has to exist even in a store that is full.
      if (isNew && head[1] !== "" && this.permanentBytes > limitBytes) return "full";
      const result = this.#run(this.#contents.namespace(head[1]), head, values);
      this.#evict();
      return result;
    });
  }

  /** @param only the name of a namespace, if the others are not wanted */
  snapshot(only?: string): Iterable<Uint8Array> {
    const { namespaces } = this.#contents;
    return this.#contents.snapshot([...namespaces.values()].filter(({ name }) => name === (only ?? name)));
  }

  openSnapshot() {
    const next = new Contents(Table.create(this.seed));
    let isFirst = true;
    const add = (chunk: Buffer) => {
      if (isFirst) next.revision = Number(`${chunk}`);
      else {
        const [[name, isCache, entries], values] = readChunk(chunk);
        const namespace = Object.assign(next.namespace(name), { isCache });
        for (const [i, [key, revision, expiresAtMs]] of entries.entries())
          next.put(namespace, 0, [key, revision, expiresAtMs ?? Number.POSITIVE_INFINITY, values[i]!]);
      }
      isFirst = false;
    };
    return { add, install: () => this.#install(next) };
  }

  #run(namespace: Namespace, [verb, , args]: CommandHead, values: Buffer[]): CommandResult {
    const { table } = this;
    switch (verb) {
      case "open":
        namespace.isCache = args[0] ?? namespace.isCache;
        return true;
      case "set":
        return this.#fits(namespace, [args[0]], values)
          ? this.#set(namespace, args[0], values[0]!, args[1])
          : "full";
      case "delete":
        return this.#delete(namespace, args[0]);
      case "increment": {
        const [key, by, ttl] = args;
        const slot = this.#live(namespace, key);
        const was = slot === 0 ? 0 : parseNumber(table.value(slot));
        if (was === null) return "notNumber";
        const sum = Buffer.from(VALUES.stringify(was + by));
        if (!this.#fits(namespace, [key], [sum])) return "full";
        this.#set(namespace, key, sum, slot === 0 ? ttl : "keep");
        return was + by;
      }
      case "touch": {
        const slot = this.#live(namespace, args[0]);
        if (slot !== 0) this.#contents.touch(namespace, slot, this.#expiryOf(args[1], slot));
        return slot !== 0;
      }
      case "clear":
        return table.slotsOf(namespace.slot).reduce((count, slot) => {
          const key = table.key(slot);
          return count + Number(key.startsWith(args[0]) && this.#remove(namespace, slot, key, "delete"));
        }, 0);
      case "expire":
        for (const key of args[0]) this.#live(namespace, key);
        return true;
      case "update": {
        const [expected, deleted, keys, ttl, isExempt] = args;
        let at = 0;
        for (const [key, revision] of expected) {
          const slot = this.#live(namespace, key);
          if (
            revision === null
              ? slot === 0 || !values[at++]!.equals(table.value(slot))
              : revision !== table.revision(slot)
          )
            return false;
        }
        if (!isExempt && !this.#fits(namespace, keys, values.slice(at), deleted)) return "full";
        for (const key of deleted) this.#delete(namespace, key);
        for (const key of keys) this.#set(namespace, key, values[at++]!, ttl);
        return true;
      }
    }
  }

  /** Returns the slot of a key, or 0. An entry that has expired is removed first. */
  #live(namespace: Namespace, key: string): number {
    const slot = this.table.find(namespace.slot, key);
    if (this.table.expiresAtMs(slot) > this.#nowMs) return slot;
    this.#remove(namespace, slot, key, "expire");
    return 0;
  }

  /** Whether a write stays within the limit, once all caches are empty, or does not make the state grow. */
  #fits(
    namespace: Namespace,
    keys: readonly string[],
    values: readonly Buffer[],
    deleted: readonly string[] = [],
  ) {
    const added = keys.reduce((bytes, key, i) => bytes + entryBytes(key, values[i]!.length), 0);
    if (this.bytes + added <= this.#limitBytes) return true;
    let freed = 0;
    for (const key of new Set([...keys, ...deleted]))
      freed += this.#contents.bytesAt(this.table.find(namespace.slot, key), key);
    return (
      added <= freed || this.permanentBytes + added - (namespace.isCache ? 0 : freed) <= this.#limitBytes
    );
  }

  /** Takes the least recently written entries from the largest cache. */
  #evict(): void {
    const caches = this.bytes > this.#limitBytes ? this.#contents.caches : [];
    while (this.bytes > this.#limitBytes && caches.some(({ bytes }) => bytes > 0)) {
      const largest = caches.reduce((one, other) => (other.bytes > one.bytes ? other : one));
      const slot = this.table.first(largest.slot);
      this.#remove(largest, slot, this.table.key(slot), "evict");
    }
  }

  #set(namespace: Namespace, key: string, value: Buffer, ttl: Ttl): number {
    const slot = this.#live(namespace, key);
    const revision = ++this.#contents.revision;
    this.#report(namespace.name, () => {
      const was = slot === 0 ? undefined : `${this.table.value(slot)}`;
      return { type: "set", key, value: `${value}`, revision, was };
    });
    this.#contents.put(namespace, slot, [key, revision, this.#expiryOf(ttl, slot), value]);
    return revision;
  }

  #delete(namespace: Namespace, key: string): boolean {
    const slot = this.table.find(namespace.slot, key);
    return slot !== 0 && this.#remove(namespace, slot, key, "delete");
  }

  /** @returns whether the entry had not expired */
  #remove(namespace: Namespace, slot: number, key: string, type: "delete" | "expire" | "evict"): boolean {
    const isLive = this.table.expiresAtMs(slot) > this.#nowMs;
    this.#report(namespace.name, () => ({
      type: isLive ? type : "expire",
      key,
      was: `${this.table.value(slot)}`,
    }));
    this.#contents.remove(namespace, slot, key);
    return isLive;
  }

  #expiryOf(ttl: Ttl, slot: number): number {
    return ttl === "keep" ? this.table.expiresAtMs(slot) : this.#nowMs + (ttl ?? Number.POSITIVE_INFINITY);
  }

  #report(name: string, change: () => MapChange<string>): void {
    for (const observer of this.observers) if (observer.isWatched(name)) observer.changed(name, change());
  }

  /** Replaces the contents, and reports the differences in the namespaces that are watched. */
  #install(next: Contents): void {
    const before = this.#contents;
    this.#contents = next;
    for (const name of new Set([...before.namespaces.keys(), ...next.namespaces.keys()])) {
      if (![...this.observers].some((observer) => observer.isWatched(name))) continue;
      // Slot 0 is no namespace: it counts no slots, and -1 has no keys.
      const [old, now] = [before, next].map(({ table, namespaces }) => {
        const slot = namespaces.get(name)?.slot;
        return { table, slots: table.slotsOf(slot ?? 0), find: (key: string) => table.find(slot ?? -1, key) };
      });
      for (const slot of old!.slots) {
        const key = old!.table.key(slot);
        if (now!.find(key) === 0)
          this.#report(name, () => ({ type: "delete", key, was: `${old!.table.value(slot)}` }));
      }
      for (const slot of now!.slots) {
        const [key, revision] = [next.table.key(slot), next.table.revision(slot)];
        const oldSlot = old!.find(key);
        if (old!.table.revision(oldSlot) === revision) continue;
        const was = oldSlot === 0 ? undefined : `${old!.table.value(oldSlot)}`;
        this.#report(name, () => ({ type: "set", key, value: `${next.table.value(slot)}`, revision, was }));
      }
    }
  }
}

/** Returns null unless the head is valid, and has as many values as it needs. */
function parseHead(field: Buffer | undefined, valueCount: number): CommandHead | null {
  try {
    const head = JSON.parse(`${field}`) as CommandHead;
    const [verb, name, args] = head;
    if (typeof name !== "string" || !Object.hasOwn(ARGUMENTS, verb) || !v.is(ARGUMENTS[verb], args))
      return null;
    const needed =
      head[0] === "update"
        ? head[2][0].filter(([, revision]) => revision === null).length + head[2][2].length
        : Number(verb === "set");
    return needed === valueCount ? head : null;
  } catch {
    return null;
  }
}

function parseNumber(value: Buffer): number | null {
  try {
    const parsed = VALUES.parse(`${value}`);
    return typeof parsed === "number" ? parsed : null;
  } catch {
    return null;
  }
}
