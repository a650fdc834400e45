/** A keyed cipher that works on a buffer at a fixed address. */
export interface OpensslCipher {
  /** Encrypts or decrypts part of the buffer in place. The length must be a multiple of the block size. */
  update(at: number, length: number): void;
  /** Frees the OpenSSL context. */
  free(): void;
}

/** A keyed HMAC that works on a buffer at a fixed address. */
export interface OpensslHmac {
  /** Writes the HMAC of a part of the memory to `digest`. */
  digest(at: number, length: number, digest: Uint8Array): void;
  /** Frees the OpenSSL context. */
  free(): void;
}

/**
 * Direct calls to OpenSSL on a buffer at a fixed address. `openssl` of `@corosync/native` implements them. They are
 * declared here so that this package does not depend on that one.
 */
export interface OpensslCalls {
  /**
   * CBC without padding. The first IV is zero, and the last block of ciphertext of a call is the IV of the next.
   * @param cipher OpenSSL's name, such as "aes-256-cbc"
   * @param memory more than 64 bytes, in a buffer of its own
   * @throws Error if OpenSSL does not offer the cipher
   */
  cbc(cipher: string, key: Uint8Array, encrypts: boolean, memory: Uint8Array): OpensslCipher;
  /** An HMAC of parts of the memory. @throws Error if OpenSSL does not offer the hash */
  hmac(hash: string, key: Uint8Array, memory: Uint8Array): OpensslHmac;
}
