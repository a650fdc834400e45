import { checkBytes } from "./check-bytes.ts";
import { fillSystemRandom } from "./system-random.ts";

/** Shortest key that Corosync accepts (spec config-and-tools 11). */
export const MIN_AUTHKEY_BYTES = 128;
/** The length of the longest key. Any further bytes in a key file are ignored. */
export const MAX_AUTHKEY_BYTES = 4096;
/** Size of the keys that corosync-keygen writes by default. */
export const DEFAULT_AUTHKEY_BYTES = 256;

/** Fills the whole array with unpredictable bytes. */
export type FillRandom = (bytes: Uint8Array) => void;

/** Thrown when the cluster's secret key cannot be read or decrypted, has an invalid length, or has been wiped. */
export class AuthkeyError extends Error {
  override readonly name = "AuthkeyError";
}

/**
 * The secret key that all nodes of a cluster share. The key's bytes are accessible only through `withBytes`. Printing,
 * inspecting or serialising the object shows only the key's length.
 */
export class Authkey {
  readonly #bytes: Uint8Array;
  #wiped = false;

  /**
   * @param bytes the key, 128 to 4096 bytes long. The bytes are copied.
   * @throws RangeError if the length is outside that range
   */
  constructor(bytes: Uint8Array) {
    checkBytes("the key", bytes);
    if (bytes.length < MIN_AUTHKEY_BYTES || bytes.length > MAX_AUTHKEY_BYTES) {
      throw new RangeError(
        `the authkey must be between ${MIN_AUTHKEY_BYTES} and ${MAX_AUTHKEY_BYTES} bytes long, but is ${bytes.length}`,
      );
    }
    this.#bytes = Uint8Array.from(bytes);
  }

  get lengthBytes(): number {
    return this.#bytes.length;
  }

  /**
   * Calls `use` with the key bytes, which are valid only during the call.
   * @throws AuthkeyError when the key has been wiped
   */
  withBytes<T>(use: (bytes: Uint8Array) => T): T {
    if (this.#wiped) throw new AuthkeyError("the authkey has been wiped");
    return use(this.#bytes);
  }

  /**
   * Overwrites the key's bytes with zeros, after which `withBytes` throws. Envelopes that were already created from
   * this key keep working.
   */
  wipe(): void {
    this.#bytes.fill(0);
    this.#wiped = true;
  }

  /** Describes the key without its bytes, so that they cannot end up in a log. */
  toString(): string {
    return `[Authkey ${this.#bytes.length} bytes${this.#wiped ? ", wiped" : ""}]`;
  }

  /** Describes the key without its bytes, so that they cannot end up in a log. */
  toJSON(): string {
    return this.toString();
  }

  [Symbol.for("nodejs.util.inspect.custom")](): string {
    return this.toString();
  }
}

/**
 * Creates a key from the content of a key file (spec config-and-tools 11).
 * @param bytes the content of the file; bytes after the first 4096 are ignored
 * @param source the file's name, for the error
 * @throws AuthkeyError when there are fewer than 128 bytes
 */
export function authkeyFromBytes(bytes: Uint8Array, source = "the key file"): Authkey {
  checkBytes("the key", bytes);
  if (bytes.length < MIN_AUTHKEY_BYTES) {
    throw new AuthkeyError(
      `The key in ${source} has ${bytes.length * 8} bits, but needs at least ${MIN_AUTHKEY_BYTES * 8}.`,
    );
  }
  return new Authkey(bytes.subarray(0, MAX_AUTHKEY_BYTES));
}

/**
 * The key given in corosync.conf as `totem.key`. Corosync takes the stored string with its
 * terminating NUL, so that 127 characters give a key of 128 bytes (spec config-and-tools 11).
 * @param value the value as text (UTF-8) or as the bytes of the file, without the NUL
 * @throws AuthkeyError when it is too short or too long, or has a lone surrogate
 */
export function authkeyFromConfig(value: string | Uint8Array): Authkey {
  if (typeof value === "string" && !value.isWellFormed())
    throw new AuthkeyError("key contains a lone surrogate");
  const text = typeof value === "string" ? new TextEncoder().encode(value) : value;
  const [min, max] = [MIN_AUTHKEY_BYTES - 1, MAX_AUTHKEY_BYTES - 1];
  if (text.length < min || text.length > max)
    throw new AuthkeyError(`key must have between ${min} and ${max} bytes, but has ${text.length}`);
  const stored = new Uint8Array(text.length + 1);
  stored.set(text);
  const key = new Authkey(stored);
  stored.fill(0);
  return key;
}

/**
 * Generates a new random key for a cluster.
 * @param sizeBytes the length of the key, from 128 to 4096 bytes. Defaults to 256.
 * @param randomSource fills the given array with random bytes, or throws. Defaults to the system's secure random
 *   source.
 * @throws AuthkeyError if `sizeBytes` is not an integer in that range
 */
export function generateAuthkey(
  sizeBytes = DEFAULT_AUTHKEY_BYTES,
  randomSource: FillRandom = fillSystemRandom,
): Authkey {
  if (!Number.isInteger(sizeBytes) || sizeBytes < MIN_AUTHKEY_BYTES || sizeBytes > MAX_AUTHKEY_BYTES) {
    throw new AuthkeyError(
      `the key size must be between ${MIN_AUTHKEY_BYTES} and ${MAX_AUTHKEY_BYTES} bytes, but is ${sizeBytes}`,
    );
  }
  const bytes = new Uint8Array(sizeBytes);
  randomSource(bytes);
  const key = new Authkey(bytes);
  bytes.fill(0);
  return key;
}
