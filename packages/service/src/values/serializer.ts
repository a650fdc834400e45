import { isDeepStrictEqual } from "node:util";
import { parse, stringify, unflatten } from "devalue";

/** Turns values into text and back. */
interface Serializer {
  /** Returns one line of well-formed Unicode. @throws for a value that `parse` would not give back as it is */
  stringify(value: unknown): string;
  /** Returns a new copy of the value. */
  parse(text: string): unknown;
}

const TYPED_ARRAYS = [
  Int8Array,
  Uint8Array,
  Uint8ClampedArray,
  Int16Array,
  Uint16Array,
  Int32Array,
  Uint32Array,
  Float32Array,
  Float64Array,
  BigInt64Array,
  BigUint64Array,
];
const CLASSES = [Object, Array, Date, Map, Set, RegExp, URL, ArrayBuffer, Buffer, ...TYPED_ARRAYS];
const PROTOTYPES = new Set<unknown>([null, ...CLASSES.map(({ prototype }) => prototype)]);
const ARRAY_INDEX = /^(0|[1-9]\d*)$/;

const VIEWS = new Map([Buffer, ...TYPED_ARRAYS].map((type) => [type.name, type]));

/** Refuses what devalue would change: it writes a subclass as its base class, and drops extra properties. */
function assertSupported(value: unknown): false {
  if (typeof value !== "object" || value === null) return false;
  const prototype = Object.getPrototypeOf(value);
  if (!PROTOTYPES.has(prototype))
    throw new TypeError(`an instance of ${value.constructor?.name ?? "a class"} would lose its class`);
  if (prototype === null || prototype === Object.prototype || ArrayBuffer.isView(value)) return false;
  // Indexes are listed first, so an array has other properties only if its last key is not an index.
  const lastKey = Object.keys(value).at(-1);
  if (lastKey === undefined) return false;
  if (Array.isArray(value) && ARRAY_INDEX.test(lastKey)) return false;
  throw new TypeError(`the property "${lastKey}" of an instance of ${value.constructor.name} would be lost`);
}

/** Up to this length, listing the keys of an array is the faster way to find named properties. */
const SHORT_LENGTH = 8;

/** Whether a list without holes has no named properties. Listing its keys makes a string of every index. */
export function hasOnlyElements(list: unknown[] | Uint8Array): boolean {
  if (list.length <= SHORT_LENGTH)
    return Object.keys(list).length === list.length && Object.getOwnPropertySymbols(list).length === 0;
  return isDeepStrictEqual(list, Array.isArray(list) ? list.slice() : list.subarray());
}

/** These tuples are the stored and replicated format. */
type ReducedView = [className: string, base64: string];
type ReducedObject = [hasNullPrototype: boolean, ...entries: [key: string, value: unknown][]];

/** devalue offers every value to each reducer, which returns false to leave it alone. */
const REDUCERS = {
  Unsupported: assertSupported,
  // Writes only the view's bytes, where devalue writes its whole buffer: compareAndSet needs equal text for equal values.
  View(value: unknown): ReducedView | false {
    if (!ArrayBuffer.isView(value)) return false;
    const bytes = Buffer.from(value.buffer, value.byteOffset, value.byteLength);
    return [value.constructor.name, bytes.toString("base64")];
  },
  // devalue refuses the key `__proto__`, but JSON.parse makes such objects out of a user's input.
  Entries(value: unknown): ReducedObject | false {
    if (typeof value !== "object" || value === null || !Object.hasOwn(value, "__proto__")) return false;
    const hasNullPrototype = Object.getPrototypeOf(value) === null;
    return [hasNullPrototype, ...Object.entries(value)];
  },
};

const REVIVERS = {
  View: ([className, base64]: ReducedView) => {
    const bytes = Buffer.from(base64, "base64");
    if (className === "Buffer") return bytes;
    const type = VIEWS.get(className);
    if (type === undefined) throw new TypeError(`"${className}" is not a typed array`);
    return Reflect.construct(type, [new Uint8Array(bytes).buffer]);
  },
  // Object.fromEntries defines own properties, so no key can change a prototype.
  Entries: ([hasNullPrototype, ...entries]: ReducedObject) =>
    Object.setPrototypeOf(Object.fromEntries(entries), hasNullPrototype ? null : Object.prototype),
};

/**
 * Parses a value that is nested too deeply for the stack. devalue's text is a list of items, with the root first and
 * each parent before its children, and devalue revives each item only once. So it need not recurse if it first gets a
 * list of all items in reverse order. That list has two wrappers, which make devalue refuse a reference to the root.
 */
function parseFromLeaves(text: string): unknown {
  const items: unknown[] = JSON.parse(text);
  const append = (item: unknown) => items.push(item) - 1;
  const order = [...[...items.keys()].slice(1).reverse(), append(items[0])];
  items[0] = ["Root", append(["Last", append(order)])];
  return unflatten(items, { ...REVIVERS, Root: (root) => root, Last: (list: unknown[]) => list.at(-1) });
}

/**
 * The stored format of a replicated map's values. It keeps what JSON keeps, and also undefined, all numbers, bigint,
 * bytes, dates, maps, sets, and cycles. Services use it only for values that contain no others.
 */
export const VALUES: Serializer = {
  stringify: (value) => {
    try {
      // Strings are the most common values, so they bypass devalue. A leading quote marks them;
      // its output never begins with one.
      if (typeof value === "string")
        return value.isWellFormed() && !value.includes("\n") ? `'${value}` : JSON.stringify(value);
      const text = stringify(value, REDUCERS);
      // This throws if an object that `Entries` has reduced is part of a cycle, which could not be read back.
      if (text.includes('["Entries",')) parse(text, REVIVERS);
      return text;
    } catch (cause) {
      throw new TypeError(`The value cannot be replicated: ${(cause as Error).message}`, { cause });
    }
  },
  parse: (text) => {
    if (text[0] === "'") return text.slice(1);
    if (text[0] === '"') return JSON.parse(text);
    try {
      return parse(text, REVIVERS);
    } catch (error) {
      if (!(error instanceof RangeError)) throw error;
      return parseFromLeaves(text);
    }
  },
};
