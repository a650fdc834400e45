import { ByteSpan } from "@corosync/codec";
import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import { Assembly } from "../src/group/assembly.ts";
import { MessageFifo } from "../src/group/message-fifo.ts";
import { Packer } from "../src/group/packer.ts";
import { TotempgHeader, totempgFault } from "../src/group/totempg-packet.ts";
import { readVector } from "./capture/captures.ts";
import { LENGTH_BYTES, NO_FRAGMENT, SOLE_MESSAGE_AT } from "./wire-layout.ts";

const NO_PREFIX = new Uint8Array(0);
const LIMIT = 1410;
/** The offset of each packet in its buffer. It is not 0, so that code that ignores the offset fails. */
const PACKET_AT = 3;

function pattern(length: number, seed: number): Uint8Array {
  return new Uint8Array(length).map((_, i) => (seed * 31 + i * 7) % 256);
}

function nextPacket(packer: Packer, limit = LIMIT): ByteSpan | null {
  const target = new Uint8Array(PACKET_AT + limit);
  const length = packer.nextPacket(target, new DataView(target.buffer), PACKET_AT, limit);
  return length === 0 ? null : new ByteSpan(target, PACKET_AT, length);
}

function requirePacket(packer: Packer): ByteSpan {
  const packet = nextPacket(packer);
  if (packet === null) throw new Error("the packer has nothing to send");
  return packet;
}

function* drain(packer: Packer, limit = LIMIT): Generator<ByteSpan> {
  for (let packet = nextPacket(packer, limit); packet; packet = nextPacket(packer, limit)) yield packet;
}

/** The header of a packet, in the format of the recorded cases. */
type Header = [fragmented: number, continuation: number, lengths: number[]];

function describePacket(packet: ByteSpan) {
  const count = packet.view.getUint16(packet.offset + TotempgHeader.countAt, true);
  const lengths = Array.from({ length: count }, (_, i) =>
    packet.view.getUint16(packet.offset + TotempgHeader.lengthsAt + LENGTH_BYTES * i, true),
  );
  const fragmented = packet.view.getUint8(packet.offset + TotempgHeader.fragmentedAt);
  const continuation = packet.view.getUint8(packet.offset + TotempgHeader.continuationAt);
  return { fragmented, continuation, lengths };
}

function assemble(packets: readonly ByteSpan[], assembly = new Assembly()): Uint8Array[] {
  const messages: Uint8Array[] = [];
  const span = new ByteSpan(NO_PREFIX);
  for (const packet of packets) {
    const fault = totempgFault(packet.view, packet.offset, packet.length);
    if (fault !== null) throw new Error(fault);
    assembly.receive(packet, span, () => messages.push(span.copy()));
  }
  return messages;
}

describe("packing", () => {
  it("fragments single messages as C does, in all recorded cases", () => {
    const { cases } = readVector("packing.json") as {
      cases: { iovec_lengths: number[]; packets: Header[] }[];
    };
    expect(cases.length).toBe(44);
    for (const { iovec_lengths, packets } of cases) {
      const packer = new Packer();
      const length = iovec_lengths.reduce((a, b) => a + b, 0);
      packer.fifo.push(NO_PREFIX, new ByteSpan(pattern(length, 1)), undefined);
      const recorded = packets.map(([fragmented, continuation, lengths]) => ({
        fragmented,
        continuation,
        lengths,
      }));
      expect(Array.from(drain(packer), describePacket)).toEqual(recorded);
    }
  });

  const shortLength = fc.integer({ min: 1, max: 40 });
  const longLength = fc.integer({ min: 1, max: 6000 });
  const messageLengths = fc.array(fc.oneof(shortLength, longLength), { minLength: 1, maxLength: 60 });

  it("leaves no room for another message in any packet but the last", { tags: "slow" }, async () => {
    await fc.assert(
      fc.property(messageLengths, fc.integer({ min: 200, max: 2000 }), (sizes, limit) => {
        const packer = new Packer();
        for (const size of sizes) {
          const message = new Uint8Array(size);
          packer.fifo.push(message.subarray(0, 1), new ByteSpan(message, 1), undefined);
        }
        const packetLengths = Array.from(drain(packer, limit), ({ length }) => length);
        for (const length of packetLengths.slice(0, -1))
          expect(length).toBeGreaterThanOrEqual(limit - LENGTH_BYTES);
      }),
    );
  });

  it("round-trips packed messages of any length", { tags: "slow" }, async () => {
    await fc.assert(
      fc.property(messageLengths, fc.integer({ min: 200, max: 2000 }), fc.nat(5), (sizes, limit, burst) => {
        const packer = new Packer();
        const assembly = new Assembly();
        const sent: Uint8Array[] = [];
        const got: Uint8Array[] = [];
        for (const [i, size] of sizes.entries()) {
          const message = pattern(size, i);
          sent.push(message);
          packer.fifo.push(message.subarray(0, 1), new ByteSpan(message, 1), undefined);
          for (let k = 0; k < burst; k++) {
            const packet = nextPacket(packer, limit);
            if (packet) got.push(...assemble([packet], assembly));
          }
        }
        for (const packet of drain(packer, limit)) got.push(...assemble([packet], assembly));
        expect(got.map((m) => m.length)).toEqual(sizes);
        expect(Buffer.compare(Buffer.concat(got), Buffer.concat(sent))).toBe(0);
      }),
      { numRuns: 100 },
    );
  });

  it("numbers fragments 1 to 255 and starts over at 1", () => {
    const packer = new Packer();
    packer.fifo.push(NO_PREFIX, new ByteSpan(pattern(600 * 1400, 1)), undefined);
    const numbers: number[] = [];
    for (const packet of drain(packer)) numbers.push(describePacket(packet).fragmented);
    expect(numbers.slice(253, 257)).toEqual([254, 255, 1, 2]);
    expect(numbers.at(-1)).toBe(NO_FRAGMENT);
  });
});

describe("assembly", () => {
  it("ignores a sender first heard in mid-message until a packet ends with a complete message", () => {
    const packer = new Packer();
    for (const [i, size] of [2000, 30, 2500, 40].entries()) {
      packer.fifo.push(NO_PREFIX, new ByteSpan(pattern(size, i)), undefined);
    }
    const packets: ByteSpan[] = [];
    for (const packet of drain(packer)) packets.push(packet);
    packer.fifo.push(NO_PREFIX, new ByteSpan(pattern(77, 9)), undefined);
    packets.push(requirePacket(packer));
    expect(assemble(packets).map((m) => m.length)).toEqual([2000, 30, 2500, 40, 77]);
    expect(assemble(packets.slice(1)).map((m) => m.length)).toEqual([77]);
  });

  it("refuses packets whose lengths do not add up", () => {
    const packer = new Packer();
    packer.fifo.push(NO_PREFIX, new ByteSpan(pattern(20, 1)), undefined);
    const packet = requirePacket(packer);
    expect(totempgFault(packet.view, packet.offset, packet.length - 1)).toMatch(
      /msg_len: lengths add up to 30/,
    );
    expect(totempgFault(packet.view, packet.offset, TotempgHeader.lengthsAt - 1)).toMatch(/7 bytes/);
    packet.view.setUint16(packet.offset + TotempgHeader.countAt, 60000, true);
    expect(totempgFault(packet.view, packet.offset, packet.length)).toMatch(/msg_count: 60000/);
  });

  it("drops a message that exceeds the maximum size, and recovers with the next complete packet", () => {
    const assembly = new Assembly();
    const piece = ({ fragmented = NO_FRAGMENT, continuation = NO_FRAGMENT, length = 0 }): ByteSpan => {
      const bytes = new Uint8Array(SOLE_MESSAGE_AT + length);
      bytes[TotempgHeader.fragmentedAt] = fragmented;
      bytes[TotempgHeader.continuationAt] = continuation;
      new DataView(bytes.buffer).setUint16(TotempgHeader.countAt, 1, true);
      new DataView(bytes.buffer).setUint16(TotempgHeader.lengthsAt, length, true);
      return new ByteSpan(bytes);
    };
    const flood = [
      piece({ fragmented: 1, length: 60_000 }),
      ...Array.from({ length: 30 }, () => piece({ fragmented: 1, continuation: 1, length: 60_000 })),
      piece({ continuation: 1, length: 5 }),
    ];
    const messages = assemble([...flood, piece({ length: 9 })], assembly);
    expect(messages.map((m) => m.length)).toEqual([9]);
  });
});

describe("MessageFifo", () => {
  it("pushes and takes messages at any offset", () => {
    const fifo = new MessageFifo();
    for (let i = 0; i < 5; i++) fifo.push(NO_PREFIX, new ByteSpan(pattern(3 + i, i)), undefined);
    const removed = fifo.removeFrom(2);
    expect(removed.map(({ bytes }) => bytes)).toEqual([pattern(5, 2), pattern(6, 3), pattern(7, 4)]);
    fifo.insertAt(1, [{ bytes: pattern(9, 9), whole: false }]);
    expect(Array.from({ length: fifo.count }, (_, i) => fifo.lengthOf(i))).toEqual([3, 9, 4]);
    const all = new Uint8Array(16);
    fifo.take(all, 0, 16);
    expect(all).toEqual(Uint8Array.from([...pattern(3, 0), ...pattern(9, 9), ...pattern(4, 1)]));
    expect(fifo.count).toBe(0);
    expect(fifo.byteLength).toBe(0);
  });
});
