/**
 * Guards an array with a proxy that records each write.
 *
 * A built-in method that runs on the proxy passes a trap for each element, which makes `shift` 500 times slower. So the
 * proxy hands out methods that run on the array itself, and that record a whole change as one step.
 */
import { GuardedIterator, leaves, watch } from "./guarded-leaf.ts";
import { adoptProperty, assign, preserve, type Target, writeTraps } from "./guarded-object.ts";
import { isNew, targetOf } from "./marks.ts";
import { type PendingChange, WriteLog } from "./write-log.ts";

type Method = (this: unknown, ...parameters: unknown[]) => unknown;
/** Runs the built-in method `builtIn` for the guard `proxy` of the array `target`. */
type Bypass = (target: unknown[], parameters: unknown[], builtIn: Method, proxy: unknown) => unknown;

/** The most values that are passed to a method as separate arguments. */
const ARGUMENTS_MAX = 1000;

/** Tracks where an array has new values. */
class ArrayChange implements PendingChange {
  /** The keys to which new values have been assigned since the elements last moved. */
  keys: (number | string | symbol)[] = [];
  /** The other new values are at the indexes from `#start` up to `#end`. */
  #start = Number.POSITIVE_INFINITY;
  #end = 0;

  constructor(
    readonly log: WriteLog,
    readonly target: unknown[],
  ) {}

  /** Called when the elements from `index` on have moved by `distance`. */
  moved(index: number, distance: number): void {
    this.keys = this.keys.filter((key) => {
      const at = indexOf(key);
      if (at === null) return true;
      this.#start = Math.min(this.#start, at);
      this.#end = Math.max(this.#end, at + 1);
      return false;
    });
    if (this.#start > index) this.#start = Math.max(index, this.#start + distance);
    if (this.#end > index) this.#end = Math.max(index, this.#end + distance);
  }

  shuffled(): void {
    this.#start = 0;
    this.#end = this.target.length;
  }

  adopt(copyOf: (value: unknown) => unknown): void {
    const { log, target } = this;
    const adopt = (key: PropertyKey) => adoptProperty(log, target as unknown as Target, key, copyOf);
    for (const key of this.keys) adopt(key);
    for (let at = this.#start; at < Math.min(this.#end, target.length); at++)
      if (isNew(target[at])) adopt(at);
  }

  end(): void {
    // An array defers nothing.
  }
}

function indexOf(key: PropertyKey): number | null {
  if (typeof key === "symbol") return null;
  const index = Number(key) >>> 0;
  return `${index}` === `${key}` ? index : null;
}

function changeOf(log: WriteLog, target: object): ArrayChange | undefined {
  return log.pending.get(target) as ArrayChange | undefined;
}

function noteNew(log: WriteLog, target: object, key: PropertyKey): void {
  if (!log.pending.has(target)) log.pending.set(target, new ArrayChange(log, target as unknown[]));
  changeOf(log, target)?.keys.push(key);
}

/** Replaces `count` elements with `values`, like `splice`, but keeps holes and takes any number of values. */
function replaceRange(array: unknown[], start: number, count: number, values: readonly unknown[]): void {
  if (values.length <= ARGUMENTS_MAX && !values.includes(undefined)) {
    array.splice(start, count, ...values);
    return;
  }
  const rest = array.slice(start + count);
  array.length = start;
  for (const part of [values, rest]) {
    const offset = array.length;
    part.forEach((value, index) => {
      array[offset + index] = value;
    });
    array.length = offset + part.length;
  }
}

/** Records that `removed` has been replaced with `inserted` at the index `start`. */
function spliced(
  log: WriteLog,
  target: unknown[],
  start: number,
  removed: unknown[],
  inserted: unknown[],
): void {
  const count = inserted.length;
  log.record(target, (array) => replaceRange(array, start, count, removed));
  if (start + count < target.length && count !== removed.length)
    changeOf(log, target)?.moved(start, count - removed.length);
  for (let at = 0; at < count; at++) if (isNew(inserted[at])) noteNew(log, target, start + at);
}

function write(log: WriteLog, target: Target, key: string | symbol, value: unknown): void {
  const array = target as unknown as unknown[];
  const { length } = array;
  if (key !== "length") {
    assign(log, target, key, value);
    if (isNew(value)) noteNew(log, target, key);
  } else {
    if (!Object.isExtensible(array) && value !== length) preserve(log, array);
    const removed = array.slice(Number(value));
    array.length = value as number;
    if (removed.length > 0) spliced(log, array, array.length, removed, []);
  }
  if (array.length > length) log.record(target, (object) => Object.assign(object, { length }));
}

function deleteProperty(target: Target, key: string | symbol): boolean {
  const log = WriteLog.forWrite();
  if (!Object.hasOwn(target, key)) return true;
  if (indexOf(key) === null || !Object.isExtensible(target)) preserve(log, target);
  else assign(log, target, key, undefined);
  return Reflect.deleteProperty(target, key);
}

/** Returns the bypass for a method that changes the array. A frozen or sealed array uses the traps instead. */
function changing(change: (log: WriteLog, ...rest: Parameters<Bypass>) => unknown): Bypass {
  return (target, parameters, builtIn, proxy) =>
    Object.isExtensible(target)
      ? change(WriteLog.forWrite(), target, parameters, builtIn, proxy)
      : builtIn.apply(proxy, parameters);
}

const inserting = (startOf: (target: unknown[]) => number) =>
  changing((log, target, values, builtIn) => {
    const start = startOf(target);
    const length = builtIn.apply(target, values);
    spliced(log, target, start, [], values);
    return length;
  });

const removing = (startOf: (target: unknown[]) => number) =>
  changing((log, target, _, builtIn) => {
    if (target.length === 0) return undefined;
    const start = startOf(target);
    const removed = target.slice(start, start + 1);
    builtIn.call(target);
    spliced(log, target, start, removed, []);
    return watch(removed[0]);
  });

const splice = changing((log, target, parameters, builtIn) => {
  const relative = Math.trunc(Number(parameters[0])) || 0;
  const start = relative < 0 ? Math.max(0, target.length + relative) : Math.min(relative, target.length);
  const removed = builtIn.apply(target, parameters) as unknown[];
  spliced(log, target, start, removed.slice(), parameters.slice(2));
  return watchAll(removed);
});

const reorder = changing((log, target, parameters, builtIn, proxy) => {
  const before = watchAll(target.slice());
  log.record(target, (array) => replaceRange(array, 0, array.length, before));
  builtIn.apply(target, parameters);
  changeOf(log, target)?.shuffled();
  return proxy;
});

function watchAll(values: unknown[]): unknown[] {
  if (leaves.exist) values.forEach(watch);
  return values;
}

/** A callback must get the proxy as its last argument, because it could change the array itself unnoticed. */
const visit: Bypass = (target, [callback, self], builtIn, proxy) =>
  builtIn.call(target, (value: unknown, index: number) =>
    (callback as Method).call(self, watch(value), index, proxy),
  );

const reduce: Bypass = (target, [callback, ...initial], builtIn, proxy) => {
  const step = (sum: unknown, value: unknown, index: number) =>
    (callback as Method)(watch(sum), watch(value), index, proxy);
  return watch(builtIn.call(target, step, ...initial));
};

class WatchingIterator extends GuardedIterator {
  constructor(
    readonly iterator: Iterator<unknown>,
    readonly yieldsEntries: boolean,
  ) {
    super();
  }

  next(): IteratorResult<unknown> {
    const step = this.iterator.next();
    watch(this.yieldsEntries ? (step.value as unknown[] | undefined)?.[1] : step.value);
    return step;
  }
}

const iterate: Bypass = (target, _, builtIn) => {
  const iterator = builtIn.call(target) as Iterator<unknown>;
  return leaves.exist ? new WatchingIterator(iterator, builtIn === Array.prototype.entries) : iterator;
};

const search: Bypass = (target, parameters, builtIn) => builtIn.apply(target, parameters);
const slice: Bypass = (target, parameters, builtIn) =>
  watchAll(builtIn.apply(target, parameters) as unknown[]);
const copyAll: Bypass = (target, parameters, builtIn) => builtIn.apply(watchAll(target), parameters);

/** The methods that bypass the traps. All other methods, such as `fill`, work through the traps. */
const BYPASSES: [Bypass, ...(keyof unknown[])[]][] = [
  [inserting((target) => target.length), "push"],
  [inserting(() => 0), "unshift"],
  [removing((target) => target.length - 1), "pop"],
  [removing(() => 0), "shift"],
  [splice, "splice"],
  [reorder, "sort", "reverse"],
  [visit, "forEach", "map", "flatMap", "filter", "some", "every"],
  [visit, "find", "findIndex", "findLast", "findLastIndex"],
  [reduce, "reduce", "reduceRight"],
  [iterate, "values", "entries"],
  [search, "keys", "includes", "indexOf", "lastIndexOf", "join"],
  [slice, "slice"],
  [copyAll, "concat", "flat", "with", "toSorted", "toReversed", "toSpliced"],
];

/** The replacement for each built-in method. */
const METHODS = new Map<unknown, Method>();
for (const [bypass, ...names] of BYPASSES)
  for (const name of names) {
    const builtIn = Array.prototype[name] as Method;
    METHODS.set(builtIn, function (...parameters) {
      const target = targetOf(this as object);
      return Array.isArray(target)
        ? bypass(target, parameters, builtIn, this)
        : builtIn.apply(this, parameters);
    });
  }

const HANDLER: ProxyHandler<Target> = {
  ...writeTraps(write, noteNew),
  deleteProperty,
  get(target, key) {
    const value = target[key];
    return typeof value === "function" ? (METHODS.get(value) ?? value) : watch(value);
  },
};

export function guardArray(target: unknown[]): object {
  return new Proxy(target as unknown as Target, HANDLER);
}
