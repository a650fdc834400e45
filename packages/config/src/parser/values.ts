import type { IcmapValue } from "@corosync/icmap";
import { bigValue, numberValue } from "@corosync/icmap/internal";
import { INTEGER_RANGES, type IntegerType, type KeyType } from "../catalogue/catalogue-key.ts";
import { catalogueKey } from "../catalogue/key-catalogue.ts";
import { invalidChoice, quotingError } from "../config-error.ts";
import { rawString } from "./byte-text.ts";
import { parseDscp } from "./dscp.ts";

/**
 * Converts the text of a key to its stored value.
 * @throws LineError when it is not a valid number of the type
 */
export function typedValue(key: string, text: string, type: KeyType): IcmapValue {
  if (type === "str") return rawString(text);
  if (type === "u64") return bigValue(type, parseUnsigned64(key, text));
  if (key === "totem.ip_dscp") return numberValue(type, parseDscp(key, text));
  return numberValue(type, parseInteger(key, text, type));
}

/** What C's strtol reads completely with base 10. */
export const SIGNED_DECIMAL = /^[ \t\n\v\f\r]*[+-]?[0-9]+$/;
const UNSIGNED_DECIMAL = /^[ \t\n\v\f\r]*\+?[0-9]+$/;
const MAX_U64 = 0xffff_ffff_ffff_ffffn;

/**
 * Reads an integer as C's strtoll does with base 10 (spec config 1.7).
 * @param key the name for the error message
 * @param maximum the upper limit, if it is lower than that of the type
 * @throws LineError for invalid syntax and for a value out of range
 */
export function parseInteger(key: string, text: string, type: IntegerType, maximum?: number): number {
  const { min } = INTEGER_RANGES[type];
  const max = maximum ?? INTEGER_RANGES[type].max;
  const value = Number(text);
  if (!SIGNED_DECIMAL.test(text) || value < min || value > max) {
    throw quotingError(
      "invalid-integer",
      `${key} must be an integer between ${min} and ${max}, but is "${text}"`,
      { key, value: text, min, max },
    );
  }
  // "-0" must not become JavaScript's negative zero.
  return value === 0 ? 0 : value;
}

/**
 * Reads an unsigned 64-bit integer. Everything else is an error, as in 3.1.10 (spec config 1.7).
 * @throws LineError
 */
export function parseUnsigned64(key: string, text: string): bigint {
  if (UNSIGNED_DECIMAL.test(text)) {
    const value = BigInt(text);
    if (value <= MAX_U64) return value;
  }
  throw quotingError("invalid-integer", `${key} must be an unsigned 64-bit integer, but is "${text}"`, {
    key,
    value: text,
    min: 0,
    max: MAX_U64,
  });
}

/** The keys whose values the parser checks (spec config 2.1, 2.5). */
const CHECKED_CHOICES: ReadonlySet<string> = new Set([
  "totem.ip_version",
  "totem.crypto_model",
  "totem.crypto_cipher",
  "totem.crypto_hash",
  "totem.knet_compression_model",
  "system.qb_ipc_type",
  "system.crypto_library",
  "system.sched_rr",
  "system.move_to_root_cgroup",
  "system.allow_knet_handle_fallback",
]);

/** The further cipher names that C Corosync 3.2 takes from libknet, such as `aes-256-cbc` and `aes256-ctr`. */
const LIBKNET_CIPHER = /^aes(\d+-ctr|-\d+-(cbc|ctr))$/;

/** Added to the message about such a name, which alone would suggest a typing error. */
const IGNORED_BY_C =
  ". C Corosync 3.2 accepts this name if its libknet knows it, but ignores it and uses the default cipher";

/**
 * Checks a key that accepts only a fixed set of values.
 * @param legacyCiphers whether the transport uses the packet format of 2.x
 * @throws LineError
 */
export function checkChoice(key: string, value: string, legacyCiphers: boolean): void {
  if (!CHECKED_CHOICES.has(key)) return;
  const choices = catalogueKey(key)?.choices ?? [];
  // 3des is valid only in the packet format of 2.x, which udp and udpu use when they encrypt (spec totem 16).
  if (choices.includes(value) && (value !== "3des" || legacyCiphers)) return;
  // The message lists only what C accepts, which is neither 3des nor the compression model "none" (spec config 17).
  const refusedByC = key === "totem.knet_compression_model" ? "none" : "3des";
  const allowed = choices.filter((choice) => choice !== refusedByC);
  const message = invalidChoice(key, value, allowed);
  const note = key === "totem.crypto_cipher" && LIBKNET_CIPHER.test(value) ? IGNORED_BY_C : "";
  throw quotingError("invalid-choice", message + note, { key, value, allowed });
}
