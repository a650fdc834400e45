/** The rows of the table that compares maps, locks and services with etcd. */
import { setTimeout as pause } from "node:timers/promises";
import { textOf, times } from "./write-load.ts";

/** What a program can do, with our packages or with etcd. All reads except `get` are linearizable. */
export interface Operations {
  set(key: string, value: string): Promise<unknown>;
  setWithTtl(key: string, value: string): Promise<unknown>;
  /** Renews the time to live of the last key that was set with one. */
  touch(key: string): Promise<unknown>;
  read(key: string): Promise<unknown>;
  /** Reads the local copy. */
  get(key: string): unknown;
  delete(key: string): Promise<unknown>;
  compareAndSet(key: string, expected: string, value: string): Promise<unknown>;
  /** Sets all keys atomically. */
  update(keys: readonly string[], value: string): Promise<unknown>;
  list(prefix: string): Promise<unknown>;
  clear(options: { readonly prefix: string }): Promise<unknown>;
  /** Resolves when the watch has begun. */
  watch(key: string): Promise<AsyncGenerator<unknown>>;
  /** @param prefix the prefix of all keys that exist */
  dump(prefix: string): Promise<string[]>;
  restore(lines: readonly string[]): Promise<unknown>;
  /** Acquires a lock and releases it. */
  lock(name: string, caller: number): Promise<unknown>;
  command(key: string, value: string): Promise<unknown>;
  query(key: string): Promise<unknown>;
  /** Runs the command-line tool. */
  tool(verb: "get" | "set" | "list", ...args: string[]): Promise<unknown>;
}

/** The state of one measurement. Each row has its own prefix, because etcd keeps deleted keys in its index. */
class Run {
  readonly value: string;
  readonly keys: string[];
  changes: AsyncGenerator<unknown> | undefined;
  lines: string[] = [];
  #calls = 0;

  constructor(
    readonly store: Operations,
    name: string,
    readonly row = ROWS[name]!,
    readonly prefix = `${Object.keys(ROWS).indexOf(name)}:`,
  ) {
    this.value = textOf(row.bytes ?? 64);
    this.keys = Array.from({ length: row.keys ?? 100 }, (_, i) => `${prefix}${i}`);
  }

  /** Returns another key each time. */
  get key(): string {
    return this.keys[this.#calls++ % this.keys.length]!;
  }

  async fill(): Promise<void> {
    const step = Math.min(100, Math.ceil(500_000 / this.value.length));
    for (let at = 0; at < this.keys.length; at += step)
      await this.store.update(this.keys.slice(at, at + step), this.value);
  }
}

interface Row {
  /** The size of a value, 64 by default, and the number of keys that exist, 100 by default. */
  readonly bytes?: number;
  readonly keys?: number;
  /** How many callers await their calls concurrently; 1 by default. */
  readonly callers?: number;
  /** These two are not timed. */
  readonly beforeAll?: (run: Run) => Promise<unknown>;
  readonly beforeEach?: (run: Run) => Promise<unknown>;
  readonly call: (run: Run, caller: number) => unknown;
}

const idle = { beforeEach: () => pause(20) };
const set: Row = { call: ({ store, key, value }) => store.set(key, value) };
const read: Row = { call: ({ store, key }) => store.read(key) };
const compareAndSet: Row = { call: ({ store, key, value }) => store.compareAndSet(key, value, value) };
const list: Row = { call: ({ store, prefix }) => store.list(prefix) };
const watch: Row = {
  keys: 1,
  beforeAll: async (run) => (run.changes = await run.store.watch(run.key)),
  call: ({ store, changes, key, value }) => Promise.all([changes!.next(), store.set(key, value)]),
};
const lock: Row = { call: ({ store, prefix }, caller) => store.lock(prefix, caller) };
const command: Row = { keys: 10, call: ({ store, key, value }) => store.command(key, value) };
const query: Row = {
  keys: 1,
  beforeAll: ({ store, key, value }) => store.command(key, value),
  call: ({ store, key }) => store.query(key),
};
const toolGet: Row = { call: ({ store, key }) => store.tool("get", key) };
const LARGE = { bytes: 100_000, keys: 50 };
const MANY = { keys: 10_000 };

/** The rows that begin with this name need a daemon. */
export const TOOL = "corosync-map";

export const ROWS: Readonly<Record<string, Row>> = {
  "set, 64 callers": { ...set, callers: 64 },
  "read, 64 callers": { ...read, callers: 64 },
  set,
  read,
  "set after a pause": { ...set, ...idle },
  "read after a pause": { ...read, ...idle },
  "get from the local copy": { call: ({ store, key }) => store.get(key) },
  delete: {
    keys: 1,
    beforeEach: (run) => run.fill(),
    call: ({ store, key }) => store.delete(key),
  },
  compareAndSet,
  "update of 100 keys": { call: ({ store, keys, value }) => store.update(keys, value) },
  "set with a time to live": { call: ({ store, key, value }) => store.setWithTtl(key, value) },
  touch: {
    keys: 1,
    beforeAll: ({ store, key, value }) => store.setWithTtl(key, value),
    call: ({ store, key }) => store.touch(key),
  },
  "set and watch": watch,
  "list 10 keys": { ...list, keys: 10 },
  "list 10,000 keys": { ...list, ...MANY },
  "dump 10,000 keys": { ...MANY, call: ({ store, prefix }) => store.dump(prefix) },
  "restore 2,000 keys": {
    keys: 2000,
    beforeAll: async (run) => (run.lines = await run.store.dump(run.prefix)),
    call: ({ store, lines }) => store.restore(lines),
  },
  "clear 2,000 keys": {
    keys: 2000,
    beforeEach: (run) => run.fill(),
    call: ({ store, prefix }) => store.clear({ prefix }),
  },
  [`${TOOL} get`]: toolGet,
  [`${TOOL} set`]: { call: ({ store, key, value }) => store.tool("set", key, value) },
  [`${TOOL} get among 10,000 keys`]: { ...toolGet, ...MANY },
  [`${TOOL} list 10,000 keys`]: { ...MANY, call: ({ store, prefix }) => store.tool("list", prefix) },
  "set 100 kB, 64 callers": { ...set, ...LARGE, callers: 64 },
  "set 100 kB": { ...set, ...LARGE },
  "set 1 MB": { ...set, bytes: 1_000_000, keys: 5 },
  "read 100 kB": { ...read, ...LARGE },
  "compareAndSet 100 kB": { ...compareAndSet, ...LARGE },
  "set and watch 100 kB": { ...watch, bytes: LARGE.bytes },
  lock,
  "lock, 8 contenders": { ...lock, callers: 8 },
  "service command": command,
  "service query": query,
  "service command 100 kB": { ...command, bytes: LARGE.bytes },
  "service query 100 kB": { ...query, bytes: LARGE.bytes },
};

/** Creates the keys of a row. */
export const setUp = (store: Operations, name: string) => new Run(store, name).fill();
export const tearDown = (store: Operations, name: string) =>
  store.clear({ prefix: new Run(store, name).prefix });

/** Makes calls for this long, and at least one. @returns the calls a second */
export async function rateOf(store: Operations, name: string, seconds: number): Promise<number> {
  const run = new Run(store, name);
  const { callers = 1, beforeAll, beforeEach, call } = run.row;
  await beforeAll?.(run);
  const startMs = performance.now();
  let [count, untimedMs, lastCaller] = [0, 0, 0];
  await times(callers, async () => {
    const caller = lastCaller++;
    do {
      const beforeMs = performance.now();
      if (beforeEach !== undefined)
        untimedMs += await beforeEach(run).then(() => performance.now() - beforeMs);
      await call(run, caller);
      count++;
    } while (performance.now() < startMs + seconds * 1000);
  });
  const rate = (count * 1000) / (performance.now() - startMs - untimedMs);
  await run.changes?.return(undefined);
  return rate;
}
