import { Authkey, createEnvelope, type HashName } from "@corosync/crypto";
import { ChangingEnvelope, MIN_AUTHKEY_BYTES, ReplayGuard } from "@corosync/crypto/internal";
import { describe, expect, it } from "vitest";
import { PacketBatch } from "../ring/environment.ts";
import { packetSeal } from "./sealed-sender.ts";

const PACKET_BYTES = 300;

function envelope(hash: HashName) {
  const key = new Authkey(new Uint8Array(MIN_AUTHKEY_BYTES).fill(hash.length));
  return (
    createEnvelope({ cipher: "none", hash, key, fillRandom: (bytes) => bytes.fill(7) }) ??
    expect.unreachable("no envelope")
  );
}

function batchOf(...packets: Uint8Array[]): PacketBatch {
  const batch = new PacketBatch(packets.length);
  batch.bytes = new Uint8Array(packets.length * PACKET_BYTES);
  packets.forEach((packet, i) => {
    batch.bytes.set(packet, i * PACKET_BYTES);
    batch.add(i * PACKET_BYTES, packet.length);
  });
  return batch;
}

describe("sealing a batch", () => {
  it.each([true, false])("overwrites the last batch only if it may: %s", (mayReuse) => {
    const options = { nodeId: 1, envelope: envelope("md5"), fillRandom: () => {}, isPeer: () => true };
    const seal = packetSeal(new ReplayGuard(options));
    const { bytes } = seal.sealBatch(batchOf(Uint8Array.of(1)), mayReuse);
    const before = bytes.slice();
    seal.sealBatch(batchOf(Uint8Array.of(2)), mayReuse);
    expect(Buffer.from(bytes).equals(before)).toBe(!mayReuse);
  });

  it("grows its buffer when a new hash makes packets longer", () => {
    const changing = new ChangingEnvelope(envelope("md5"));
    const guard = new ReplayGuard({
      nodeId: 1,
      envelope: changing,
      fillRandom: () => {},
      isPeer: () => true,
    });
    const seal = packetSeal(guard);
    const plain = [1, 2].map((byte) => new Uint8Array(PACKET_BYTES).fill(byte));
    const check = (hash: HashName) => {
      for (const mayReuse of [true, false]) {
        const { bytes, offsets, lengths, count } = seal.sealBatch(batchOf(...plain), mayReuse);
        expect(count).toBe(2);
        const peer = envelope(hash);
        for (let i = 0; i < count; i++) {
          const out = new Uint8Array(PACKET_BYTES);
          expect(peer.open(bytes, offsets[i]!, lengths[i]!, out, 0)).toBe(PACKET_BYTES);
          expect(out).toEqual(plain[i]);
        }
      }
    };
    check("md5");
    changing.accept(envelope("sha512"));
    changing.activate();
    check("sha512");
    changing.activate();
    check("md5");
  });
});
