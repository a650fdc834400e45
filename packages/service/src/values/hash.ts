/**
 * The 32-bit hash from which the checksums of a service's entries are built. Nodes compare these hashes, and journals
 * store them, so a change of any result here is a change of the service's format.
 */
import { crc32 } from "../node-library.ts";

/** A call of `crc32` costs as much as hashing this many characters in JavaScript. */
const SHORT_CHARACTERS = 64;
const FNV_OFFSET = 0x811c9dc5 | 0;
const FNV_PRIME = 0x01000193;
/** Values of different types begin with different hashes, so that `1` differs from `"1"`. */
const TYPES = { string: 1, integer: 2, number: 3, reference: 4, other: 5 } as const;
const bits = new DataView(new ArrayBuffer(8));

/** Adds a 32-bit value to a hash, with the step of MurmurHash3. Two different hashes stay different. */
export function mix(hash: number, value: number): number {
  const spread = Math.imul(value, 0xcc9e2d51);
  const sum = hash ^ Math.imul((spread << 15) | (spread >>> 17), 0x1b873593);
  return (Math.imul((sum << 13) | (sum >>> 19), 5) + 0xe6546b64) | 0;
}

/** Adds a part's hash to a sum, whose value does not depend on the order of the parts. */
export function mixInAnyOrder(sum: number, part: number): number {
  const once = Math.imul(part ^ (part >>> 16), 0x85ebca6b);
  const twice = Math.imul(once ^ (once >>> 13), 0xc2b2ae35);
  return (sum + (twice ^ (twice >>> 16))) | 0;
}

export function hashOfText(text: string): number {
  if (text.length > SHORT_CHARACTERS) return mix(mix(TYPES.string, text.length), crc32(text));
  let hash = FNV_OFFSET;
  for (let at = 0; at < text.length; at++) hash = Math.imul(hash ^ text.charCodeAt(at), FNV_PRIME);
  return mix(TYPES.string, hash);
}

export function hashOfPrimitive(value: unknown): number {
  if (typeof value === "string") return hashOfText(value);
  if (typeof value !== "number" || Number.isNaN(value)) return mix(TYPES.other, hashOfText(String(value)));
  if (Object.is(value | 0, value)) return mix(TYPES.integer, value);
  bits.setFloat64(0, value);
  return mix(mix(TYPES.number, bits.getInt32(0)), bits.getInt32(4));
}

/** Returns the hash of a reference to the object with this number. */
export function hashOfReference(number: number): number {
  return mix(TYPES.reference, hashOfPrimitive(number));
}
