import { CsError } from "@corosync/engine";
import type { IcmapType, IcmapValue } from "@corosync/icmap";
import type { IcmapBigType, IcmapNumberType } from "@corosync/icmap/internal";
import {
  bigOf,
  bigValue,
  MAX_VALUE_BYTES,
  numberOf,
  numberValue,
  sizeOfType,
  textOf,
} from "@corosync/icmap/internal";
import { exactUtf8, overLimit } from "@corosync/support";

/**
 * The type of a value in the configuration map, named as in `corosync-cmapctl`: for example `u32`, `dbl`, `str` or
 * `bin`.
 */
export type CmapType = IcmapType;

/**
 * A value of the configuration map, with its type. `value` is the decoded value. `bytes` is the value as stored:
 * numbers are little-endian, and strings end with a NUL byte.
 */
export type CmapValue = { readonly bytes: Uint8Array } & (
  | { readonly type: IcmapNumberType; readonly value: number }
  | { readonly type: IcmapBigType; readonly value: bigint }
  /** The text, decoded as UTF-8. If it is not valid UTF-8, use `bytes` for the exact content. */
  | { readonly type: "str"; readonly value: string }
  | { readonly type: "bin"; readonly value: Uint8Array }
);

/** The JavaScript type that `set` accepts for a value of the map type `T`. */
export type CmapInput<T extends CmapType> = T extends IcmapNumberType
  ? number
  : T extends IcmapBigType
    ? bigint | number
    : T extends "str"
      ? string | Uint8Array
      : Uint8Array;

const RANGES: Readonly<Record<Exclude<IcmapNumberType, "flt" | "dbl">, readonly [number, number]>> = {
  i8: [-0x80, 0x7f],
  u8: [0, 0xff],
  i16: [-0x8000, 0x7fff],
  u16: [0, 0xffff],
  i32: [-0x8000_0000, 0x7fff_ffff],
  u32: [0, 0xffff_ffff],
};
const BIG_RANGES: Readonly<Record<IcmapBigType, readonly [bigint, bigint]>> = {
  i64: [-(2n ** 63n), 2n ** 63n - 1n],
  u64: [0n, 2n ** 64n - 1n],
};

/** Converts a stored value for programs. @throws CsError CS_ERR_MESSAGE_ERROR if its bytes do not fit its type */
export function cmapValue(value: IcmapValue, operation: string): CmapValue {
  const { type, bytes } = value;
  const size = sizeOfType(type);
  if (size !== undefined && bytes.length !== size) throw new CsError("CS_ERR_MESSAGE_ERROR", operation);
  if (type === "bin") return { type, value: bytes, bytes };
  if (type === "i64" || type === "u64") return { type, value: bigOf(value), bytes };
  if (type !== "str") return { type, value: numberOf(value), bytes };
  return { type, value: textOf(value), bytes };
}

/** Makes a value of the map from the input of a program. @throws RangeError when it does not fit the type */
export function inputValue(type: CmapType, input: number | bigint | string | Uint8Array): IcmapValue {
  if (type === "str" || type === "bin") {
    const bytes = typeof input === "string" ? exactUtf8("the value", input) : input;
    // The daemon would take a final NUL for the string's terminator, and store a shorter text.
    if (type === "str" && typeof input === "string" && input.includes("\0"))
      throw new CsError("CS_ERR_INVALID_PARAM", "cmap set", {
        advice: "A str value must not contain a NUL.",
      });
    if (!(bytes instanceof Uint8Array))
      throw new RangeError(
        `a ${type} value must be ${type === "str" ? "a string or " : ""}a Uint8Array, but is ${input}`,
      );
    // The terminator of a string does not count.
    const length = bytes.length - (type === "str" && bytes.at(-1) === 0 ? 1 : 0);
    if (length > MAX_VALUE_BYTES)
      throw new CsError("CS_ERR_INVALID_PARAM", "cmap set", {
        advice: `${overLimit("The value", length, MAX_VALUE_BYTES)}.`,
      });
    return { type, bytes };
  }
  if (type === "i64" || type === "u64") return bigValue(type, bigInput(type, input));
  if (type !== "flt" && type !== "dbl" && !Object.hasOwn(RANGES, type))
    throw new RangeError(`the type must be one of i8 to u64, flt, dbl, str and bin, but is ${type}`);
  if (typeof input !== "number")
    throw new RangeError(`a ${type} value must be a number, but is ${String(input)}`);
  if (type !== "flt" && type !== "dbl") {
    const [least, most] = RANGES[type];
    if (!Number.isInteger(input) || input < least || input > most)
      throw new RangeError(
        `a ${type} value must be an integer between ${least} and ${most}, but is ${input}`,
      );
  }
  if (type === "flt" && Number.isFinite(input) && !Number.isFinite(Math.fround(input)))
    throw new RangeError(`a flt value must be at most 3.4028235e38 in magnitude, but is ${input}`);
  return numberValue(type, input);
}

function bigInput(type: IcmapBigType, input: number | bigint | string | Uint8Array): bigint {
  const [least, most] = BIG_RANGES[type];
  if (Number.isInteger(input) && !Number.isSafeInteger(input))
    throw new RangeError(`${String(input)} is not a safe integer: pass a ${type} above 2^53 as a bigint`);
  const number =
    typeof input === "bigint" ? input : Number.isSafeInteger(input) ? BigInt(input as number) : null;
  if (number === null || number < least || number > most)
    throw new RangeError(
      `a ${type} value must be an integer between ${least} and ${most}, but is ${String(input)}`,
    );
  return number;
}
