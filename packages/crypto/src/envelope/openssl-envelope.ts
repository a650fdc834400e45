import { CbcEnvelope } from "./cbc-envelope.ts";
import { CipherSuiteError, type RealCipherName } from "./cipher-suite.ts";
import { DirectCbc, DirectHmac } from "./direct-openssl.ts";
import { type AuthenticatedOptions, type EnvelopeOptions, hmacKeyOf, suiteOf } from "./envelope-options.ts";
import { LabelCipher } from "./label-cipher.ts";
import { NodeCryptoCbc, NodeCryptoHmac } from "./node-crypto.ts";
import type { OpensslCalls } from "./openssl-calls.ts";
import type { Envelope } from "./packet-envelope.ts";
import { createPacketScratch, type PacketCipher, type PacketScratch, packetStart } from "./packet-scratch.ts";

/**
 * Creates an envelope, which encrypts and authenticates packets with the OpenSSL that is built into Node. The packets
 * have the format of Corosync 2.x (spec totem 16) or, with `format: "knet"`, the format of knet (spec knet 3).
 *
 * If OpenSSL refuses an algorithm, there is no fallback to another implementation, because the refusal may be the
 * system's policy, as in FIPS mode. `createPortableEnvelope` does not depend on OpenSSL.
 * @returns the envelope, or null if both cipher and hash are "none", in which case packets are sent unprotected
 * @throws CipherSuiteError if a cipher is given without a hash, or if OpenSSL does not offer the cipher or the hash
 * @throws AuthkeyError if the key has been wiped
 * @example
 * ```ts
 * import { createEnvelope, generateAuthkey } from "@corosync/crypto";
 *
 * const envelope = createEnvelope({ cipher: "aes256", hash: "sha256", key: generateAuthkey() });
 * const packet = envelope.encrypt(new TextEncoder().encode("hello"));
 * console.log(new TextDecoder().decode(envelope.decrypt(packet))); // hello
 * ```
 */
export function createEnvelope(options: AuthenticatedOptions): Envelope;
/**
 * Creates an envelope, which encrypts and authenticates packets with Node's OpenSSL. Returns null if both cipher and
 * hash are "none".
 */
export function createEnvelope(options: EnvelopeOptions): Envelope | null;
export function createEnvelope(options: EnvelopeOptions): Envelope | null {
  const suite = suiteOf(options);
  if (suite === null) return null;
  const { openssl = null } = options;
  return options.key.withBytes((key) => {
    const scratch = createPacketScratch();
    const hmacKey = hmacKeyOf(key, suite.format);
    const packetAt = packetStart(suite.format);
    const authenticator = requireSupported(`hash ${suite.hash}`, () => {
      if (openssl === null) return new NodeCryptoHmac(suite.hash, hmacKey, scratch, packetAt);
      return new DirectHmac(openssl, suite.hash, hmacKey, scratch, packetAt);
    });
    const encryption = suite.cipher && {
      cipher: createCipher(suite.cipher, key, scratch, openssl),
      labels: new LabelCipher(key, (labelKey, buffer) => createCipher("aes256", labelKey, buffer, openssl)),
    };
    return new CbcEnvelope(scratch, authenticator, encryption, options.fillRandom, suite.format);
  });
}

function createCipher(
  name: RealCipherName,
  key: Uint8Array,
  scratch: PacketScratch,
  openssl: OpensslCalls | null,
): PacketCipher {
  return requireSupported(`cipher ${name}`, () => {
    if (openssl === null || name === "3des") return new NodeCryptoCbc(name, key, scratch);
    return new DirectCbc(openssl, name, key, scratch);
  });
}

/** Runs `create`, and reports its failure as an algorithm that OpenSSL lacks. */
function requireSupported<T>(what: string, create: () => T): T {
  try {
    return create();
  } catch (error) {
    throw new CipherSuiteError(
      `${what} is not supported by the OpenSSL in use (${process.versions.openssl ?? "unknown version"}), which may be in FIPS mode; configure another algorithm, such as aes256 with sha256`,
      { cause: error },
    );
  }
}
