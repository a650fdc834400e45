import { createHmac } from "node:crypto";
import { inspect } from "node:util";
import { describe, expect, it } from "vitest";
import { Authkey, AuthkeyError, MIN_AUTHKEY_BYTES } from "../authkey.ts";
import { fillSystemRandom } from "../system-random.ts";
import {
  CIPHER_BLOCK_BYTES,
  CIPHER_NAMES,
  CipherSuiteError,
  DIGEST_BYTES,
  HASH_NAMES,
  HMAC_KEY_BYTES,
} from "./cipher-suite.ts";
import { openFailureReason } from "./open-failure-reason.ts";
import { createEnvelope } from "./openssl-envelope.ts";
import { DecryptionError, isOpenFailure, OpenFailure, type PacketEnvelope } from "./packet-envelope.ts";
import { FORMAT_MARK, HEADER_BYTES, Header, MAX_PACKET_BYTES, SALT_BYTES } from "./packet-layout.ts";
import { createPortableEnvelope } from "./portable-envelope.ts";

const key = new Authkey(new TextEncoder().encode("SECRETKEY".repeat(20)));
const fillRandom = fillSystemRandom;

/** The first bytes of packets in other formats (spec totem 2.1). */
const MAGIC_HIGH = 0xc0;
const MAGIC_LOW = 0x70;
const TOTEM_VERSION = 2;
const COROSYNC_2_2_MARK = 0xff;
const KNET_VERSION = 0x01;
const ORF_TOKEN_TYPE = 0;
const UNKNOWN_MARK = 0x88;

const LAST_IV_BYTE_AT = HEADER_BYTES + SALT_BYTES - 1;
/** Fills an output buffer that must not be written to. */
const UNTOUCHED = 0xaa;

function required(envelope: PacketEnvelope | null): PacketEnvelope {
  return envelope ?? expect.unreachable("no envelope");
}

describe("choice of cipher and hash", () => {
  it("has no envelope for none/none", () => {
    expect(createEnvelope({ cipher: "none", hash: "none", key, fillRandom })).toBeNull();
    expect(createPortableEnvelope({ cipher: "none", hash: "none", key, fillRandom })).toBeNull();
  });

  it("requires a hash for a cipher", () => {
    for (const cipher of CIPHER_NAMES.filter((name) => name !== "none")) {
      expect(() => createEnvelope({ cipher, hash: "none", key, fillRandom })).toThrow(
        new CipherSuiteError(
          "crypto_cipher is set, but crypto_hash is none. Encryption needs a hash, such as sha256",
        ),
      );
    }
  });

  it("reports that the portable implementation does not support 3des", () => {
    expect(() => createPortableEnvelope({ cipher: "3des", hash: "sha1", key, fillRandom })).toThrow(
      new CipherSuiteError("cipher 3des is not supported by the portable implementation"),
    );
  });

  it("rejects unknown names", () => {
    const options = { key, fillRandom, ...JSON.parse('{"cipher":"rot13","hash":"sha1"}') };
    expect(() => createEnvelope(options)).toThrow(
      new CipherSuiteError(`unknown cipher "rot13"; cipher must be one of ${CIPHER_NAMES.join(", ")}`),
    );
    const other = { key, fillRandom, ...JSON.parse('{"cipher":"none","hash":"crc"}') };
    expect(() => createEnvelope(other)).toThrow(
      new CipherSuiteError(`unknown hash "crc"; hash must be one of ${HASH_NAMES.join(", ")}`),
    );
  });
});

describe("an envelope", () => {
  it("keeps working after the key is wiped", () => {
    const shortLived = new Authkey(new Uint8Array(MIN_AUTHKEY_BYTES).fill(9));
    const options = { cipher: "aes256", hash: "sha1", key: shortLived, fillRandom } as const;
    const sender = required(createEnvelope(options));
    const receiver = required(createPortableEnvelope(options));
    shortLived.wipe();
    const packet = new Uint8Array(200);
    const out = new Uint8Array(200);
    const sealedLength = sender.seal(Uint8Array.of(1, 2, 3), 0, 3, packet, 0);
    expect(receiver.open(packet, 0, sealedLength, out, 0)).toBe(3);
  });

  it("cannot be created from a wiped key", () => {
    const shortLived = new Authkey(new Uint8Array(MIN_AUTHKEY_BYTES).fill(9));
    const options = { cipher: "aes256", hash: "sha1", key: shortLived, fillRandom } as const;
    shortLived.wipe();
    expect(() => createEnvelope(options)).toThrow(AuthkeyError);
  });

  it.each([
    { whose: "OpenSSL's", create: createEnvelope },
    { whose: "the portable", create: createPortableEnvelope },
  ])("opens and seals nothing once it is wiped: $whose", ({ create }) => {
    for (const cipher of ["none", "aes128", "aes256"] as const) {
      const wiped = required(create({ cipher, hash: "sha256", key, fillRandom }));
      const other = required(create({ cipher, hash: "sha256", key, fillRandom }));
      const packet = new Uint8Array(wiped.sealedLength(3));
      wiped.seal(Uint8Array.of(1, 2, 3), 0, 3, packet, 0);
      const plain = new Uint8Array(3);
      wiped.wipe();
      wiped.wipe();
      expect(wiped.open(packet, 0, packet.length, plain, 0)).toBe(OpenFailure.InvalidDigest);
      expect([...plain]).toEqual([0, 0, 0]);
      expect(() => wiped.seal(plain, 0, 3, packet, 0)).toThrow(AuthkeyError);
      expect(other.open(packet, 0, packet.length, plain, 0)).toBe(3);
    }
  });

  it("shows no key when inspected", () => {
    const envelopes = [createEnvelope, createPortableEnvelope].map((create) =>
      create({ cipher: "aes256", hash: "sha512", key, fillRandom }),
    );
    const dump = (value: unknown) => inspect(value, { depth: 9, showHidden: true }) + JSON.stringify(value);
    const shown = envelopes.map(dump).join();
    // The first three bytes of the key as `inspect` would print them. HMAC keeps the key XORed with each of its pads.
    const traces = { plain: "83, 69, 67", withInnerPad: "101, 115, 117", withOuterPad: "15, 25, 31" };
    for (const trace of Object.values(traces)) expect(shown).not.toContain(trace);
    expect(shown.length).toBeLessThan(1000);
  });
});

describe("rejected packets", () => {
  const options = { cipher: "aes128", hash: "sha256", key, fillRandom } as const;
  const envelope = required(createEnvelope(options));
  const packetLength = (dataBytes: number) => HEADER_BYTES + SALT_BYTES + dataBytes + DIGEST_BYTES.sha256;
  const out = new Uint8Array(4096);
  const open = (packet: Uint8Array, by: PacketEnvelope = envelope) =>
    by.open(packet, 0, packet.length, out, 0);
  const reason = (packet: Uint8Array) => openFailureReason(open(packet), packet, 0, packet.length);

  function sealed(text: string, by: PacketEnvelope = envelope): Uint8Array {
    const plain = new TextEncoder().encode(text);
    const packet = new Uint8Array(by.sealedLength(plain.length));
    by.seal(plain, 0, plain.length, packet, 0);
    return packet;
  }

  it("reports a packet that is too short", () => {
    for (const length of [0, 1, 4]) expect(open(sealed("x").subarray(0, length))).toBe(OpenFailure.TooShort);
    expect(open(sealed("x").subarray(0, packetLength(15)))).toBe(OpenFailure.TooShort);
    expect(reason(new Uint8Array(3))).toBe("The packet is too short");
  });

  it("names the probable sender of another format", () => {
    const bare = Uint8Array.of(MAGIC_HIGH, MAGIC_LOW, TOTEM_VERSION, 0, 0, 0, 0, 0);
    expect(open(bare)).toBe(OpenFailure.CipherType);
    const rejection = (who: string) => `The packet has another format (likely sender: ${who})`;
    expect(reason(bare)).toBe(rejection("Corosync 3.x"));
    expect(reason(Uint8Array.of(MAGIC_LOW, MAGIC_HIGH, TOTEM_VERSION, 0, 0))).toBe(rejection("Corosync 3.x"));
    expect(reason(Uint8Array.of(COROSYNC_2_2_MARK, COROSYNC_2_2_MARK, 0, 0, 0))).toBe(
      rejection("Corosync 2.2"),
    );
    expect(reason(Uint8Array.of(KNET_VERSION, 0, 0, 0, 0))).toBe(rejection("unencrypted Kronosnet"));
    expect(reason(Uint8Array.of(ORF_TOKEN_TYPE, 0, 0, 0, 0))).toBe(
      rejection("Corosync 2.1 or older, without encryption"),
    );
    expect(reason(Uint8Array.of(UNKNOWN_MARK, 0, 0, 0, 0))).toBe(
      rejection("knet or Corosync up to 2.1 with encryption, or another program"),
    );
  });

  it("reports another hash type", () => {
    expect(open(Uint8Array.of(FORMAT_MARK, COROSYNC_2_2_MARK, 0, 0, 0))).toBe(OpenFailure.HashType);
    expect(reason(Uint8Array.of(FORMAT_MARK, COROSYNC_2_2_MARK, 0, 0, 0))).toBe(
      "The packet's header names another hash",
    );
  });

  it("refuses another key, hash and cipher", () => {
    const otherKey = new Authkey(new Uint8Array(MIN_AUTHKEY_BYTES).fill(1));
    const packet = sealed("hello", required(createEnvelope({ ...options, key: otherKey })));
    expect(open(packet)).toBe(OpenFailure.InvalidDigest);
    expect(reason(packet)).toBe("The packet has an invalid digest");
    const otherHash = required(createEnvelope({ ...options, hash: "sha512" }));
    const ofOtherHash = sealed("x".repeat(60), otherHash);
    expect(open(ofOtherHash)).toSatisfy(isOpenFailure);
    const otherCipher = required(createEnvelope({ ...options, cipher: "none" }));
    const ofOtherCipher = sealed("hello", otherCipher);
    expect(open(ofOtherCipher)).toSatisfy(isOpenFailure);
  });

  it("rejects nonzero reserved bytes, but only after authentication", () => {
    const packet = resealed(sealed("hello"), (bytes) => {
      bytes[Header.secondReservedAt] = 1;
    });
    expect(open(packet)).toBe(OpenFailure.ReservedBits);
    expect(reason(packet)).toContain("reserved bits");
    packet[Header.firstReservedAt] = 1;
    expect(open(packet)).toBe(OpenFailure.InvalidDigest);
  });

  it("refuses wrong padding of an authentic packet", () => {
    // In CBC a flipped bit of the IV flips that bit of the first block of plaintext, here the only one.
    const packet = resealed(sealed("hello"), (bytes) => {
      bytes[LAST_IV_BYTE_AT]! ^= 0x80;
    });
    expect(open(packet)).toBe(OpenFailure.Padding);
    expect(reason(packet)).toBe("The packet is malformed");
    const inconsistent = resealed(sealed("hello"), (bytes) => {
      bytes[LAST_IV_BYTE_AT - 1]! ^= 0x01;
    });
    expect(open(inconsistent)).toBe(OpenFailure.Padding);
  });

  it("rejects ciphertext that is not a whole number of blocks before decrypting", () => {
    const packet = new Uint8Array(packetLength(20));
    packet.set([FORMAT_MARK, FORMAT_MARK]);
    expect(open(packet)).toBe(OpenFailure.Padding);
  });

  it("rejects a packet that does not fit and leaves the output unchanged", () => {
    const packet = sealed("x".repeat(100));
    const small = new Uint8Array(99).fill(UNTOUCHED);
    expect(envelope.open(packet, 0, packet.length, small, 0)).toBe(OpenFailure.TooLong);
    const tiny = new Uint8Array(10).fill(UNTOUCHED);
    expect(envelope.open(packet, 0, packet.length, tiny, 0)).toBe(OpenFailure.TooLong);
    expect(small).toEqual(new Uint8Array(99).fill(UNTOUCHED));
    expect(envelope.open(packet, 0, packet.length, out, out.length - 99)).toBe(OpenFailure.TooLong);
    expect(envelope.open(packet, 0, packet.length, new Uint8Array(100), 0)).toBe(100);
  });

  it("rejects a packet that is longer than a datagram", () => {
    const huge = new Uint8Array(packetLength(4096 * CIPHER_BLOCK_BYTES.aes128));
    huge.set([FORMAT_MARK, FORMAT_MARK]);
    expect(open(huge)).toBe(OpenFailure.TooLong);
    expect(envelope.open(huge, 0, huge.length, huge, 0)).toBe(OpenFailure.TooLong);
  });

  it("handles the longest packet that fits in a datagram", () => {
    const plain = Uint8Array.from({ length: 65_471 }, (_, i) => i);
    expect(envelope.sealedLength(plain.length)).toBe(65_524);
    const packet = new Uint8Array(MAX_PACKET_BYTES);
    const opened = new Uint8Array(MAX_PACKET_BYTES);
    const sealedLength = envelope.seal(plain, 0, plain.length, packet, 0);
    expect(envelope.open(packet, 0, sealedLength, opened, 0)).toBe(plain.length);
    expect(Buffer.compare(opened.subarray(0, plain.length), plain)).toBe(0);
  });

  it("throws when sealing would overrun a buffer", () => {
    const plain = new Uint8Array(100);
    expect(() => envelope.seal(plain, 50, 51, out, 0)).toThrow(RangeError);
    expect(() => envelope.seal(plain, -1, 5, out, 0)).toThrow(RangeError);
    expect(() => envelope.seal(plain, 0, 100, new Uint8Array(150), 0)).toThrow(RangeError);
    expect(() => envelope.seal(new Uint8Array(65_530), 0, 65_530, new Uint8Array(70_000), 0)).toThrow(
      "exceeds the maximum datagram size",
    );
  });

  /** Returns the modified packet with a valid digest. */
  function resealed(packet: Uint8Array, change: (bytes: Uint8Array) => void): Uint8Array {
    const bytes = packet.slice(0, packet.length - DIGEST_BYTES.sha256);
    change(bytes);
    const digest = key.withBytes((secret) =>
      createHmac("sha256", secret.subarray(0, HMAC_KEY_BYTES)).update(bytes).digest(),
    );
    return Uint8Array.from([...bytes, ...digest]);
  }
});

describe.each([createEnvelope, createPortableEnvelope])("encrypt and decrypt of %o", (create) => {
  const envelope = create({ cipher: "aes256", hash: "sha256", key });

  it.each([0, 5, 16, 60_000])("return %i bytes unchanged, through a new packet each time", (length) => {
    const plain = Uint8Array.from({ length }, (_, index) => index);
    const packet = envelope.encrypt(plain);
    expect(Buffer.compare(envelope.encrypt(plain), packet)).not.toBe(0);
    expect(Buffer.compare(envelope.decrypt(packet), plain)).toBe(0);
  });

  it("refuse an altered packet", () => {
    const packet = envelope.encrypt(Uint8Array.of(1));
    packet[HEADER_BYTES]! ^= 1;
    expect(() => envelope.decrypt(packet)).toThrow(new DecryptionError(OpenFailure.InvalidDigest));
  });
});
