import { createEnvelope } from "./openssl-envelope.ts";
import { createPortableEnvelope } from "./portable-envelope.ts";

/**
 * The library that implements the ciphers and hashes: Node's OpenSSL, or `@noble` in pure JavaScript. Both produce the
 * same packet format.
 */
export type CryptoLibrary = "openssl" | "noble";

/** The function that creates an envelope with each library. */
export const CRYPTO_LIBRARIES: Readonly<Record<CryptoLibrary, typeof createEnvelope>> = {
  openssl: createEnvelope,
  noble: createPortableEnvelope,
};
