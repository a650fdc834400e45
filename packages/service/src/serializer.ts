/// <reference lib="es2024.string" />
import { parse, stringify } from "devalue";

/** Turns values into text and back. */
interface Serializer {
  /** Returns one line of well-formed Unicode. @throws for a value that `parse` would not give back as it is */
  stringify(value: unknown): string;
  /** Returns a new copy of the value. */
  parse(text: string): unknown;
}

const TYPED_ARRAYS = [
  ...[Int8Array, Uint8Array, Uint8ClampedArray, Int16Array, Uint16Array, Int32Array, Uint32Array],
  ...[Float32Array, Float64Array, BigInt64Array, BigUint64Array],
];
const PROTOTYPES = new Set<unknown>([
  null,
  ...[Object, Array, Date, Map, Set, RegExp, URL, ArrayBuffer, Buffer, ...TYPED_ARRAYS].map(
    ({ prototype }) => prototype,
  ),
]);

const VIEWS = new Map([Buffer, ...TYPED_ARRAYS].map((type) => [type.name, type]));

/** Refuses what devalue would change: it writes a subclass as its base class, and drops extra properties. */
function assertSupported(value: unknown): false {
  if (typeof value !== "object" || value === null) return false;
  const prototype = Object.getPrototypeOf(value);
  if (!PROTOTYPES.has(prototype))
    throw new TypeError(`an instance of ${value.constructor?.name ?? "a class"} would lose its class`);
  if (prototype === null || prototype === Object.prototype || ArrayBuffer.isView(value)) return false;
  const lastKey = Object.keys(value).at(-1);
  if (lastKey === undefined || (Array.isArray(value) && /^(0|[1-9]\d*)$/.test(lastKey))) return false;
  throw new TypeError(`the property "${lastKey}" of an instance of ${value.constructor.name} would be lost`);
}

const REDUCERS = {
  Unsupported: assertSupported,
  // devalue would write the whole buffer behind a view. Equal contents must give equal text, for compareAndSet.
  View: (value: unknown) =>
    ArrayBuffer.isView(value) && [
      value.constructor.name,
      Buffer.from(value.buffer, value.byteOffset, value.byteLength).toString("base64"),
    ],
  // devalue refuses this key, but JSON.parse makes such objects out of a user's input.
  Entries: (value: unknown) =>
    typeof value === "object" &&
    value !== null &&
    Object.hasOwn(value, "__proto__") && [Object.getPrototypeOf(value) === null, ...Object.entries(value)],
};

const REVIVERS = {
  View: ([name, base64]: [string, string]) => {
    const bytes = Buffer.from(base64, "base64");
    return name === "Buffer" ? bytes : Reflect.construct(VIEWS.get(name)!, [new Uint8Array(bytes).buffer]);
  },
  // Object.fromEntries defines own properties, so no key can change a prototype.
  Entries: ([isBare, ...entries]: [boolean, ...[string, unknown][]]) =>
    Object.setPrototypeOf(Object.fromEntries(entries), isBare ? null : Object.prototype),
};

/** Keeps what JSON keeps, and also undefined, all numbers, bigint, bytes, dates, maps, sets, and cycles. */
export const VALUES: Serializer = {
  stringify: (value) => {
    try {
      // A bare string is the most common value, and devalue's own output begins with neither kind of quote.
      if (typeof value === "string")
        return value.isWellFormed() && !value.includes("\n") ? `'${value}` : JSON.stringify(value);
      const text = stringify(value, REDUCERS);
      // An object that is rebuilt from its entries cannot be part of a cycle, which only parsing shows.
      if (text.includes('["Entries",')) parse(text, REVIVERS);
      return text;
    } catch (cause) {
      throw new TypeError(`The value cannot be replicated: ${(cause as Error).message}`, { cause });
    }
  },
  parse: (text) =>
    text[0] === "'" ? text.slice(1) : text[0] === '"' ? JSON.parse(text) : parse(text, REVIVERS),
};
