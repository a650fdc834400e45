/** The state machine of a store: maps of keys and values, with expiry, a size limit and eviction. */
import { CsError } from "@corosync/engine";
import { VALUES } from "@corosync/service/internal";
import * as v from "valibot";
import type { Application } from "../protocol/copy.ts";
import { splitFields } from "../protocol/fields.ts";
import { checkFormat } from "../protocol/store-format.ts";
import type { Database } from "../storage/database.ts";
import {
  decodeKey,
  type Entry,
  encodeKey,
  entryBytes,
  hasExpired,
  isFullSlice,
  keyAfter,
  keyRange,
  SLICE_ENTRIES,
} from "./entry.ts";
import { scanEntries, snapshotChunks } from "./snapshot.ts";
import { LIMIT_BYTES } from "./store-limits.ts";
import { type EntryContent, mapBytes, SLICE_BYTES, Tables } from "./tables.ts";
import type { MapRow } from "./tables-head.ts";

/** A change to a map, before it is decoded for a watcher. */
export type StateChange = { readonly map: string; readonly key: Buffer; readonly was: Buffer | undefined } & (
  | { readonly type: "set"; readonly value: Buffer; readonly revision: number }
  /** `wasExpiringMs` is the expiry time that it has replaced. */
  | {
      readonly type: "touch";
      readonly value: Buffer;
      readonly revision: number;
      readonly wasExpiringMs: number;
    }
  /** "dropped" stands for changes to the map that were too large to keep. */
  | { readonly type: "delete" | "expire" | "evict" | "dropped" }
);

const TEXT = v.string();
const NUMBER = v.pipe(v.number(), v.finite());
/** A time to live in milliseconds, null for none, or "keep". */
const TTL = v.union([v.null(), NUMBER, v.literal("keep")]);
/** The arguments of each command. The schemas are strict, so that nothing which a later release adds is ignored. */
const ARGUMENTS = {
  /** Creates the map, and says whether it is a cache, unless that is null. */
  open: v.strictTuple([v.nullable(v.boolean())]),
  set: v.strictTuple([TEXT, TTL]),
  delete: v.strictTuple([TEXT]),
  increment: v.strictTuple([TEXT, NUMBER, TTL]),
  touch: v.strictTuple([TEXT, TTL]),
  /**
   * The keys that must have a revision or, with null, the next value; the keys to delete; those to set to the remaining
   * values; and their time to live.
   */
  update: v.strictTuple([
    v.array(v.strictTuple([TEXT, v.nullable(NUMBER)])),
    v.array(TEXT),
    v.array(TEXT),
    TTL,
  ]),
  /** Deletes a slice of the keys with a prefix. Later slices name the key and the revision that the last one returned. */
  clear: v.strictTuple([TEXT, v.nullable(v.strictTuple([TEXT, NUMBER]))]),
  /** Deletes a slice of the entries, and the map once it is empty. Returns whether it is gone. */
  drop: v.strictTuple([]),
  // These concern the whole store.
  /** Removes a slice of the entries that have expired. Returns its time. */
  expire: v.strictTuple([]),
  /** Evicts this many bytes, to make room on the disks for a write. */
  evict: v.strictTuple([NUMBER]),
  limit: v.strictTuple([LIMIT_BYTES]),
};
/** Whether a map that the command creates is a cache; the name and the token of a lock that it depends on, and the shared time at which that was held. */
const CONTEXT = v.optional(
  v.strictObject({
    isCache: v.optional(v.boolean()),
    lock: v.optional(v.strictTuple([TEXT, v.pipe(TEXT, v.digits()), NUMBER])),
  }),
);
/** The schemas of the commands, which a test pins to the store's format number. */
export const COMMAND_LAYOUTS = { ...ARGUMENTS, CONTEXT } as const;
type Verb = keyof typeof ARGUMENTS;
export type Ttl = v.InferOutput<typeof TTL>;
export type Operation = {
  [Each in Verb]: readonly [verb: Each, args: v.InferOutput<(typeof ARGUMENTS)[Each]>];
}[Verb];
/** A command is this head in JSON, followed by its values, all as fields. */
export type CommandHead = readonly [map: string, Operation, context?: v.InferOutput<typeof CONTEXT>];
/** How many keys a slice has deleted, and the argument of the next slice if there are more. */
export type ClearResult = readonly [count: number, next: [key: string, revision: number] | null];
/** A string says why the command has changed nothing. */
export type CommandResult = number | boolean | ClearResult | "full" | "lockLost" | "notNumber" | "malformed";

/** The map of an embedded node's own records. They must be able to change while the store is full. */
export const NODE_MAP = "";
/** The map that has, for each lock, the highest token with which a write was made. */
const LOCKS_MAP = "locks";
/** A write is refused this long after its lock was seen to be held, so a later token need not be remembered for longer. */
const TOKEN_MS = 600_000;

const lockHolder = (name: string, token: string, heldMs: number) => ({ key: encodeKey(name), token, heldMs });
type LockHolder = ReturnType<typeof lockHolder>;

/** All members apply the same commands at the same shared times, so they also refuse and evict the same. */
export class StoreState implements Application {
  readonly tables: Tables;
  /** The time of the command that is being applied, and its limit. */
  #nowMs = 0;
  #limitBytes = 0;
  #createsCache = false;

  /** @param changed is called with each change, and with null when a snapshot has replaced all. @throws DamageError */
  constructor(
    database: Database,
    readonly changed: (change: StateChange | null) => void = () => undefined,
  ) {
    this.tables = new Tables(database);
  }

  /** The size of the entries of caches, which give way to all others. */
  get cacheBytes(): number {
    return this.tables.caches.bytes;
  }

  hasExpired(nowMs: number): boolean {
    return (
      this.tables.database.connection.get("SELECT 1 FROM entries WHERE expires <= ?", nowMs) !== undefined
    );
  }

  /** Returns the entries of a small map. */
  entriesOf(name: string): { key: string; value: string }[] {
    const entries = [...scanEntries(this.tables, this.tables.maps.get(name)?.id ?? 0)].flat();
    return entries.map(({ key, value }) => ({ key: decodeKey(key), value: `${value}` }));
  }

  apply(command: Buffer, timeMs: number, limitBytes: number, format: number): CommandResult {
    checkFormat(format);
    const [first, ...values] = splitFields(command) ?? [];
    const head = parseHead(first, values.length);
    if (head === null) return "malformed";
    if (typeof head === "string") {
      // Skipping it, or a part of it, would make this copy differ from those that have applied it.
      const advice = `The log has the command "${head.slice(0, 40)}" in a form that this release does not know. Upgrade this member.`;
      throw new CsError("CS_ERR_VERSION", "replica", { advice });
    }
    const [name, operation, { isCache = false, lock } = {}] = head;
    this.#nowMs = timeMs;
    this.#limitBytes = this.tables.totals.limitBytes ?? limitBytes;
    this.#createsCache = isCache;
    const holder = lock && lockHolder(...lock);
    const lastToken = holder && this.#getOrExpire(LOCKS_MAP, holder.key);
    if (holder !== undefined && this.#hasLost(holder, lastToken)) return "lockLost";
    const allowedBytes = Math.max(this.tables.bytes, this.#limitBytes);
    const result = this.#run(name, operation, values);
    this.#createsCache = false;
    if (holder !== undefined && result !== "full") this.#rememberToken(holder, lastToken);
    // A write makes all the room that it needs, so its size bounds this step. After a lower limit, slices do the rest.
    this.#evict(this.#limitBytes);
    this.#evictAll(allowedBytes);
    return result;
  }

  snapshot(): Iterable<Uint8Array> {
    return snapshotChunks(this.tables);
  }

  openSnapshot() {
    const { add, install } = this.tables.openSnapshot();
    return {
      add,
      install: () => {
        install();
        this.changed(null);
      },
    };
  }

  #hasLost({ token, heldMs }: LockHolder, lastToken: Entry | undefined): boolean {
    if (this.#nowMs >= heldMs + TOKEN_MS) return true;
    return lastToken !== undefined && BigInt(`${lastToken.value}`) > BigInt(token);
  }

  #rememberToken({ key, token }: LockHolder, lastToken: Entry | undefined): void {
    if (`${lastToken?.value}` !== token || hasExpired(lastToken!, this.#nowMs + TOKEN_MS))
      this.#set(LOCKS_MAP, key, Buffer.from(token), 1.5 * TOKEN_MS, lastToken);
  }

  #run(name: string, [verb, args]: Operation, values: Buffer[]): CommandResult {
    const { tables } = this;
    const map = tables.maps.get(name);
    switch (verb) {
      case "open":
        if (map !== undefined) tables.setCache(map, args[0] ?? map.isCache);
        else if (this.#fits(name, 0, [])) tables.createMap(name, args[0] ?? false);
        else return "full";
        return true;
      case "set": {
        const key = encodeKey(args[0]);
        const was = this.#getOrExpire(name, key);
        if (!this.#fits(name, entryBytes(key, values[0]!), [was])) return "full";
        return this.#set(name, key, values[0]!, args[1], was);
      }
      case "delete":
        return this.#delete(name, args[0]);
      case "increment": {
        const [key, by, ttl] = [encodeKey(args[0]), args[1], args[2]];
        const was = this.#getOrExpire(name, key);
        const number = was === undefined ? 0 : parseNumber(was.value);
        if (number === null) return "notNumber";
        const sum = Buffer.from(VALUES.stringify(number + by));
        if (!this.#fits(name, entryBytes(key, sum), [was])) return "full";
        this.#set(name, key, sum, was === undefined ? ttl : "keep", was);
        return number + by;
      }
      case "touch": {
        const was = this.#getOrExpire(name, encodeKey(args[0]));
        if (was === undefined) return false;
        const { key, value, revision, expiresAtMs: wasExpiringMs } = was;
        this.#put(map!, { ...was, expiresAtMs: this.#expiryOf(args[1], was) }, was);
        if (wasExpiringMs !== null)
          this.changed({ type: "touch", map: name, key, value, revision, was: value, wasExpiringMs });
        return true;
      }
      case "update":
        return this.#update(name, args, values);
      case "clear":
        return map === undefined ? [0, null] : this.#clear(map, encodeKey(args[0]), args[1]);
      case "drop":
        if (map === undefined) return true;
        this.#clear(map, encodeKey(""), null);
        if (map.count === 0) tables.deleteMap(map);
        return map.count === 0;
      case "expire":
        this.#remove(tables.findAll(SLICE_BYTES, "expires <= ? ORDER BY expires, id", this.#nowMs), "expire");
        return this.#nowMs;
      case "evict":
        this.#evictAll(tables.bytes - args[0]);
        return true;
      case "limit":
        tables.totals.limitBytes = this.#limitBytes = args[0];
        return true;
    }
  }

  #update(
    name: string,
    [expected, deleted, keys, ttl]: v.InferOutput<typeof ARGUMENTS.update>,
    values: Buffer[],
  ) {
    const getOrExpire = (key: string) => this.#getOrExpire(name, encodeKey(key));
    let at = 0;
    for (const [key, revision] of expected) {
      const entry = getOrExpire(key);
      if (revision === null ? !entry?.value.equals(values[at++]!) : revision !== (entry?.revision ?? 0))
        return false;
    }
    const added = keys.reduce((bytes, key, i) => bytes + entryBytes(encodeKey(key), values[at + i]!), 0);
    // These are read, and thus expired, only near the limit.
    const replaced = mapLazily(new Set([...keys, ...deleted]), getOrExpire);
    if (keys.length > 0 && !this.#fits(name, added, replaced)) return "full";
    for (const key of deleted) this.#delete(name, key);
    for (const key of keys) this.#set(name, encodeKey(key), values[at++]!, ttl, getOrExpire(key));
    return true;
  }

  /** Keys that were set after the first slice stay, so that a `clear` ends while others write. */
  #clear(map: MapRow, prefix: Buffer, resume: ClearResult[1]): ClearResult {
    const revision = resume?.[1] ?? this.tables.totals.revision;
    const from = (key: Buffer) => {
      const [range, ...keys] = keyRange(prefix, key);
      return [`map = ? AND ${range}`, map.id, ...keys] as const;
    };
    const entries = this.tables.findAll(
      SLICE_BYTES,
      ...from(resume === null ? prefix : encodeKey(resume[0])),
    );
    const count = this.#remove(
      entries.filter((entry) => entry.revision <= revision),
      "delete",
    );
    const rest =
      isFullSlice(entries, SLICE_BYTES) && this.tables.find(...from(keyAfter(entries.at(-1)!.key)));
    return [count, rest ? [decodeKey(rest.key), revision] : null];
  }

  /** Returns the entry of a key. One that has expired is removed instead. */
  #getOrExpire(name: string, key: Buffer): Entry | undefined {
    const map = this.tables.maps.get(name);
    const entry = map && this.tables.entry(map, key);
    if (entry === undefined || !hasExpired(entry, this.#nowMs)) return entry;
    this.#remove([entry], "expire");
    return undefined;
  }

  /** Whether a write stays within the limit, once all caches are empty, or does not make the state grow. */
  #fits(name: string, bytes: number, replaced: Iterable<Entry | undefined>): boolean {
    const { tables } = this;
    const map = tables.maps.get(name);
    const added = bytes + (map === undefined ? mapBytes(name) : 0);
    if (name === NODE_MAP || tables.bytes + added <= this.#limitBytes) return true;
    let freed = 0;
    for (const entry of replaced) freed += entry === undefined ? 0 : entryBytes(entry.key, entry.value);
    return (
      added <= freed ||
      tables.bytes - this.cacheBytes + added - (map?.isCache ? 0 : freed) <= this.#limitBytes
    );
  }

  /** Takes the least recently written entries from the largest cache. It takes one slice at most. */
  #evict(targetBytes: number): void {
    const { tables } = this;
    for (let count = 0, bytes = 0; count < SLICE_ENTRIES && bytes < SLICE_BYTES; count++) {
      const largest = tables.bytes > targetBytes ? tables.caches.largest : undefined;
      const entry = largest && tables.find("map = ? ORDER BY id", largest.id);
      if (entry === undefined) return;
      bytes += entry.key.length + entry.value.length;
      this.#remove([entry], "evict");
    }
  }

  #evictAll(targetBytes: number): void {
    while (this.tables.bytes > targetBytes && this.cacheBytes > 0) this.#evict(targetBytes);
  }

  #set(name: string, key: Buffer, value: Buffer, ttl: Ttl, was: Entry | undefined): number {
    const { tables } = this;
    const map = tables.maps.get(name) ?? tables.createMap(name, this.#createsCache);
    const revision = ++tables.totals.revision;
    this.#put(map, { key, revision, expiresAtMs: this.#expiryOf(ttl, was), value }, was);
    this.changed({ type: "set", map: name, key, value, revision, was: was?.value });
    return revision;
  }

  /** A new id moves a row in its table and in two indexes. Only caches need that, for their order of eviction. */
  #put(map: MapRow, content: EntryContent, was: Entry | undefined): void {
    if (was !== undefined && !map.isCache) this.tables.update(map, content, was);
    else this.tables.put(map, content, was);
  }

  #delete(name: string, key: string): boolean {
    const entry = this.#getOrExpire(name, encodeKey(key));
    return entry !== undefined && this.#remove([entry], "delete") === 1;
  }

  /** @returns how many of the entries had not expired */
  #remove(entries: readonly Entry[], type: "delete" | "expire" | "evict"): number {
    this.tables.remove(entries);
    let liveCount = 0;
    for (const entry of entries) {
      const isLive = !hasExpired(entry, this.#nowMs);
      const map = this.tables.mapsById.get(entry.mapId)!.name;
      this.changed({ type: isLive ? type : "expire", map, key: entry.key, was: entry.value });
      liveCount += Number(isLive);
    }
    return liveCount;
  }

  #expiryOf(ttl: Ttl, was: Entry | undefined): number | null {
    return ttl === "keep" ? (was?.expiresAtMs ?? null) : ttl === null ? null : this.#nowMs + ttl;
  }
}

function* mapLazily<Item, Result>(items: Iterable<Item>, convert: (item: Item) => Result): Generator<Result> {
  for (const item of items) yield convert(item);
}

/** Whether this release can apply a command, given as its head and its values. */
export function isValidCommand(command: readonly string[]): boolean {
  return Array.isArray(parseHead(command[0], command.length - 1));
}

/**
 * Returns the head if it is valid, and has as many values as it needs. Otherwise returns its verb if it may be a command
 * of a later release, and null if not.
 */
function parseHead(field: Buffer | string | undefined, valueCount: number): CommandHead | string | null {
  try {
    const head = JSON.parse(`${field}`) as CommandHead;
    const [name, operation, context] = head;
    const [verb, args] = operation;
    if (typeof name !== "string" || name === LOCKS_MAP) return null;
    if (typeof verb !== "string" || !Array.isArray(args)) return null;
    if (head.length > 3 || operation.length > 2 || !Object.hasOwn(ARGUMENTS, verb)) return verb;
    if (!v.is(ARGUMENTS[verb], args) || !v.is(CONTEXT, context)) return verb;
    const needed =
      operation[0] === "update"
        ? operation[1][0].filter(([, revision]) => revision === null).length + operation[1][2].length
        : Number(verb === "set");
    return needed === valueCount ? head : verb;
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
