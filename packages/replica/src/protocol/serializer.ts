import { parse, stringify } from "devalue";

/** Turns values into text and back. `JSON` is one. */
export interface Serializer {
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

const REDUCERS = {
  // devalue would write a subclass of Map, Date or Array as its base class.
  Unsupported: (value: unknown): false => {
    if (typeof value !== "object" || value === null || PROTOTYPES.has(Object.getPrototypeOf(value)))
      return false;
    throw new TypeError(`an instance of ${value.constructor?.name ?? "a class"} would lose its class`);
  },
  Buffer: (value: unknown) => Buffer.isBuffer(value) && [value.toString("base64")],
  // devalue would write the whole buffer behind a view, with whatever else is in it.
  View: (value: unknown) =>
    ArrayBuffer.isView(value) &&
    value.byteLength < value.buffer.byteLength && [(value as Uint8Array).slice()],
};
const REVIVERS = {
  Buffer: ([base64]: [string]) => Buffer.from(base64, "base64"),
  View: ([copy]: [unknown]) => copy,
};

/** Keeps what JSON keeps, and also undefined, all numbers, bigint, bytes, dates, maps, sets, and cycles. */
export const VALUES: Serializer = {
  stringify: (value) => {
    try {
      // A bare string is the most common value, and devalue's own output never begins with a quote.
      return typeof value === "string" ? JSON.stringify(value) : stringify(value, REDUCERS);
    } catch (cause) {
      throw new TypeError(`The value cannot be replicated: ${(cause as Error).message}`, { cause });
    }
  },
  parse: (text) => (text.startsWith('"') ? JSON.parse(text) : parse(text, REVIVERS)),
};
