import type { CmapValue } from "@corosync/client";
import { jsonLine } from "../tool-failure.ts";

/** How keys are printed. */
export interface OutputStyle {
  /** Whether to print the bytes of binary values. */
  readonly binary: boolean;
  /** Whether to print only the value. */
  readonly quiet: boolean;
  readonly json: boolean;
}

/** The bytes of a line that shows a key and its value (spec config 12.2). */
export function keyLine(key: string, value: CmapValue, style: OutputStyle): Uint8Array {
  if (style.json) return Buffer.from(jsonLine({ key, ...jsonValue(value) }));
  const shown = value.type !== "bin" || style.binary;
  const head = style.quiet ? "" : `${key} (${value.type})${shown ? " = " : ""}`;
  return Buffer.concat([Buffer.from(head), shown ? valueBytes(value) : Buffer.alloc(0), Buffer.from("\n")]);
}

/** Converts a value for JSON. 64-bit integers become strings, so that no reader rounds them, and bytes base64. */
export function jsonValue(value: CmapValue): { readonly type: string; readonly value: string | number } {
  const { type } = value;
  switch (value.type) {
    case "bin":
      return { type, value: Buffer.from(value.value).toString("base64") };
    case "i64":
    case "u64":
      return { type, value: value.value.toString() };
    case "flt":
    case "dbl":
      return { type, value: Number.isFinite(value.value) ? value.value : fixed(value.value) };
    default:
      return { type, value: value.value };
  }
}

function valueBytes(value: CmapValue): Uint8Array {
  switch (value.type) {
    case "str":
      // The bytes are printed unchanged, whatever their encoding.
      return value.bytes.subarray(0, Math.max(0, value.bytes.length - 1));
    case "bin":
      return Buffer.from([...value.value].map(escaped).join(""));
    case "flt":
    case "dbl":
      return Buffer.from(fixed(value.value));
    default:
      return Buffer.from(value.value.toString());
  }
}

function escaped(byte: number): string {
  if (byte === 0x5c) return "\\\\";
  if (byte >= 0x20 && byte < 0x7f) return String.fromCharCode(byte);
  return `\\x${byte.toString(16).toUpperCase().padStart(2, "0")}`;
}

/** Six decimals, as C's `%f`. */
function fixed(value: number): string {
  if (Number.isNaN(value)) return "nan";
  if (!Number.isFinite(value)) return value > 0 ? "inf" : "-inf";
  // From 1e21 upwards, toFixed would use an exponent.
  return Math.abs(value) < 1e21 ? value.toFixed(6) : `${BigInt(value)}.000000`;
}
