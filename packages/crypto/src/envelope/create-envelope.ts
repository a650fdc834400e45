import { CipherSuiteError } from "./cipher-suite.ts";
import type { EnvelopeOptions } from "./envelope-options.ts";
import { createOpensslEnvelope } from "./openssl-envelope.ts";
import type { PacketEnvelope } from "./packet-envelope.ts";
import { createPortableEnvelope } from "./portable-envelope.ts";

/**
 * Creates the packet envelope of corosync 2.x (spec totem 16) or, with the format "knet", of knet (spec knet 3).
 * Returns null for none/none, whose packets are sent unprotected. OpenSSL is preferred because it is faster at every
 * packet size, even for the token (bench/envelope.js). The portable implementation is used for algorithms that this
 * OpenSSL lacks, such as MD5 in a FIPS build.
 * @throws CipherSuiteError when a cipher is given without a hash, or either is unavailable (3des, if OpenSSL lacks it)
 * @throws AuthkeyError when the key has been wiped
 */
export function createEnvelope(options: EnvelopeOptions): PacketEnvelope | null {
  try {
    return createOpensslEnvelope(options);
  } catch (error) {
    // Only errors from OpenSSL have a cause. An invalid pair would fail in the portable implementation too.
    if (!(error instanceof CipherSuiteError) || error.cause === undefined || options.cipher === "3des")
      throw error;
    return createPortableEnvelope(options);
  }
}
