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
  /** The source of the salts. It is asked for 4096 bytes every 256 packets. */
  readonly fillRandom: FillRandom;
  /** The layout of the packets. The default is "corosync2". */
  readonly format?: PacketFormat;
  /** Direct calls to OpenSSL, which seal and open in half the time. By default node:crypto is used. */
  readonly openssl?: OpensslCalls | null;
}

interface CipherSuite {
  readonly format: PacketFormat;
  readonly cipher: RealCipherName | null;
  readonly hash: RealHashName;
}

/**
 * The suite to build, or null for none/none: such packets travel bare, as corosync 3.x sends them.
 * @throws CipherSuiteError for unknown names, for a cipher without a hash, and for 3des with knet
 */
export function suiteOf({ cipher, hash, format = "corosync2" }: EnvelopeOptions): CipherSuite | null {
  if (!CIPHER_NAMES.includes(cipher)) throw new CipherSuiteError(`unknown cipher "${cipher}"`);
  if (!HASH_NAMES.includes(hash)) throw new CipherSuiteError(`unknown hash "${hash}"`);
  if (hash === "none") {
    if (cipher === "none") return null;
    throw new CipherSuiteError("crypto_cipher requires crypto_hash with value other than none");
  }
  if (cipher === "3des" && format === "knet") throw new CipherSuiteError("knet does not support cipher 3des");
  return { format, cipher: cipher === "none" ? null : cipher, hash };
}

/** Returns the part of the authkey that the HMAC uses: all of it for knet, the first 128 bytes for corosync 2. */
export function hmacKeyOf(key: Uint8Array, format: PacketFormat): Uint8Array {
  return format === "knet" ? key : key.subarray(0, HMAC_KEY_BYTES);
}
