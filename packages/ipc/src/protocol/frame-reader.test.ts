import { struct, u8, u16, u32 } from "@corosync/codec";
import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import { encodeFrame, FRAME_HEADER_BYTES, FrameType, ProtocolError } from "./frame.ts";
import { FrameReader } from "./frame-reader.ts";

interface Frame {
  readonly type: FrameType;
  readonly body: Uint8Array;
}

function join(parts: readonly Uint8Array[]): Uint8Array {
  const all = new Uint8Array(parts.reduce((sum, part) => sum + part.length, 0));
  let at = 0;
  for (const part of parts) {
    all.set(part, at);
    at += part.length;
  }
  return all;
}

const UNKNOWN_TYPE = 5;
const headerLayout = struct("frame header", FRAME_HEADER_BYTES, {
  length: [0, u32],
  type: [4, u8],
  flags: [5, u8],
  reserved: [6, u16],
});
type Header = ReturnType<typeof headerLayout.decode>;

/** Encodes a header that is valid except for the given fields. */
function encodeHeader(fields: Partial<Header>): Uint8Array {
  return headerLayout.encode({ length: 1, type: FrameType.response, flags: 0, reserved: 0, ...fields });
}

function readAll(reader: FrameReader): Frame[] {
  const frames: Frame[] = [];
  while (reader.peek()) {
    frames.push({ type: reader.type, body: new Uint8Array(reader.body.copy()) });
    reader.advance();
  }
  return frames;
}

const anyType = fc.constantFrom(...Object.values(FrameType));
const anyLength = fc.oneof(fc.nat(40), fc.integer({ min: 4000, max: 9000 }));
const bodyOfLength = (length: number) => Uint8Array.from({ length }, (_, index) => index * 31 + length);
const anyFrame = fc.record({ type: anyType, body: anyLength.map(bodyOfLength) });
const frames = fc.array(anyFrame, { maxLength: 12 });

describe("frame reader", () => {
  it("yields the same frames however the stream is split", { tags: "slow" }, async () => {
    await fc.assert(
      fc.property(frames, fc.array(fc.integer({ min: 1, max: 5000 })), fc.nat(3), (sent, cuts, lag) => {
        const stream = join(sent.map(({ type, body }) => encodeFrame(type, body)));
        const reader = new FrameReader(9000);
        const got: Frame[] = [];
        let at = 0;
        let turn = 0;
        for (const cut of [...cuts, stream.length]) {
          reader.push(stream.slice(at, at + cut));
          at = Math.min(stream.length, at + cut);
          const readsInThisTurn = turn % (lag + 1) === 0;
          if (readsInThisTurn) got.push(...readAll(reader));
          turn++;
        }
        got.push(...readAll(reader));
        expect(got.length).toBe(sent.length);
        for (const [index, frame] of got.entries()) {
          expect(frame.type).toBe(sent[index]!.type);
          expect(Buffer.compare(frame.body, sent[index]!.body)).toBe(0);
        }
        expect(reader.bufferedBytes).toBe(0);
      }),
      { numRuns: 200 },
    );
  });

  it("returns the same frame until it is consumed", () => {
    const reader = new FrameReader(100);
    const frame = encodeFrame(FrameType.request, Uint8Array.of(1, 2, 3));
    reader.push(join([frame, frame.slice(0, 9)]));
    expect(reader.peek()).toBe(true);
    expect(reader.peek(), "a second time").toBe(true);
    expect(reader.body.copy()).toEqual(Uint8Array.of(1, 2, 3));
    reader.advance();
    expect(reader.peek()).toBe(false);
    reader.push(frame.slice(9));
    expect(reader.peek()).toBe(true);
    expect(reader.peek(), "a second time").toBe(true);
    expect(reader.body.copy()).toEqual(Uint8Array.of(1, 2, 3));
    expect(reader.bufferedBytes).toBe(FRAME_HEADER_BYTES + 3);
  });

  it("reads frames in place when they lie within a chunk", () => {
    const reader = new FrameReader(100);
    const chunk = encodeFrame(FrameType.event, Uint8Array.of(7));
    reader.push(chunk);
    expect(reader.peek()).toBe(true);
    expect(reader.body.bytes).toBe(chunk);
  });

  it("throws only ProtocolError on random bytes", async () => {
    let refused = 0;
    await fc.assert(
      fc.property(fc.array(fc.uint8Array({ minLength: 1, maxLength: 64 }), { maxLength: 20 }), (chunks) => {
        const reader = new FrameReader(1024);
        try {
          for (const chunk of chunks) {
            reader.push(chunk);
            for (const { body } of readAll(reader)) expect(body.length).toBeLessThanOrEqual(1024);
          }
        } catch (error) {
          expect(error).toBeInstanceOf(ProtocolError);
          refused++;
        }
      }),
    );
    expect(refused).toBeGreaterThan(0);
  });

  it.each<{ what: string; header: Partial<Header>; message: RegExp }>([
    {
      what: "a length above the limit",
      header: { length: 101, type: FrameType.request },
      message: /101 bytes exceeds the limit of 100/,
    },
    { what: "an unknown type", header: { type: UNKNOWN_TYPE }, message: /0x5/ },
    { what: "a flag", header: { flags: 1 }, message: /0x101/ },
    { what: "reserved bits", header: { reserved: 0x100 }, message: /0x1000001/ },
  ])("refuses $what", ({ header, message }) => {
    const bytes = encodeHeader(header);
    const whole = new FrameReader(100);
    whole.push(bytes);
    expect(() => whole.peek()).toThrow(message);
    const split = new FrameReader(100);
    split.push(bytes.slice(0, 3));
    expect(split.peek()).toBe(false);
    split.push(bytes.slice(3));
    expect(() => split.peek()).toThrow(message);
  });
});
