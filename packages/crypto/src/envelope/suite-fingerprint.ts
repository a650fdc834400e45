import { createHash } from "node:crypto";
import type { EnvelopeOptions } from "./envelope-options.ts";

const PURPOSE = "corosync suite fingerprint 1\0";

/**
 * Returns a 32-bit fingerprint of key, cipher and hash, so that members can compare them without revealing them. It is
 * a one-way function of at least 1024 bits of key.
 * @throws AuthkeyError when the key has been wiped
 */
export function suiteFingerprint({
  cipher,
  hash,
  key,
}: Pick<EnvelopeOptions, "cipher" | "hash" | "key">): number {
  return key.withBytes((bytes) => {
    const digest = createHash("sha256").update(PURPOSE).update(`${cipher}/${hash}\0`).update(bytes).digest();
    return digest.readUInt32LE(0);
  });
}
