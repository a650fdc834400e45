import { expect, it } from "vitest";
import { generateAuthkey } from "./authkey.ts";
import { encryptAuthkey, KeyRecipient } from "./key-transfer.ts";
import { fillSystemRandom } from "./system-random.ts";

const key = generateAuthkey(256, fillSystemRandom);
const bytes = key.withBytes((content) => Buffer.from(content));

it("encrypts a key so that only its recipient can read it", () => {
  const recipient = new KeyRecipient();
  const encrypted = encryptAuthkey(key, recipient.publicKey);
  const revealsKey = Buffer.from(encrypted, "base64url").includes(bytes.subarray(0, 8));
  expect(revealsKey).toBe(false);
  const decrypted = recipient.decrypt(encrypted);
  expect(decrypted.withBytes((content) => bytes.equals(content))).toBe(true);
  expect(() => new KeyRecipient().decrypt(encrypted)).toThrow("the new key cannot be decrypted");
});

it("refuses a key that was altered or cut", () => {
  const recipient = new KeyRecipient();
  const encrypted = Buffer.from(encryptAuthkey(key, recipient.publicKey), "base64url");
  const offsets = { inKeyHeader: 0, inPublicKey: 20, inCiphertext: 60, inTag: encrypted.length - 1 };
  for (const at of Object.values(offsets)) {
    const withFlippedBit = encrypted.with(at, encrypted[at]! ^ 1);
    const truncated = encrypted.subarray(0, at);
    for (const bad of [withFlippedBit, truncated])
      expect(() => recipient.decrypt(Buffer.from(bad).toString("base64url"))).toThrow("cannot be decrypted");
  }
});
