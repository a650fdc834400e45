/** Thrown when the map refuses a change. `code` is Corosync's name for the error. */
export class IcmapError extends Error {
  override readonly name = "IcmapError";

  constructor(
    readonly code: "CS_ERR_INVALID_PARAM" | "CS_ERR_NOT_EXIST" | "CS_ERR_NAME_TOO_LONG",
    reason: string,
  ) {
    super(`${code}: ${reason}`);
  }
}

/** Types whose values fit a JavaScript number, as `corosync-cmapctl` names them. */
export type IcmapNumberType = "i8" | "u8" | "i16" | "u16" | "i32" | "u32" | "flt" | "dbl";
/** Types of 64 bits, whose values are bigints. */
export type IcmapBigType = "i64" | "u64";
/** The types of cmap values, as `corosync-cmapctl` names them. */
export type IcmapType = IcmapNumberType | IcmapBigType | "str" | "bin";

/**
 * A value in the configuration map, with its type. `bytes` holds the value as it is sent to clients, and is never
 * modified once the map has stored it:
 *
 * - A number is little-endian, and has exactly the size of its type.
 * - A string ends with one NUL byte.
 * - A binary value has any length up to 16384 bytes.
 */
export interface IcmapValue {
  readonly type: IcmapType;
  readonly bytes: Uint8Array;
}

/** The maximum length of a value in bytes, not counting a string's NUL (spec services-quorum-cmap-cfg 4.1). */
export const MAX_VALUE_BYTES = 16384;

const encoder = new TextEncoder();
const decoder = new TextDecoder("utf-8", { ignoreBOM: true });
const VALID_KEY = /^[a-zA-Z0-9._/:-]{3,255}$/;

/** Whether a key has 3 to 255 characters from `a-z A-Z 0-9 . _ / : -`. */
export function isValidKey(key: string): boolean {
  return VALID_KEY.test(key);
}

const SIZES: Readonly<Record<IcmapNumberType | IcmapBigType, number>> = {
  i8: 1,
  u8: 1,
  i16: 2,
  u16: 2,
  i32: 4,
  u32: 4,
  i64: 8,
  u64: 8,
  flt: 4,
  dbl: 8,
};

/** Length of a numeric type's values in bytes; undefined for strings and binaries. */
export function sizeOfType(type: IcmapType): number | undefined {
  return type === "str" || type === "bin" ? undefined : SIZES[type];
}

/** Creates a value from a number, which wraps or is rounded as in a typed array of that type. */
export function numberValue(type: IcmapNumberType, number: number): IcmapValue {
  const bytes = new Uint8Array(SIZES[type]);
  const view = new DataView(bytes.buffer);
  if (type === "flt") view.setFloat32(0, number, true);
  else if (type === "dbl") view.setFloat64(0, number, true);
  else if (bytes.length === 1) view.setUint8(0, number);
  else if (bytes.length === 2) view.setUint16(0, number, true);
  else view.setUint32(0, number, true);
  return { type, bytes };
}

/** Creates a 64-bit value. A number that is out of range wraps around. */
export function bigValue(type: IcmapBigType, number: bigint): IcmapValue {
  const bytes = new Uint8Array(8);
  new DataView(bytes.buffer).setBigUint64(0, BigInt.asUintN(64, number), true);
  return { type, bytes };
}

/**
 * Creates a string value. Text is encoded as UTF-8; bytes are stored as they are.
 * @throws IcmapError CS_ERR_INVALID_PARAM if it contains a NUL, or a lone surrogate, which UTF-8 cannot represent
 */
export function stringValue(text: string | Uint8Array): IcmapValue {
  if (typeof text === "string" && !text.isWellFormed())
    throw new IcmapError("CS_ERR_INVALID_PARAM", "a string must not contain a lone surrogate");
  const content = typeof text === "string" ? encoder.encode(text) : text;
  const nul = content.indexOf(0);
  if (nul !== -1) {
    throw new IcmapError(
      "CS_ERR_INVALID_PARAM",
      `a string must not contain a NUL, but has a NUL at byte ${nul}`,
    );
  }
  const bytes = new Uint8Array(content.length + 1);
  bytes.set(content);
  return { type: "str", bytes };
}

/** Reads a number of any type but the 64-bit integers. */
export function numberOf({ type, bytes }: IcmapValue): number {
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
  switch (type) {
    case "i8":
      return view.getInt8(0);
    case "u8":
      return view.getUint8(0);
    case "i16":
      return view.getInt16(0, true);
    case "u16":
      return view.getUint16(0, true);
    case "i32":
      return view.getInt32(0, true);
    case "u32":
      return view.getUint32(0, true);
    case "flt":
      return view.getFloat32(0, true);
    case "dbl":
      return view.getFloat64(0, true);
    default:
      throw new TypeError(`expected a number of up to 32 bits or a float, but the type is ${type}`);
  }
}

/** Reads a 64-bit integer. */
export function bigOf({ type, bytes }: IcmapValue): bigint {
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
  if (type === "i64") return view.getBigInt64(0, true);
  if (type === "u64") return view.getBigUint64(0, true);
  throw new TypeError(`expected a 64-bit integer, but the type is ${type}`);
}

/** Returns the bytes of a string value without its NUL, as a view. Use it where invalid UTF-8 must be preserved. */
export function stringBytes({ bytes }: IcmapValue): Uint8Array {
  const nul = bytes.indexOf(0);
  return nul === -1 ? bytes : bytes.subarray(0, nul);
}

/** Decodes a string value as UTF-8. Invalid bytes become U+FFFD. */
export function textOf(value: IcmapValue): string {
  return decoder.decode(stringBytes(value));
}

/** Decodes a value of any type: to a bigint for i64 and u64, a string for str, bytes for bin, and else a number. */
export function plainValue(value: IcmapValue): number | bigint | string | Uint8Array {
  if (value.type === "bin") return value.bytes;
  if (value.type === "str") return textOf(value);
  return value.type === "i64" || value.type === "u64" ? bigOf(value) : numberOf(value);
}

/**
 * Validates a value and returns a copy for the map to store. A string gets exactly one terminating NUL.
 * @throws IcmapError CS_ERR_INVALID_PARAM when the length does not fit the type
 */
export function checkedValue({ type, bytes }: IcmapValue): IcmapValue {
  const size = sizeOfType(type);
  if (size !== undefined && bytes.length !== size)
    throw new IcmapError(
      "CS_ERR_INVALID_PARAM",
      `a ${type} must be ${size} bytes long, but is ${bytes.length}`,
    );
  if (type !== "str") {
    if (bytes.length > MAX_VALUE_BYTES) throw tooLong(bytes.length);
    return { type, bytes: new Uint8Array(bytes) };
  }
  const nul = bytes.indexOf(0);
  const length = nul === -1 ? bytes.length : nul;
  if (length > MAX_VALUE_BYTES) throw tooLong(length);
  if (bytes.length > length + 1)
    throw new IcmapError(
      "CS_ERR_INVALID_PARAM",
      `a string must end at its first NUL, but continues after byte ${nul}`,
    );
  const own = new Uint8Array(length + 1);
  own.set(bytes.subarray(0, length));
  return { type, bytes: own };
}

/** Whether two values have the same type and the same bytes. */
export function equalValues(a: IcmapValue, b: IcmapValue): boolean {
  if (a.type !== b.type || a.bytes.length !== b.bytes.length) return false;
  for (let i = 0; i < a.bytes.length; i++) if (a.bytes[i] !== b.bytes[i]) return false;
  return true;
}

/** The sum of an integer and a step, wrapped to its type. @throws IcmapError for any other type */
export function adjustedValue(value: IcmapValue, step: number): IcmapValue {
  const { type } = value;
  if (type === "i64" || type === "u64") return bigValue(type, bigOf(value) + BigInt(step));
  if (type === "flt" || type === "dbl" || type === "str" || type === "bin")
    throw new IcmapError("CS_ERR_INVALID_PARAM", `only integers can be adjusted, but the type is ${type}`);
  return numberValue(type, numberOf(value) + step);
}

function tooLong(length: number): IcmapError {
  return new IcmapError(
    "CS_ERR_INVALID_PARAM",
    `a value must be at most ${MAX_VALUE_BYTES} bytes long, but is ${length}`,
  );
}
