import { readFileSync } from "node:fs";
import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import { encodeFrame, FRAME_HEADER_BYTES, FrameType, ProtocolError } from "../src/protocol/frame.ts";
import { FrameReader } from "../src/protocol/frame-reader.ts";
import {
  COMMITTED,
  dataFileBytes,
  RingBufferReader,
  RingBufferWriter,
  WORD_BYTES,
} from "../src/transports/libqb/ring-buffer.ts";
import { MemoryRingBuffer } from "./memory-ring-buffer.ts";

const PAGE_BYTES = 4096;

interface Step {
  readonly op: string;
  readonly len: number;
  /** libqb's return value: a length, or a negative errno. */
  readonly rc: number;
  readonly write_pt: number;
  readonly read_pt: number;
  readonly word_size: number;
  readonly messageCount: number;
  readonly dataHex: string;
}

const recorded: readonly Step[] = JSON.parse(
  readFileSync(new URL("./vectors/ring.json", import.meta.url), "utf8"),
).steps;

/** The n-th message that the recording program wrote. */
function payload(n: number, lengthBytes: number): Uint8Array {
  return Uint8Array.from({ length: lengthBytes }, (_, i) => 0x10 + n + i);
}

/** Writes the header of a complete message at the start of the ring buffer. */
function writeMessageHeader(ring: MemoryRingBuffer, lengthBytes: number): void {
  const header = Uint32Array.of(lengthBytes, COMMITTED);
  ring.write(new Uint8Array(header.buffer), 0);
}

describe("a libqb ring buffer", () => {
  it(`has the same bytes as libqb's after each of ${recorded.length} steps`, () => {
    const wordCount = dataFileBytes(recorded[0]!.len, PAGE_BYTES) / WORD_BYTES;
    const ring = new MemoryRingBuffer(wordCount);
    const writer = new RingBufferWriter(ring);
    const reader = new RingBufferReader(ring, FrameType.request, 4096);
    const waiting: Uint8Array[] = [];
    let writes = 0;
    for (const [index, step] of recorded.entries()) {
      if (step.op === "write") {
        const message = payload(writes, step.len);
        writes++;
        const { count } = writer.write(encodeFrame(FrameType.event, message), 0);
        expect({ index, count }).toEqual({ index, count: step.rc > 0 ? 1 : 0 });
        if (count === 1) waiting.push(message);
      } else if (step.op === "read" && step.rc > 0) {
        const { count, frames } = reader.take(1);
        reader.release();
        expect(count).toBe(1);
        const oldest = waiting.shift();
        if (oldest === undefined) throw new Error(`step ${index} reads a message that was not written`);
        expect(frames).toEqual(encodeFrame(FrameType.request, oldest));
      }
      expect({ index, ...numbers(ring) }).toEqual({
        index,
        writeWord: step.write_pt,
        readWord: step.read_pt,
        wordCount: step.word_size,
        messageCount: step.messageCount,
      });
      expect(Buffer.from(ring.data).toString("hex")).toBe(step.dataHex);
    }
  });

  it("carries all messages in order, however they are written and read", { tags: "slow" }, async () => {
    const lengths = fc.array(fc.integer({ min: 0, max: 900 }), { minLength: 1, maxLength: 200 });
    await fc.assert(
      fc.property(
        lengths,
        fc.integer({ min: 1, max: 9 }),
        fc.integer({ min: 1, max: 9 }),
        (all, maxPerWrite, maxPerRead) => {
          const ring = new MemoryRingBuffer(1024);
          const writer = new RingBufferWriter(ring);
          const reader = new RingBufferReader(ring, FrameType.event, 1000);
          const messages = all.map((length, n) => payload(n, length));
          const frames = Buffer.concat(messages.map((message) => encodeFrame(FrameType.event, message)));
          const got = new FrameReader(1000);
          const seen: Uint8Array[] = [];
          for (let at = 0; at < frames.length || ring.messages > 0;) {
            at = writer.write(frames, at, maxPerWrite).next;
            if (ring.messages > 0) {
              const taken = reader.take(Math.min(maxPerRead, ring.messages));
              got.push(taken.frames);
            }
            reader.release();
            for (; got.peek(); got.advance()) seen.push(got.body.copy());
          }
          expect(seen).toEqual(messages);
        },
      ),
    );
  });

  it("rejects a message that is missing", () => {
    const ring = new MemoryRingBuffer(1024);
    const reader = new RingBufferReader(ring, FrameType.request, 1000);
    expect(() => reader.take(1)).toThrow(ProtocolError);
  });

  it("rejects a message that is too long", () => {
    const ring = new MemoryRingBuffer(1024);
    const reader = new RingBufferReader(ring, FrameType.request, 1000);
    writeMessageHeader(ring, 1001);
    expect(() => reader.take(1)).toThrow(/message of 1001 bytes exceeds the limit of 1000/);
  });

  it("rejects a message that is modified while it is read", () => {
    const ring = new MemoryRingBuffer(1024);
    const reader = new RingBufferReader(ring, FrameType.request, 1000);
    writeMessageHeader(ring, 600);
    const { read } = ring;
    ring.read = (into, fromWord) => {
      read.call(ring, into, fromWord);
      writeMessageHeader(ring, 900);
    };
    expect(() => reader.take(1)).toThrow(/changed while it was being read/);
  });

  it("rejects a read position outside the buffer", () => {
    const ring = new MemoryRingBuffer(1024);
    const writer = new RingBufferWriter(ring);
    const frame = encodeFrame(FrameType.event, new Uint8Array(4096 - 3 * FRAME_HEADER_BYTES));
    expect(writer.write(frame, 0).count).toBe(1);
    ring.releasedWord = 1024;
    expect(() => writer.write(frame, 0)).toThrow(
      /read position 1024 is outside the ring buffer of 1024 words/,
    );
  });
});

function numbers({ writeWord, releasedWord, wordCount, messages }: MemoryRingBuffer) {
  return { writeWord, readWord: releasedWord, wordCount, messageCount: messages };
}
