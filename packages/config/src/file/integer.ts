import type { IntegerType } from "../catalogue/catalogue-key.ts";
import { quotingError } from "../config-error.ts";

const SIGNED_DECIMAL = /^[ \t\n\v\f\r]*([+-]?)([0-9]+)$/;
const UNSIGNED_DECIMAL = /^[ \t\n\v\f\r]*\+?([0-9]+)$/;
const MAX_U64 = 0xffff_ffff_ffff_ffffn;
/** More digits than any value in range has; longer ones need not be converted. */
const MAX_DIGITS = 20;

const RANGES: Readonly<Record<IntegerType, readonly [minimum: number, maximum: number]>> = {
  i8: [-0x80, 0x7f],
  u8: [0, 0xff],
  i16: [-0x8000, 0x7fff],
  u16: [0, 0xffff],
  i32: [-0x8000_0000, 0x7fff_ffff],
  u32: [0, 0xffff_ffff],
};

/**
 * Reads an integer as C's strtoll does with base 10 (spec config 1.7).
 * @param key the name for the error message
 * @param maximum the upper limit, if it is lower than that of the type
 * @throws LineError for invalid syntax and for a value out of range
 */
export function parseInteger(key: string, text: string, type: IntegerType, maximum?: number): number {
  const [min, typeMax] = RANGES[type];
  const max = maximum ?? typeMax;
  const match = SIGNED_DECIMAL.exec(text);
  const digits = match?.[2]?.replace(/^0+(?=.)/, "") ?? "";
  const value = match?.[1] === "-" ? -Number(digits) : Number(digits);
  if (match === null || digits.length > MAX_DIGITS || value < min || value > max) {
    throw quotingError(
      "invalid-integer",
      `Value of key "${key}" is expected to be integer in range (${min}..${max}), but "${text}" was given`,
      { key, value: text, min, max },
    );
  }
  return value === 0 ? 0 : value;
}

/**
 * Reads an unsigned 64-bit integer. Everything else is an error, with the message of 3.1.10 (spec config 1.7).
 * @throws LineError
 */
export function parseUnsigned64(key: string, text: string): bigint {
  const digits = UNSIGNED_DECIMAL.exec(text)?.[1]?.replace(/^0+(?=.)/, "");
  if (digits !== undefined && digits.length <= MAX_DIGITS) {
    const value = BigInt(digits);
    if (value <= MAX_U64) return value;
  }
  throw quotingError(
    "invalid-integer",
    `Value of key "${key}" is expected to be unsigned integer, but "${text}" was given`,
    { key, value: text, min: 0, max: MAX_U64 },
  );
}
