/**
 * Encrypts a new authkey for one node. The ring's own encryption is not enough for that: a key is replaced because
 * somebody else has the old one, and could decrypt a recording with it. This is ECIES, with X25519, HKDF and AES-GCM.
 */
import {
  createCipheriv,
  createDecipheriv,
  createPublicKey,
  diffieHellman,
  generateKeyPairSync,
  hkdfSync,
  type KeyObject,
} from "node:crypto";
import { Authkey, AuthkeyError } from "./authkey.ts";

const SPKI = { format: "der", type: "spki" } as const;
/** The length of an X25519 key in that encoding. */
const PUBLIC_KEY_BYTES = 44;
const TAG_BYTES = 16;
const CIPHER_KEY_BYTES = 32;
const NO_SALT = "";
/** Each cipher key encrypts one message, so the nonce need not vary. */
const NONCE = new Uint8Array(12);

/** A pair of keys that exists only in memory, with which a node receives authkeys. */
export class KeyRecipient {
  readonly #pair = generateKeyPairSync("x25519");
  /** In base64url. */
  readonly publicKey = this.#pair.publicKey.export(SPKI).toString("base64url");

  /** Decrypts the result of `encryptAuthkey`. @throws AuthkeyError if it is for another recipient, or was altered */
  decrypt(encrypted: string): Authkey {
    const bytes = Buffer.from(encrypted, "base64url");
    let plain: Buffer | undefined;
    try {
      const key = cipherKey(this.#pair.privateKey, bytes.subarray(0, PUBLIC_KEY_BYTES));
      const cipher = createDecipheriv("aes-256-gcm", key, NONCE, { authTagLength: TAG_BYTES });
      cipher.setAuthTag(bytes.subarray(-TAG_BYTES));
      plain = cipher.update(bytes.subarray(PUBLIC_KEY_BYTES, -TAG_BYTES));
      cipher.final();
      return new Authkey(plain);
    } catch (cause) {
      throw new AuthkeyError("the new key cannot be decrypted", { cause });
    } finally {
      plain?.fill(0);
    }
  }
}

/**
 * Encrypts a key for the `KeyRecipient` with this public key. Returns `sender's public key | ciphertext | tag` in
 * base64url.
 */
export function encryptAuthkey(key: Authkey, recipient: string): string {
  const { publicKey, privateKey } = generateKeyPairSync("x25519");
  const cipher = createCipheriv(
    "aes-256-gcm",
    cipherKey(privateKey, Buffer.from(recipient, "base64url")),
    NONCE,
  );
  const sender = publicKey.export(SPKI);
  const ciphertext = key.withBytes((bytes) => cipher.update(bytes));
  const remainder = cipher.final();
  const parts = [sender, ciphertext, remainder, cipher.getAuthTag()];
  return Buffer.concat(parts).toString("base64url");
}

function cipherKey(privateKey: KeyObject, other: Buffer): Uint8Array {
  const publicKey = createPublicKey({ ...SPKI, key: other });
  const shared = diffieHellman({ privateKey, publicKey });
  return new Uint8Array(hkdfSync("sha256", shared, NO_SALT, "corosync authkey transfer", CIPHER_KEY_BYTES));
}
