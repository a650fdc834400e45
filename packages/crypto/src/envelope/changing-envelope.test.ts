import { describe, expect, it } from "vitest";
import { Authkey, AuthkeyError } from "../authkey.ts";
import { ChangingEnvelope } from "./changing-envelope.ts";
import type { CipherName, HashName } from "./cipher-suite.ts";
import { createEnvelope } from "./openssl-envelope.ts";
import { isOpenFailure, OpenFailure, type PacketEnvelope } from "./packet-envelope.ts";
import { suiteFingerprint } from "./suite-fingerprint.ts";

const keyOf = (byte: number) => new Authkey(new Uint8Array(128).fill(byte));

function envelope(byte: number, cipher: CipherName = "aes256", hash: HashName = "sha256"): PacketEnvelope {
  let counter = 0;
  const fillRandom = (bytes: Uint8Array) => {
    for (let i = 0; i < bytes.length; i++) bytes[i] = (counter + i) % 256;
    counter += bytes.length;
  };
  return createEnvelope({ cipher, hash, key: keyOf(byte), fillRandom }) ?? expect.unreachable("no envelope");
}

const PLAIN = Uint8Array.from({ length: 60 }, (_, i) => i);

function sealed(by: PacketEnvelope): Uint8Array {
  const out = new Uint8Array(by.sealedLength(PLAIN.length));
  const length = by.seal(PLAIN, 0, PLAIN.length, out, 0);
  return out.subarray(0, length);
}

function opens(by: PacketEnvelope, packet: Uint8Array): boolean {
  const out = new Uint8Array(200);
  const length = by.open(packet, 0, packet.length, out, 0);
  if (isOpenFailure(length)) return false;
  expect(out.subarray(0, length)).toEqual(PLAIN);
  return true;
}

describe("an envelope during a key change", () => {
  it("opens both suites once the new one is accepted, and seals with it once it is activated", () => {
    const before = envelope(1);
    const after = envelope(2, "aes128", "sha1");
    const node = new ChangingEnvelope(envelope(1));
    expect(opens(node, sealed(before))).toBe(true);
    expect(opens(node, sealed(after))).toBe(false);
    node.accept(envelope(2, "aes128", "sha1"));
    expect(opens(node, sealed(before))).toBe(true);
    expect(opens(node, sealed(after))).toBe(true);
    expect(opens(before, sealed(node))).toBe(true);
    expect(opens(after, sealed(node))).toBe(false);
    expect(node.overheadBytes).toBe(before.overheadBytes);
    node.activate();
    expect(opens(node, sealed(before))).toBe(true);
    expect(opens(node, sealed(after))).toBe(true);
    expect(opens(before, sealed(node))).toBe(false);
    expect(opens(after, sealed(node))).toBe(true);
    expect(node.overheadBytes).toBe(after.overheadBytes);
    node.forget();
    expect(opens(node, sealed(before))).toBe(false);
    expect(opens(node, sealed(after))).toBe(true);
  });

  it("wipes the old key when it is discarded", () => {
    const old = envelope(1);
    const node = new ChangingEnvelope(old);
    node.accept(envelope(2));
    node.activate();
    expect(opens(old, sealed(envelope(1)))).toBe(true);
    node.forget();
    expect(opens(old, sealed(envelope(1)))).toBe(false);
    expect(() => sealed(old)).toThrow(AuthkeyError);
  });

  it("wipes an accepted key that is replaced or withdrawn before use", () => {
    const replaced = envelope(2);
    const takenBack = envelope(3);
    const node = new ChangingEnvelope(envelope(1));
    node.accept(replaced);
    node.accept(takenBack);
    expect(() => sealed(replaced)).toThrow(AuthkeyError);
    node.forget();
    expect(() => sealed(takenBack)).toThrow(AuthkeyError);
    expect(opens(envelope(1), sealed(node))).toBe(true);
  });

  it("wipes all keys when it is wiped", () => {
    const one = envelope(1);
    const two = envelope(2);
    const node = new ChangingEnvelope(one);
    node.accept(two);
    node.wipe();
    for (const part of [one, two]) expect(() => sealed(part)).toThrow(AuthkeyError);
  });

  it("ignores an activation without an accepted suite", () => {
    const node = new ChangingEnvelope(envelope(1));
    node.activate();
    expect(opens(envelope(1), sealed(node))).toBe(true);
  });

  it("reports the active suite's failure for a packet that no suite opens, and leaves the output unchanged", () => {
    const node = new ChangingEnvelope(envelope(1));
    node.accept(envelope(2, "none", "sha1"));
    const packet = sealed(envelope(9));
    const out = new Uint8Array(200).fill(0xee);
    expect(node.open(packet, 0, packet.length, out, 0)).toBe(OpenFailure.InvalidDigest);
    expect(out).toEqual(new Uint8Array(200).fill(0xee));
  });
});

describe("the fingerprint of a suite", () => {
  const of = (byte: number, cipher: CipherName, hash: HashName) =>
    suiteFingerprint({ cipher, hash, key: keyOf(byte) });

  it("is equal for equal suites and differs for another key, cipher or hash", () => {
    expect(of(1, "aes256", "sha256")).toBe(of(1, "aes256", "sha256"));
    const all = [
      of(1, "aes256", "sha256"),
      of(2, "aes256", "sha256"),
      of(1, "aes128", "sha256"),
      of(1, "aes256", "sha1"),
    ];
    expect(new Set(all).size).toBe(all.length);
  });
});
