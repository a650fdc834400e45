// Random states and random changes, for comparing a guarded state with a plain one.
import * as fc from "fast-check";

// biome-ignore lint/suspicious/noExplicitAny: a change works on whatever kind of object its path reaches
type Any = any;

/** The inputs of one change. `value` makes a new value, or picks one from the state. */
interface Inputs {
  readonly i: number;
  readonly j: number;
  readonly key: string;
  value(): unknown;
}
type Change = (target: Any, inputs: Inputs) => unknown;

const KEYS = ["a", "b", "c", "d", "0", "7", "toString"];
const isObject = (value: unknown): value is object => typeof value === "object" && value !== null;
const rank = (value: unknown) => (isObject(value) ? childrenOf(value).length : `${value}`.length);
const byRank = (a: unknown, b: unknown) => rank(a) - rank(b);
const keyAt = (collection: Any, index: number) => [...collection.keys()].at(index % (collection.size || 1));

const OBJECT: Record<string, Change> = {
  set: (o, { key, value }) => (o[key] = value()),
  delete: (o, { key }) => delete o[key],
  deleteFirst: (o) => delete o[Object.keys(o)[0]!],
  assign: (o, { key, value }) => Object.assign(o, { [key]: value(), b: value() }),
  define: (o, { key, value }) =>
    Object.defineProperty(o, key, { value: value(), writable: true, enumerable: true, configurable: true }),
  redefine: (o, { key, value }) => Object.hasOwn(o, key) && Object.defineProperty(o, key, { value: value() }),
  read: (o, { key }) => [key in o, Object.hasOwn(o, key), typeof o[key], Object.entries(o), { ...o }],
};

const ARRAY: Record<string, Change> = {
  set: (a, { i, value }) => (a[Math.abs(i)] = value()),
  delete: (a, { i }) => delete a[Math.abs(i)],
  setNamed: (a, { value }) => (a.name = value()),
  deleteNamed: (a) => delete a.name,
  length: (a, { i }) => (a.length = Math.abs(i)),
  push: (a, { value }) => a.push(value(), value()),
  pop: (a) => a.pop(),
  shift: (a) => a.shift(),
  unshift: (a, { value }) => a.unshift(value(), value()),
  splice: (a, { i, j, value }) => a.splice(i, j, value()),
  spliceRest: (a, { i }) => a.splice(i),
  sort: (a) => a.sort(byRank),
  reverse: (a) => a.reverse(),
  fill: (a, { i, j, value }) => a.fill(value(), i, j),
  copyWithin: (a, { i, j }) => a.copyWithin(i, j),
  borrowed: (a, { i, value }) => Array.prototype.splice.call(a, i, 1, value(), value()),
  inForEach: (a, { i, value }) =>
    a.forEach((_: unknown, at: number, all: Any) => void (at === i && all.push(value()))),
  inLoop(a) {
    for (const element of a) if (rank(element) === 1) a.shift();
  },
  read: (a, { i, j }) => [
    a.slice(i, j),
    a.at(i),
    a.filter(isObject),
    [...a.entries()],
    a.concat(a),
    a.indexOf(1),
    a.reduce((sum: number, element: unknown, at: number) => sum + at * rank(element), j),
    a.findLast(isObject),
    a.toSorted(byRank),
  ],
  inReduce: (a, { i, value }) =>
    a.reduce((_: unknown, __: unknown, at: number, all: Any) => at === i && all.push(value()), false),
};

const COLLECTION: Record<string, Change> = {
  delete: (c, { key }) => c.delete(key),
  deleteExisting: (c, { i }) => c.delete(keyAt(c, i)),
  clear: (c) => c.clear(),
  deleteInLoop(c, { i }) {
    const seen = [];
    for (const key of c.keys()) seen.push(key, c.delete(keyAt(c, i)));
    return seen;
  },
  deleteInForEach(c, { i, key }) {
    const seen: unknown[] = [];
    c.forEach((_: unknown, name: unknown) => void seen.push(name, c.delete(i > 0 ? key : keyAt(c, i))));
    return seen;
  },
  read(c, { key }) {
    const visited: unknown[] = [];
    c.forEach((value: unknown, name: unknown) => void visited.push(name, value));
    return [c.size, c.has(key), [...c], [...c.values()], visited];
  },
};

const MAP: Record<string, Change> = {
  ...COLLECTION,
  set: (m, { key, value }) => m.set(key, value()).get(key),
  getOrInsert: (m, { key, value }) => m.getOrInsert(key, value()),
  getOrInsertComputed: (m, { key, value }) => m.getOrInsertComputed(key, value),
  setAnyKey: (m, { value }) => m.set(value(), value()),
  replace: (m, { i, value }) => m.set(keyAt(m, i), value()),
  moveToEnd(m, { i }) {
    const key = keyAt(m, i);
    const value = m.get(key);
    return m.delete(key) && m.set(key, value);
  },
  setInLoop: (m, { i, key, value }) =>
    Array.from(m.values(), (old, at) => [old, at === i && m.set(key, value())]),
};

const SET: Record<string, Change> = {
  ...COLLECTION,
  add: (s, { key }) => s.add(key),
  combine(s, { key }) {
    const other = new Set(["a", key]);
    return [s.union(other), s.intersection(other), s.difference(other), s.isSubsetOf(other), other.union(s)];
  },
  addAny: (s, { value }) => s.add(value()),
  addInLoop: (s, { key }) => Array.from(s, (member) => [member, s.add(key).size]),
};

const DATE: Record<string, Change> = {
  setTime: (d, { i }) => d.setTime(i),
  setYear: (d, { i }) => d.setUTCFullYear(2000 + i),
};

const BYTES: Record<string, Change> = {
  set: (b, { i }) => (b[0] = i),
  fill: (b, { i }) => b.fill(i, 1),
  reverse: (b) => b.reverse(),
  throughView: (b, { i }) => new DataView(b.buffer, b.byteOffset).setInt8(1, i),
};

const RESTRICTIONS: Record<string, Change> = {
  // V8 does not freeze the length of a plain array that has no elements and is not extensible.
  freeze: (o) => Object.keys(o).length > 0 && Object.freeze(o),
  seal: (o) => Object.seal(o),
  preventExtensions: (o) => Object.preventExtensions(o),
};

function changesFor(target: object, isExotic: boolean): Record<string, Change> {
  if (target instanceof Date) return DATE;
  if (target instanceof Temporal.Duration) return { read: (duration) => duration.milliseconds };
  if (target instanceof URL) return { setHash: (url, { key }) => (url.hash = key) };
  if (ArrayBuffer.isView(target)) return BYTES;
  if (target instanceof Map) return MAP;
  if (target instanceof Set) return SET;
  return { ...(Array.isArray(target) ? ARRAY : OBJECT), ...(isExotic && RESTRICTIONS) };
}

function childrenOf(value: object): object[] {
  if (value instanceof Map) return [...value].flat().filter(isObject);
  return (value instanceof Set ? [...value] : Object.values(value)).filter(isObject);
}

const NEW_VALUES: ((inner: () => unknown) => unknown)[] = [
  () => 1,
  () => "text",
  () => undefined,
  (inner) => ({ a: inner(), b: 2, c: inner() }),
  (inner) => [inner(), 1, inner(), "last"],
  (inner) => new Map(KEYS.slice(0, 3).map((key) => [key, inner()])),
  (inner) => new Set(["a", inner(), "b"]),
  () => new Date(5),
  () => Uint8Array.of(1, 2, 3),
];
/** The values that `structuredClone` does not keep as they are. */
const EXOTIC_VALUES: typeof NEW_VALUES = [
  () => Buffer.from("abc"),
  () => new URL("https://example.org/"),
  (inner) => Temporal.Duration.from({ milliseconds: 1000 + rank(inner()) }),
  (inner) => Object.assign(Object.create(null), { a: inner() }),
  (inner) => Object.freeze({ a: inner() }),
];

/** One change, as the numbers from which `applySteps` makes all its choices. */
export const steps = fc.array(fc.array(fc.noBias(fc.nat(9999)), { minLength: 24, maxLength: 24 }), {
  maxLength: 25,
  size: "max",
});

/**
 * Changes a state. Equal states get equal changes. An object that an earlier step has reached can be changed or stored
 * again later, even if it has been removed from the state.
 *
 * @param isExotic if true, the changes include freezing and the values that `structuredClone` does not keep
 * @param observe gets the name and the result of each change
 * @param reached the objects that have been reached so far. The steps add to this list.
 */
export function applySteps(
  state: object,
  list: readonly number[][],
  isExotic: boolean,
  observe: (name: string, result: unknown) => void = () => undefined,
  reached: object[] = [],
): void {
  reached.push(state);
  const makers = isExotic ? [...NEW_VALUES, ...EXOTIC_VALUES] : NEW_VALUES;
  for (const numbers of list) {
    let at = 0;
    const choose = (count: number) => numbers[at++ % numbers.length]! % count;
    const pick = <T>(options: readonly T[]) => options[choose(options.length)]!;
    const reach = () => {
      let object = choose(2) === 0 ? state : pick(reached);
      for (let depth = choose(4); depth > 0; depth--)
        object = pick([object, ...childrenOf(object), ...childrenOf(object)]);
      reached.push(object);
      return object;
    };
    const value = (depth = 0): unknown =>
      depth > 1 ? choose(10) : choose(5) === 0 ? reach() : pick(makers)(() => value(depth + 1));
    const target = reach();
    const [name, change] = pick(Object.entries(changesFor(target, isExotic)));
    let result: unknown;
    try {
      result = change(target, { i: choose(9) - 3, j: choose(7) - 1, key: pick(KEYS), value: () => value() });
    } catch (error) {
      if (!(error instanceof TypeError) || !isExotic) throw error;
      result = "refused";
    }
    observe(name, result);
  }
}

/** Returns a state with one value of each kind, a shared reference and a cycle. */
export function sampleState(): object {
  const shared = { a: 1 };
  const state: Any = { kinds: NEW_VALUES.slice(3).map((make) => make(() => shared)) };
  state.map = new Map<unknown, unknown>([...KEYS.map((key) => [key, [key]] as const), [shared, state]]);
  return state;
}
