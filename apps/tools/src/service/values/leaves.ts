/** The values that hold no other values, and that JSON lacks. Each has a name, a JSON form and a readable form. */

/** The key that marks an object of the JSON form as a value that JSON lacks. */
export const TAG = "$type";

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
const TEMPORAL_CLASSES = [
  "Instant",
  "ZonedDateTime",
  "PlainDate",
  "PlainTime",
  "PlainDateTime",
  "PlainYearMonth",
  "PlainMonthDay",
  "Duration",
] as const;
const SPECIAL_NUMBERS = ["NaN", "Infinity", "-Infinity", "-0"];
const BASE64 = { lastChunkHandling: "loose" } as const;

interface Leaf<Value> {
  /** The field `value` of the JSON form. */
  write(value: Value): string;
  /** @throws Error if the text is not of the form that `write` returns */
  read(text: string): Value;
  show(value: Value): string;
}

const bufferOf = (view: ArrayBufferView) => Buffer.from(view.buffer, view.byteOffset, view.byteLength);
/** Unlike `Buffer.from`, this refuses characters that are not base64. */
const bytesOf = (text: string) => Uint8Array.fromBase64(text, BASE64);
const numberText = (value: number | bigint) => (Object.is(value, -0) ? "-0" : String(value));
const dateText = (date: Date) => date.toJSON() ?? "Invalid Date";

function expect(isValid: boolean, form: string): void {
  if (!isValid) throw new TypeError(`it must be ${form}`);
}

function typedArray(type: (typeof TYPED_ARRAYS)[number]): Leaf<InstanceType<typeof type>> {
  return {
    write: (view) => bufferOf(view).toString("base64"),
    read: (text) => Reflect.construct(type, [bytesOf(text).buffer]),
    show: (view) => `${type.name} [${Array.from(view as Iterable<number>, numberText).join(", ")}]`,
  };
}

function temporal(name: (typeof TEMPORAL_CLASSES)[number]): Leaf<unknown> {
  return {
    write: String,
    read: (text) => Temporal[name].from(text),
    show: (value) => `Temporal.${name} "${value}"`,
  };
}

const LEAVES: Readonly<Record<string, Leaf<unknown>>> = {
  BigInt: {
    write: String,
    read: (text) => {
      expect(/^-?\d+$/.test(text), "a decimal integer");
      return BigInt(text);
    },
    show: (value) => `${value}n`,
  },
  Number: {
    write: numberText,
    read: (text) => {
      expect(SPECIAL_NUMBERS.includes(text), `one of ${SPECIAL_NUMBERS.join(", ")}`);
      return Number(text);
    },
    show: numberText,
  },
  Date: {
    write: dateText,
    read: (text) => {
      // `new Date` would guess a time zone, and would turn 30 February into 2 March.
      if (text === "Invalid Date") return new Date(Number.NaN);
      return new Date(Temporal.Instant.from(text).epochMilliseconds);
    },
    show: dateText,
  },
  RegExp: {
    write: String,
    read: (text) => {
      const end = text.lastIndexOf("/");
      expect(text.startsWith("/") && end > 0, "of the form /pattern/flags");
      return new RegExp(text.slice(1, end), text.slice(end + 1));
    },
    show: String,
  },
  URL: { write: String, read: (text) => new URL(text), show: (url) => `URL ${JSON.stringify(url)}` },
  Buffer: {
    write: (bytes: Buffer) => bytes.toString("base64"),
    read: (text) => bufferOf(bytesOf(text)),
    show: (bytes: Buffer) => `Buffer <${bytes.toString("hex")}>`,
  },
  ArrayBuffer: {
    write: (bytes: ArrayBuffer) => Buffer.from(bytes).toString("base64"),
    read: (text) => bytesOf(text).buffer,
    show: (bytes: ArrayBuffer) => `ArrayBuffer <${Buffer.from(bytes).toString("hex")}>`,
  },
  ...Object.fromEntries(TYPED_ARRAYS.map((type) => [type.name, typedArray(type)])),
  ...Object.fromEntries(TEMPORAL_CLASSES.map((name) => [`Temporal.${name}`, temporal(name)])),
};

/** The leaves by the name of their class. */
export const LEAF_TYPES: ReadonlyMap<string, Leaf<unknown>> = new Map(Object.entries(LEAVES));

/** Returns a value that holds no others as JSON, or in its readable form. Control characters may remain. */
export function leafText(value: unknown, isJson: boolean): string {
  if (typeof value === "string") return JSON.stringify(value);
  if (value === null || typeof value === "boolean" || (Number.isFinite(value) && !Object.is(value, -0)))
    return String(value);
  if (value === undefined) return isJson ? `{"${TAG}":"undefined"}` : "undefined";
  const tag: string | undefined = Object(value)[Symbol.toStringTag];
  const type = tag?.startsWith("Temporal.") ? tag : value.constructor.name;
  const leaf = LEAF_TYPES.get(type);
  if (leaf === undefined) throw new TypeError(`a service's value cannot be a ${type}`);
  return isJson ? JSON.stringify({ [TAG]: type, value: leaf.write(value) }) : leaf.show(value);
}
