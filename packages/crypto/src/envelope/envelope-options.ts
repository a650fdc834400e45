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
 * The layout of packets: that of corosync 2.3.5 over udp and udpu (spec totem 16), or the frames of knet (spec knet
 * 3).
 */
export type PacketFormat = "corosync2" | "knet";

/** The parameters of an envelope. */
export interface EnvelopeOptions {
  readonly cipher: CipherName;
  readonly hash: HashName;
  readonly key: Authkey;
  /** The source of the salts. It is asked for 4096 bytes every 256 packets. The default is the system's. */
  readonly fillRandom?: FillRandom;
  /** The layout of the packets. The default is "corosync2". */
  readonly format?: PacketFormat;
  /**
   * Direct calls to OpenSSL, which seal and open in half the time. By default node:crypto is used.
   * `createPortableEnvelope` ignores this.
   */
  readonly openssl?: OpensslCalls | null;
}

/** Options with a hash, for which there is always an envelope. */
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
