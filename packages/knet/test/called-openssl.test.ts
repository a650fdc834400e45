import {
  Authkey,
  createEnvelope,
  createPortableEnvelope,
  type EnvelopeOptions,
  type PacketEnvelope,
} from "@corosync/crypto";
import { CIPHER_NAMES, fillSystemRandom, HASH_NAMES } from "@corosync/crypto/internal";
import { loadNative } from "@corosync/native";
import { describe, expect, it } from "vitest";

const openssl = (await loadNative())?.openssl ?? null;
const keyBytes = Uint8Array.from({ length: 200 }, (_, i) => (i * 37 + 11) & 0xff);
const suites = CIPHER_NAMES.filter((cipher) => cipher !== "3des").flatMap((cipher) =>
  HASH_NAMES.filter((hash) => hash !== "none").flatMap((hash) =>
    (["knet", "corosync2"] as const).map((format) => ({ cipher, hash, format })),
  ),
);

function optionsOf(suite: (typeof suites)[number]): EnvelopeOptions {
  return { ...suite, key: new Authkey(keyBytes.slice()), fillRandom: fillSystemRandom, openssl };
}

/** Seals with one envelope and opens with the other. */
function passed(plain: Uint8Array, seals: PacketEnvelope, opens: PacketEnvelope): Uint8Array | number {
  const packet = new Uint8Array(seals.sealedLength(plain.length));
  seals.seal(plain, 0, plain.length, packet, 0);
  const out = new Uint8Array(plain.length + 64);
  const length = opens.open(packet, 0, packet.length, out, 0);
  return length < 0 ? length : out.slice(0, length);
}

describe.runIf(openssl !== null)("an envelope that calls OpenSSL directly", () => {
  it.each(suites)(
    "$format, $cipher/$hash: interoperates with the portable implementation in both directions",
    (suite) => {
      const ours = createEnvelope(optionsOf(suite))!;
      const portable = createPortableEnvelope(optionsOf(suite))!;
      for (const length of [1, 15, 16, 17, 500, 1400, 9000]) {
        const plain = Uint8Array.from({ length }, (_, i) => i * 7);
        expect(passed(plain, ours, portable)).toEqual(plain);
        expect(passed(plain, portable, ours)).toEqual(plain);
      }
      ours.wipe();
      ours.wipe();
      expect(() => ours.seal(keyBytes, 0, 3, new Uint8Array(200), 0)).toThrow("the authkey has been wiped");
    },
  );

  it("reports unsupported algorithms and does not access memory out of bounds", () => {
    const memory = new Uint8Array(new ArrayBuffer(256));
    expect(() => openssl!.cbc("aes-7-cbc", keyBytes, true, memory)).toThrow(
      "OpenSSL has no cipher aes-7-cbc",
    );
    expect(() => openssl!.hmac("sha7", keyBytes, memory)).toThrow("OpenSSL has no hash sha7");
    const cipher = openssl!.cbc("aes-128-cbc", keyBytes, true, memory);
    expect(() => cipher.update(128, 144)).toThrow("144 bytes at offset 128 exceed the buffer of 256 bytes");
    cipher.free();
    expect(() => cipher.update(0, 16)).toThrow("its key has been overwritten");
    expect(memory).toEqual(new Uint8Array(256));
  });
});
