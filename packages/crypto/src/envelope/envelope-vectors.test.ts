import { createCipheriv } from "node:crypto";
import { readFileSync } from "node:fs";
import { describe, expect, it } from "vitest";
import { authkeyFromBytes, type FillRandom } from "../authkey.ts";
import {
  CIPHER_BLOCK_BYTES,
  CIPHER_KEY_BYTES,
  type CipherName,
  DIGEST_BYTES,
  type HashName,
} from "./cipher-suite.ts";
import { createEnvelope } from "./openssl-envelope.ts";
import { HEADER_BYTES, SALT_BYTES } from "./packet-layout.ts";
import { createPortableEnvelope } from "./portable-envelope.ts";

const SALT_AT = HEADER_BYTES;
const CIPHERTEXT_AT = SALT_AT + SALT_BYTES;

interface Vector {
  cipher: CipherName;
  hash: HashName;
  sec_header_size: number;
  plaintext: string;
  packet: string;
}

const file: { key: string; vectors: Vector[] } = JSON.parse(
  readFileSync(new URL("../../test/vectors/crypto-2.3.5.json", import.meta.url), "utf8"),
);
const keyBytes = Buffer.from(file.key, "hex");
const key = authkeyFromBytes(keyBytes, "vectors");
// none/none is left out: 2.3.5 gives such packets a header, but this implementation does not (spec totem 16).
const vectors = file.vectors.filter(({ hash }) => hash !== "none");

const nothingRandom: FillRandom = () => {
  throw new Error("no randomness expected");
};

/** Fills the first 16 bytes with `salt`, as the first packet uses them. */
function startingWith(salt: Uint8Array): FillRandom {
  return (bytes) => bytes.set(salt);
}

const aesOrUnencrypted = vectors.filter(({ cipher }) => cipher !== "3des");

const implementations = [
  { name: "openssl", create: createEnvelope, offered: vectors },
  { name: "portable", create: createPortableEnvelope, offered: aesOrUnencrypted },
];

it("the vectors cover every pair of cipher and hash", () => {
  const pairs = new Set(vectors.map(({ cipher, hash }) => `${cipher}/${hash}`));
  expect(pairs.size).toBe(25);
});

describe.each(implementations)("packets of corosync 2.3.5, $name", ({ create, offered }) => {
  it.each(offered)("opens $cipher/$hash $packet", ({ cipher, hash, packet, plaintext }) => {
    const envelope =
      create({ cipher, hash, key, fillRandom: nothingRandom }) ?? expect.unreachable("no envelope");
    const received = Buffer.from(packet, "hex");
    const out = new Uint8Array(received.length);
    const length = envelope.open(received, 0, received.length, out, 0);
    expect(length).toBe(plaintext.length / 2);
    const opened = Buffer.from(out.subarray(0, length));
    expect(opened.toString("hex")).toBe(plaintext);
  });

  it.each(offered)(
    "has the same overhead as C: $cipher/$hash",
    ({ cipher, hash, sec_header_size, packet, plaintext }) => {
      const envelope =
        create({ cipher, hash, key, fillRandom: nothingRandom }) ?? expect.unreachable("no envelope");
      expect(envelope.overheadBytes).toBe(sec_header_size);
      expect(envelope.sealedLength(plaintext.length / 2)).toBe(packet.length / 2);
    },
  );
});

describe("sealing the same bytes", () => {
  const sealed = (create: typeof createEnvelope, { cipher, hash, plaintext }: Vector, random: FillRandom) => {
    const plain = Buffer.from(plaintext, "hex");
    const envelope = create({ cipher, hash, key, fillRandom: random }) ?? expect.unreachable("no envelope");
    const out = new Uint8Array(envelope.sealedLength(plain.length));
    expect(envelope.seal(plain, 0, plain.length, out, 0)).toBe(out.length);
    return Buffer.from(out).toString("hex");
  };

  it.each(aesOrUnencrypted)("portable, $cipher/$hash $packet", (vector) => {
    const salt = Buffer.from(vector.packet, "hex").subarray(SALT_AT, CIPHERTEXT_AT);
    expect(sealed(createPortableEnvelope, vector, startingWith(salt))).toBe(vector.packet);
  });

  it.each(vectors)("openssl, $cipher/$hash $packet", (vector) => {
    const salt = Buffer.from(vector.packet, "hex").subarray(SALT_AT, CIPHERTEXT_AT);
    const fillRandom = vector.cipher === "none" ? nothingRandom : startingWith(salt);
    expect(sealed(createEnvelope, vector, fillRandom)).toBe(vector.packet);
  });
});

it("produces packets that an independent cipher decrypts with the sent IV", () => {
  const envelope =
    createEnvelope({
      cipher: "3des",
      hash: "md5",
      key,
      fillRandom: (bytes) => bytes.set(bytes.map((_, i) => i * 31)),
    }) ?? expect.unreachable("no envelope");
  const salts = new Set<string>();
  for (let round = 0; round < 300; round++) {
    const plain = Buffer.from(`message ${round} ${"x".repeat(round % 40)}`);
    const packet = Buffer.alloc(envelope.sealedLength(plain.length));
    envelope.seal(plain, 0, plain.length, packet, 0, { receiver: 0, index: 1, counter: round });
    const iv = packet.subarray(SALT_AT, SALT_AT + CIPHER_BLOCK_BYTES["3des"]);
    salts.add(iv.toString("hex"));
    const cipher = createCipheriv("des-ede3-cbc", keyBytes.subarray(0, CIPHER_KEY_BYTES["3des"]), iv);
    const expected = Buffer.concat([cipher.update(plain), cipher.final()]);
    expect(packet.subarray(CIPHERTEXT_AT, packet.length - DIGEST_BYTES.md5)).toEqual(expected);
  }
  expect(salts.size).toBe(300);
});
