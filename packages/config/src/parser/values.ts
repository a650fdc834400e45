import type { IcmapValue } from "@corosync/icmap";
import { bigValue, numberValue } from "@corosync/icmap/internal";
import type { IntegerType, KeyType } from "../catalogue/catalogue-key.ts";
import { KEY_CATALOGUE } from "../catalogue/key-catalogue.ts";
import { LineError, quotingError } from "../config-error.ts";
import { rawString } from "./byte-text.ts";
import { parseDscp } from "./dscp.ts";

/** Keys that are not strings, by their path in the file (spec config 2). */
export const NUMBER_KEYS = numberKeys();

function numberKeys(): ReadonlyMap<string, Exclude<KeyType, "str">> {
  const types = new Map<string, Exclude<KeyType, "str">>();
  for (const { path, type } of KEY_CATALOGUE) if (type !== "str") types.set(path, type);
  return types;
}

const INTERFACE = "totem.interface.";

interface InterfaceNumber {
  readonly type: IntegerType;
  readonly maximum: number | undefined;
}

/** The numeric keys of an interface section, with any limits below those of their types (spec config 2.2). */
export const INTERFACE_NUMBERS = interfaceNumbers();

function interfaceNumbers(): ReadonlyMap<string, InterfaceNumber> {
  const numbers = new Map<string, InterfaceNumber>();
  for (const { path, type, maximum } of KEY_CATALOGUE) {
    if (!path.startsWith(INTERFACE) || type === "str" || type === "u64") continue;
    numbers.set(path.slice(INTERFACE.length), { type, maximum });
  }
  return numbers;
}

/** The string keys of an interface section that are stored under the number of their link. */
export const INTERFACE_TEXTS: ReadonlySet<string> = new Set([
  "bindnetaddr",
  "mcastaddr",
  "broadcast",
  "knet_transport",
]);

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

const SIGNED_DECIMAL = /^[ \t\n\v\f\r]*[+-]?[0-9]+$/;
const UNSIGNED_DECIMAL = /^[ \t\n\v\f\r]*\+?[0-9]+$/;
const MAX_U64 = 0xffff_ffff_ffff_ffffn;

const RANGES: Readonly<Record<IntegerType, { readonly min: number; readonly max: number }>> = {
  i8: { min: -0x80, max: 0x7f },
  u8: { min: 0, max: 0xff },
  i16: { min: -0x8000, max: 0x7fff },
  u16: { min: 0, max: 0xffff },
  i32: { min: -0x8000_0000, max: 0x7fff_ffff },
  u32: { min: 0, max: 0xffff_ffff },
};

/**
 * Reads an integer as C's strtoll does with base 10 (spec config 1.7).
 * @param key the name for the error message
 * @param maximum the upper limit, if it is lower than that of the type
 * @throws LineError for invalid syntax and for a value out of range
 */
export function parseInteger(key: string, text: string, type: IntegerType, maximum?: number): number {
  const { min } = RANGES[type];
  const max = maximum ?? RANGES[type].max;
  const value = Number(text);
  if (!SIGNED_DECIMAL.test(text) || value < min || value > max) {
    throw quotingError(
      "invalid-integer",
      `Value of key "${key}" is expected to be integer in range (${min}..${max}), but "${text}" was given`,
      { key, value: text, min, max },
    );
  }
  // "-0" must not become JavaScript's negative zero.
  return value === 0 ? 0 : value;
}

/**
 * Reads an unsigned 64-bit integer. Everything else is an error, with the message of 3.1.10 (spec config 1.7).
 * @throws LineError
 */
export function parseUnsigned64(key: string, text: string): bigint {
  if (UNSIGNED_DECIMAL.test(text)) {
    const value = BigInt(text);
    if (value <= MAX_U64) return value;
  }
  throw quotingError(
    "invalid-integer",
    `Value of key "${key}" is expected to be unsigned integer, but "${text}" was given`,
    { key, value: text, min: 0, max: MAX_U64 },
  );
}

interface Choices {
  readonly allowed: readonly string[];
  /** The error message. With `listed`, the allowed values are appended to it. */
  readonly error: string;
  readonly listed?: true;
}

const YES_NO = ["yes", "no"];

/** Keys whose values the parser checks (spec config 2.1, 2.5). */
const KEY_CHOICES: ReadonlyMap<string, Choices> = new Map<string, Choices>([
  ["totem.ip_version", { allowed: ["ipv4", "ipv6", "ipv6-4", "ipv4-6"], error: "Invalid ip_version type" }],
  ["totem.crypto_model", { allowed: ["nss", "openssl"], error: "Invalid crypto model.", listed: true }],
  [
    "totem.crypto_cipher",
    { allowed: ["none", "aes256", "aes192", "aes128"], error: "Invalid cipher type.", listed: true },
  ],
  [
    "totem.crypto_hash",
    {
      allowed: ["none", "md5", "sha1", "sha256", "sha384", "sha512"],
      error: "Invalid hash type.",
      listed: true,
    },
  ],
  [
    "totem.knet_compression_model",
    {
      allowed: ["zlib", "lz4", "lz4hc", "lzo2", "lzma", "bzip2", "zstd"],
      error: "Invalid compression model.",
      listed: true,
    },
  ],
  ["system.qb_ipc_type", { allowed: ["native", "shm", "socket"], error: "Invalid system.qb_ipc_type" }],
  [
    "system.crypto_library",
    { allowed: ["openssl", "noble"], error: "Invalid system.crypto_library.", listed: true },
  ],
  ["system.sched_rr", { allowed: YES_NO, error: "Invalid system.sched_rr value" }],
  [
    "system.move_to_root_cgroup",
    { allowed: ["yes", "no", "auto"], error: "Invalid system.move_to_root_cgroup" },
  ],
  [
    "system.allow_knet_handle_fallback",
    { allowed: YES_NO, error: "Invalid system.allow_knet_handle_fallback" },
  ],
]);

/** Added to C's message about a CTR cipher, which alone would suggest a typing error. */
const NO_CTR =
  ". The CTR ciphers of libknet are not supported. Corosync's main branch accepts them since August 2026, but no release does yet";

/**
 * Checks a key that accepts only a fixed set of values.
 * @param legacyCiphers whether the transport uses the packet format of 2.x
 * @throws LineError with the C daemon's message
 */
export function checkChoice(key: string, value: string, legacyCiphers: boolean): void {
  const choices = KEY_CHOICES.get(key);
  if (choices === undefined || choices.allowed.includes(value)) return;
  // 3des is valid in the packet format of 2.x, which udp and udpu use when they encrypt (spec totem 16).
  if (legacyCiphers && key === "totem.crypto_cipher" && value === "3des") return;
  // "none" is the documented default, so it is accepted here although C refuses it (spec config 17).
  if (key === "totem.knet_compression_model" && value === "none") return;
  const { allowed, error } = choices;
  const message = choices.listed ? `${error} Should be ${listed(allowed)}` : error;
  const note = key === "totem.crypto_cipher" && /^aes\d+-ctr$/.test(value) ? NO_CTR : "";
  throw new LineError("invalid-choice", message + note, { key, value, allowed });
}

function listed(choices: readonly string[]): string {
  return `${choices.slice(0, -1).join(", ")} or ${choices.at(-1)}`;
}
