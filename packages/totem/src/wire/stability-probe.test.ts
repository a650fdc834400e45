import { deflateSync } from "node:zlib";
import { ByteSpan, CodecError } from "@corosync/codec";
import { describe, expect, it } from "vitest";
import { byNodeId, opinion } from "../../test/situation.ts";
import { HEADER_BYTES } from "./header.ts";
import {
  decodeStabilityProbe,
  encodeStabilityProbe,
  isStabilityProbe,
  type StabilityProbe,
} from "./stability-probe.ts";

const ANSWER: StabilityProbe = {
  sender: 7,
  isAnswer: true,
  sentMs: 1.5,
  opinions: byNodeId({
    2: opinion({ misses: 9, isSuspect: true, accusation: "stalls" }),
    3: opinion({ isOpposed: true, quarantine: "partition" }),
    258: opinion({ isIgnored: true, accusation: "partition" }),
  }),
};
const EMPTY_PROBE: StabilityProbe = { ...ANSWER, isAnswer: false, opinions: new Map() };

/** The packet in the middle of a larger buffer, as transports deliver it. */
function received(packet: Uint8Array): ByteSpan {
  return new ByteSpan(Uint8Array.of(0xff, ...packet, 0xff), 1, packet.length);
}

describe("a stability probe (spec totem 2.12)", () => {
  it("has the specified layout", () => {
    const fields = {
      header: "70c0 03 05 00 07000000 00000000",
      ringId: "00000000 0200000000000000",
      isAnswer: "01",
      sentMs: "000000000000f83f",
      count: "0300",
      entries: "02000000 49 01 00  03000000 02 00 02  02010000 04 02 00",
    };
    const expected = Object.values(fields).join("").replaceAll(" ", "");
    expect(Buffer.from(encodeStabilityProbe(ANSWER)).toString("hex")).toBe(expected);
  });

  it.each([
    { kind: "a probe", probe: EMPTY_PROBE },
    { kind: "an answer", probe: ANSWER },
    { kind: "news", probe: { ...ANSWER, sentMs: Number.POSITIVE_INFINITY } },
  ])("is decoded as it was encoded: $kind", ({ probe }) => {
    expect(decodeStabilityProbe(received(encodeStabilityProbe(probe)))).toEqual(probe);
  });

  it("is padded to a wanted length, but never cut", () => {
    const padded = encodeStabilityProbe(ANSWER, 1400);
    expect(padded).toHaveLength(1400);
    expect(decodeStabilityProbe(received(padded))).toEqual(ANSWER);
    expect(encodeStabilityProbe(ANSWER, 40)).toEqual(encodeStabilityProbe(ANSWER));
  });

  it("stays long when it is compressed", () => {
    expect(deflateSync(encodeStabilityProbe(ANSWER, 1400)).length).toBeGreaterThan(1390);
  });

  it("is told from other hold cancels by its ring id and its length", () => {
    const packet = encodeStabilityProbe(EMPTY_PROBE);
    expect(isStabilityProbe(received(packet))).toBe(true);
    expect(isStabilityProbe(received(packet.subarray(0, -1)))).toBe(false);
    expect(isStabilityProbe(received(packet.with(HEADER_BYTES, 1)))).toBe(false);
  });

  it("is refused if an entry is incomplete", () => {
    const cut = encodeStabilityProbe(ANSWER).subarray(0, -1);
    expect(() => decodeStabilityProbe(received(cut))).toThrow(CodecError);
  });

  it("has at most 384 entries", () => {
    const decodeWith = (length: number) => {
      const opinions = new Map(Array.from({ length }, (_, i) => [i + 1, opinion()]));
      return decodeStabilityProbe(received(encodeStabilityProbe({ ...ANSWER, opinions })));
    };
    expect(decodeWith(384).opinions.size).toBe(384);
    expect(() => decodeWith(385)).toThrow(CodecError);
  });

  it("reports at most 31 misses", () => {
    const packet = encodeStabilityProbe({ ...ANSWER, opinions: byNodeId({ 2: opinion({ misses: 32 }) }) });
    expect(decodeStabilityProbe(received(packet)).opinions.get(2)).toEqual(opinion({ misses: 31 }));
  });

  it("counts an unknown kind of harm as none", () => {
    const packet = encodeStabilityProbe(ANSWER).fill(4, -2);
    expect(decodeStabilityProbe(received(packet)).opinions.get(258)).toEqual(opinion({ isIgnored: true }));
  });
});
