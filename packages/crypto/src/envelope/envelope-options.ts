import type { Authkey, FillRandom } from "../authkey.ts";
import {
  CIPHER_NAMES,
  type CipherName,
  CipherSuiteError,
  HASH_NAMES,
  type HashName,
  HMAC_KEY_BYTES,
  type RealCipherName,
  type RealHashName,
} from "./cipher-suite.ts";
import type { OpensslCalls } from "./openssl-calls.ts";

/**
 * The layout of an encrypted or authenticated packet. "corosync2" is the format that C Corosync 2.3.5 uses with udp and
 * udpu (spec totem 16). "knet" is the frame format of the knet transport (spec knet 3).
 */
export type PacketFormat = "corosync2" | "knet";

/** The options of `createEnvelope` and `createPortableEnvelope`: the algorithms and the key that protect packets. */
export interface EnvelopeOptions {
  readonly cipher: CipherName;
  readonly hash: HashName;
  readonly key: Authkey;
  /**
   * The source of the random salts (initialization vectors) of packets. It is called for 4096 bytes at a time, which
   * last for 256 packets. Defaults to the system's secure random source.
   */
  readonly fillRandom?: FillRandom;
  /** The layout of the packets. Defaults to "corosync2". */
  readonly format?: PacketFormat;
  /**
   * The `openssl` object of `@corosync/native`, whose direct calls to OpenSSL seal and open a packet in half the time.
   * By default, node:crypto is used. `createPortableEnvelope` ignores this option.
   */
  readonly openssl?: OpensslCalls | null;
}

/** This package is in the same layer as `@corosync/support`, and so cannot use its `checkOptions`. */
const OPTION_NAMES: readonly string[] = [
  "cipher",
  "hash",
  "key",
  "fillRandom",
  "format",
  "openssl",
] satisfies (keyof EnvelopeOptions)[];

/** Envelope options whose hash is not "none". With these options, `createEnvelope` never returns null. */
export interface AuthenticatedOptions extends EnvelopeOptions {
  readonly hash: Exclude<HashName, "none">;
}

interface CipherSuite {
  readonly format: PacketFormat;
  readonly cipher: RealCipherName | null;
  readonly hash: RealHashName;
}

/**
 * The suite to build, or null for none/none: such packets travel bare, as corosync 3.x sends them.
 * @throws CipherSuiteError for unknown names, for a cipher without a hash, and for 3des with knet; TypeError for
 *   another invalid option
 */
export function suiteOf(options: EnvelopeOptions): CipherSuite | null {
  // A caller in JavaScript may pass anything, so this also checks what the types rule out.
  const { cipher, hash, key, fillRandom, format = "corosync2" } = options ?? {};
  const unknown = Object.keys(Object(options)).find((name) => !OPTION_NAMES.includes(name));
  if (unknown !== undefined)
    throw new TypeError(`"${unknown}" is not an option; the options are ${OPTION_NAMES.join(", ")}`);
  if (!CIPHER_NAMES.includes(cipher))
    throw new CipherSuiteError(
      `unknown cipher "${cipher}"; cipher must be one of ${CIPHER_NAMES.join(", ")}`,
    );
  if (!HASH_NAMES.includes(hash))
    throw new CipherSuiteError(`unknown hash "${hash}"; hash must be one of ${HASH_NAMES.join(", ")}`);
  if (hash === "none") {
    if (cipher === "none") return null;
    throw new CipherSuiteError(
      "crypto_cipher is set, but crypto_hash is none. Encryption needs a hash, such as sha256",
    );
  }
  if (typeof key?.withBytes !== "function")
    throw new TypeError("key must be an Authkey, from generateAuthkey or authkeyFromBytes");
  if (format !== "corosync2" && format !== "knet")
    throw new TypeError(`format must be "corosync2" or "knet", but is "${format}"`);
  if (fillRandom !== undefined && typeof fillRandom !== "function")
    throw new TypeError("fillRandom must be a function");
  if (cipher === "3des" && format === "knet") throw new CipherSuiteError("knet does not support cipher 3des");
  return { format, cipher: cipher === "none" ? null : cipher, hash };
}

/** Returns the part of the authkey that the HMAC uses: all of it for knet, the first 128 bytes for corosync 2. */
export function hmacKeyOf(key: Uint8Array, format: PacketFormat): Uint8Array {
  return format === "knet" ? key : key.subarray(0, HMAC_KEY_BYTES);
}
