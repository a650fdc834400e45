/**
 * Guards an array with a proxy that records each write.
 *
 * A built-in method that runs on the proxy passes a trap for each element, which makes `shift` 500 times slower. So the
 * proxy hands out methods that run on the array itself, and that record a whole change as one step.
 */
import { ArrayChange, indexOf } from "./array-change.ts";
import { GuardedIterator, leaves, watch } from "./guarded-leaf.ts";
import { assign, preserve, type Target, writeTraps } from "./guarded-object.ts";
import { Identity, type Stamp } from "./identity.ts";
import { targetOf } from "./marks.ts";
import { WriteLog } from "./write-log.ts";

type Method = (this: unknown, ...parameters: unknown[]) => unknown;
/** Runs the built-in method `builtIn` for the guard `proxy` of the array `target`. */
type Bypass = (target: unknown[], parameters: unknown[], builtIn: Method, proxy: unknown) => unknown;

/** The most values that are passed to a method as separate arguments. */
const ARGUMENTS_MAX = 1000;

/** Returns the array's pending change. Call it before the array changes. */
function changeOf(log: WriteLog, target: object): ArrayChange {
  let change = log.pending.get(target) as ArrayChange | undefined;
  if (change === undefined) {
    change = new ArrayChange(log, target as unknown[]);
    log.pending.set(target, change);
  }
  return change;
}

/**
 * Replaces `count` elements with `values`, like `splice`, but keeps holes and takes any number of values.
 *
 * @param holes the number of holes that follow the values
 */
export function replaceRange(
  array: unknown[],
  start: number,
  count: number,
  values: readonly unknown[],
  holes = 0,
): void {
  if (holes === 0 && values.length <= ARGUMENTS_MAX && !values.includes(undefined)) {
    array.splice(start, count, ...values);
    return;
  }
  const rest = array.slice(start + count);
  const append = (part: readonly unknown[], length: number) => {
    const offset = array.length;
    part.forEach((value, index) => {
      array[offset + index] = value;
    });
    array.length = offset + length;
  };
  array.length = start;
  append(values, values.length + holes);
  append(rest, rest.length);
}

/** Records that `removed` has been replaced with `count` other elements at the index `start`. */
function spliced(change: ArrayChange, start: number, removed: unknown[], count: number): void {
  change.log.record(change.target, (array) => replaceRange(array, start, count, removed));
  change.spliced(start, removed.length, count);
}

function write(log: WriteLog, target: Target, key: string | symbol, value: unknown): void {
  const array = target as unknown as unknown[];
  const { length } = array;
  const change = changeOf(log, array);
  if (key !== "length") {
    const index = indexOf(key);
    if (index === null) change.hasNamedProperty = true;
    else change.assigning(index);
    assign(log, target, key, value);
  } else {
    if (!Object.isExtensible(array) && value !== length) preserve(log, array);
    const removed = array.slice(Number(value));
    array.length = value as number;
    if (removed.length > 0) spliced(change, array.length, removed, 0);
  }
  if (array.length > length) log.record(target, (object) => Object.assign(object, { length }));
}

function deleteProperty(target: Target, key: string | symbol): boolean {
  const log = WriteLog.forWrite(target);
  if (!Object.hasOwn(target, key)) return true;
  const change = changeOf(log, target);
  const index = indexOf(key);
  if (index === null || !Object.isExtensible(target)) preserve(log, target);
  else {
    change.assigning(index);
    assign(log, target, key, undefined);
  }
  return Reflect.deleteProperty(target, key);
}

/** Returns the bypass for a method that changes the array. A frozen or sealed array uses the traps instead. */
function changing(run: (change: ArrayChange, ...rest: Parameters<Bypass>) => unknown): Bypass {
  return (target, parameters, builtIn, proxy) =>
    Object.isExtensible(target)
      ? run(changeOf(WriteLog.forWrite(target), target), target, parameters, builtIn, proxy)
      : builtIn.apply(proxy, parameters);
}

const inserting = (startOf: (target: unknown[]) => number) =>
  changing((change, target, values, builtIn) => {
    const start = startOf(target);
    const length = builtIn.apply(target, values);
    spliced(change, start, [], values.length);
    return length;
  });

const removing = (startOf: (target: unknown[]) => number) =>
  changing((change, target, _, builtIn) => {
    if (target.length === 0) return undefined;
    const start = startOf(target);
    const removed = target.slice(start, start + 1);
    builtIn.call(target);
    spliced(change, start, removed, 0);
    return watch(removed[0]);
  });

const splice = changing((change, target, parameters, builtIn) => {
  const relative = Math.trunc(Number(parameters[0])) || 0;
  const start = relative < 0 ? Math.max(0, target.length + relative) : Math.min(relative, target.length);
  const removed = builtIn.apply(target, parameters) as unknown[];
  spliced(change, start, removed.slice(), Math.max(0, parameters.length - 2));
  return watchAll(removed);
});

const reorder = changing((change, target, parameters, builtIn, proxy) => {
  const before = watchAll(target.slice());
  change.log.record(target, (array) => replaceRange(array, 0, array.length, before));
  builtIn.apply(target, parameters);
  change.reordered(before);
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
  ...writeTraps(write, changeOf),
  deleteProperty,
  get(target, key) {
    const value = target[key];
    return typeof value === "function" ? (METHODS.get(value) ?? value) : watch(value);
  },
};

export function guardArray(target: unknown[], stamp: Stamp): object {
  return new Proxy(new Identity(target, stamp) as unknown as Target, HANDLER);
}
