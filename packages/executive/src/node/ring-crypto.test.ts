import { generateAuthkey } from "@corosync/crypto";
import { fillSystemRandom as fillRandom } from "@corosync/crypto/internal";
import { expect, it } from "vitest";
import { RingCrypto } from "./ring-crypto.ts";

it("keeps the chosen library for a new cipher, and does not fall back to OpenSSL", () => {
  const suite = { cipher: "aes256", hash: "sha256", key: generateAuthkey(128, fillRandom) } as const;
  const crypto = new RingCrypto(suite, { fillRandom, library: "noble" }, () => undefined);
  expect(() => crypto.prepare({ ...suite, cipher: "3des" })).toThrow("not supported by the portable");
});
