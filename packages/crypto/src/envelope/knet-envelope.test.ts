import { readFileSync } from "node:fs";
import { describe, expect, it } from "vitest";
import { type Authkey, authkeyFromBytes, type FillRandom } from "../authkey.ts";
import { fillSystemRandom } from "../system-random.ts";
import { BARE_ENVELOPE } from "./bare-envelope.ts";
import { ChangingEnvelope } from "./changing-envelope.ts";
import type { CipherName, HashName } from "./cipher-suite.ts";
import { createEnvelope } from "./openssl-envelope.ts";
import { isOpenFailure, OpenFailure, type PacketEnvelope } from "./packet-envelope.ts";
import { SALT_BYTES } from "./packet-layout.ts";
import { createPortableEnvelope } from "./portable-envelope.ts";

const FLIPPED_BIT = 0x10;

interface Vector {
  cipher: CipherName;
  hash: HashName;
  name: string;
  plain: string;
  packet: string;
}

const file: { key: string; vectors: Vector[] } = JSON.parse(
  readFileSync(new URL("../../test/vectors/knet-1.25.json", import.meta.url), "utf8"),
);
const key: Authkey = authkeyFromBytes(Buffer.from(file.key, "hex"), "vectors");

function envelopeOf(cipher: CipherName, hash: HashName, fillRandom: FillRandom = fillSystemRandom) {
  return (
    createEnvelope({ cipher, hash, key, fillRandom, format: "knet" }) ?? expect.unreachable("no envelope")
  );
}

function opened(by: PacketEnvelope, packet: Uint8Array): string | number {
  const out = new Uint8Array(packet.length);
  const length = by.open(packet, 0, packet.length, out, 0);
  return isOpenFailure(length) ? length : Buffer.from(out.subarray(0, length)).toString("hex");
}

function sealed(by: PacketEnvelope, plain: Uint8Array): Uint8Array {
  const out = new Uint8Array(by.sealedLength(plain.length));
  expect(by.seal(plain, 0, plain.length, out, 0)).toBe(out.length);
  return out;
}

describe.each(file.vectors)("a frame of libknet, $cipher/$hash $name (spec knet 3)", (vector) => {
  const packet = Buffer.from(vector.packet, "hex");

  it.each([createEnvelope, createPortableEnvelope])("opens with %o", (create) => {
    const { cipher, hash, plain } = vector;
    const envelope =
      create({ cipher, hash, key, fillRandom: () => {}, format: "knet" }) ??
      expect.unreachable("no envelope");
    expect(opened(envelope, packet)).toBe(plain);
  });

  it("is reproduced by sealing the same bytes with the same salt", () => {
    const { cipher, hash, plain } = vector;
    const salted = (bytes: Uint8Array) => bytes.set(packet.subarray(0, SALT_BYTES));
    const envelope =
      createPortableEnvelope({ cipher, hash, key, fillRandom: salted, format: "knet" }) ??
      expect.unreachable("no envelope");
    const reproduced = sealed(envelope, Buffer.from(plain, "hex"));
    expect(Buffer.from(reproduced).toString("hex")).toBe(vector.packet);
  });
});

describe("the knet envelope", () => {
  const SUITES: { cipher: CipherName; hash: HashName }[] = [
    { cipher: "none", hash: "md5" },
    { cipher: "aes128", hash: "sha1" },
    { cipher: "aes192", hash: "sha384" },
    { cipher: "aes256", hash: "sha256" },
    { cipher: "aes256", hash: "sha512" },
  ];

  it.each(SUITES)("$cipher/$hash: computes the longest frame that fits in a datagram", ({ cipher, hash }) => {
    const envelope = envelopeOf(cipher, hash);
    for (let bytes = 130; bytes < 200; bytes++) {
      const limit = envelope.plainLimit(bytes);
      expect(envelope.sealedLength(limit)).toBeLessThanOrEqual(bytes);
      expect(envelope.sealedLength(limit + 1)).toBeGreaterThan(bytes);
    }
  });

  it.each(SUITES)("$cipher/$hash: refuses a changed byte anywhere", ({ cipher, hash }) => {
    const envelope = envelopeOf(cipher, hash);
    const packet = sealed(envelope, new Uint8Array(40).fill(7));
    for (let at = 0; at < packet.length; at++) {
      packet[at]! ^= FLIPPED_BIT;
      expect(opened(envelope, packet)).toBe(OpenFailure.InvalidDigest);
      packet[at]! ^= FLIPPED_BIT;
    }
    expect(opened(envelope, packet)).toBe("07".repeat(40));
  });

  it("rejects suites that knet does not support", () => {
    expect(() => envelopeOf("3des", "sha1")).toThrow("knet does not support cipher 3des");
    expect(() => envelopeOf("aes256", "none")).toThrow("Encryption needs a hash");
  });

  it("can be enabled and disabled on a live connection without packet loss (spec knet 12)", () => {
    const plain = new Uint8Array(30).fill(1);
    const ours = new ChangingEnvelope(BARE_ENVELOPE);
    const theirs = new ChangingEnvelope(BARE_ENVELOPE);
    const bothHear = () => {
      expect(opened(ours, sealed(theirs, plain))).toBe("01".repeat(30));
      expect(opened(theirs, sealed(ours, plain))).toBe("01".repeat(30));
    };
    const steps = (next: () => PacketEnvelope) => {
      for (const node of [ours, theirs]) {
        node.accept(next());
        bothHear();
      }
      for (const node of [ours, theirs]) {
        node.activate();
        bothHear();
      }
      for (const node of [ours, theirs]) {
        node.forget();
        bothHear();
      }
    };
    steps(() => envelopeOf("aes256", "sha256"));
    expect(opened(ours, plain)).toBe(OpenFailure.TooShort);
    steps(() => BARE_ENVELOPE);
    expect(opened(ours, plain)).toBe("01".repeat(30));
  });
});
