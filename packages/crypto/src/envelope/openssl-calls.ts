/** A keyed cipher that works on a buffer at a fixed address. */
export interface OpensslCipher {
  /** Encrypts or decrypts part of the buffer in place. The length must be a multiple of the block size. */
  update(at: number, length: number): void;
  /** Frees the OpenSSL context. */
  free(): void;
}

/** A keyed HMAC that works on a buffer at a fixed address. */
export interface OpensslHmac {
  /** Computes the HMAC of `length` bytes at offset `at` of the buffer, and writes it to `digest`. */
  digest(at: number, length: number, digest: Uint8Array): void;
  /** Frees the OpenSSL context. */
  free(): void;
}

/**
 * Direct calls to OpenSSL on a buffer at a fixed address. The `openssl` object of `@corosync/native` implements this
 * interface. It is declared here so that `@corosync/crypto` does not depend on `@corosync/native`.
 */
export interface OpensslCalls {
  /**
   * Creates a cipher in CBC mode, without padding. The first IV is zero. The last ciphertext block of each `update`
   * call is the IV of the next call.
   * @param cipher OpenSSL's name of the cipher, such as "aes-256-cbc"
   * @param memory the bytes that the cipher works on. The array must be longer than 64 bytes, and have its own
   *   ArrayBuffer.
   * @throws Error if OpenSSL does not offer the cipher
   */
  cbc(cipher: string, key: Uint8Array, encrypts: boolean, memory: Uint8Array): OpensslCipher;
  /**
   * Creates an HMAC that authenticates ranges of `memory`.
   * @throws Error if OpenSSL does not offer the hash
   */
  hmac(hash: string, key: Uint8Array, memory: Uint8Array): OpensslHmac;
}
