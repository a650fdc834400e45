/** Values of `totem.crypto_cipher` with an envelope (spec totem 16). */
export const CIPHER_NAMES = ["none", "aes256", "aes192", "aes128", "3des"] as const;
/** Values of `totem.crypto_hash`. */
export const HASH_NAMES = ["none", "md5", "sha1", "sha256", "sha384", "sha512"] as const;

/** The name of a cipher, as in `totem.crypto_cipher` of corosync.conf. */
export type CipherName = (typeof CIPHER_NAMES)[number];
/** The name of a hash, as in `totem.crypto_hash` of corosync.conf. */
export type HashName = (typeof HASH_NAMES)[number];
export type RealCipherName = Exclude<CipherName, "none">;
export type RealHashName = Exclude<HashName, "none">;

/** Thrown when a cipher or hash is unavailable, or the two cannot be combined. */
export class CipherSuiteError extends Error {
  override readonly name = "CipherSuiteError";
}

/** The number of authkey bytes that the HMAC uses, which is the full length of a 2.x key. */
export const HMAC_KEY_BYTES = 128;

/** OpenSSL's names of the ciphers. */
export const OPENSSL_CIPHERS: Readonly<Record<RealCipherName, string>> = {
  aes256: "aes-256-cbc",
  aes192: "aes-192-cbc",
  aes128: "aes-128-cbc",
  "3des": "des-ede3-cbc",
};

export const CIPHER_KEY_BYTES: Readonly<Record<RealCipherName, number>> = {
  aes256: 32,
  aes192: 24,
  aes128: 16,
  "3des": 24,
};

export const CIPHER_BLOCK_BYTES: Readonly<Record<RealCipherName, number>> = {
  aes256: 16,
  aes192: 16,
  aes128: 16,
  "3des": 8,
};

export const DIGEST_BYTES: Readonly<Record<RealHashName, number>> = {
  md5: 16,
  sha1: 20,
  sha256: 32,
  sha384: 48,
  sha512: 64,
};

/** Block of the compression function, to which HMAC pads its key. */
export const HASH_BLOCK_BYTES: Readonly<Record<RealHashName, number>> = {
  md5: 64,
  sha1: 64,
  sha256: 64,
  sha384: 128,
  sha512: 128,
};
