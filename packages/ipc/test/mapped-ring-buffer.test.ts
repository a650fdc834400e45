import { closeSync, openSync } from "node:fs";
import * as fc from "fast-check";
import { afterAll, expect, it } from "vitest";
import { encodeFrame, FrameType } from "../src/protocol/frame.ts";
import { FrameReader } from "../src/protocol/frame-reader.ts";
import { MappedRingBuffer } from "../src/transports/libqb/mapped-ring-buffer.ts";
import {
  RING_BUFFER_HEADER_BYTES,
  RingBufferHeader,
  RingBufferReader,
  RingBufferWriter,
  WORD_BYTES,
} from "../src/transports/libqb/ring-buffer.ts";
import type { SharedWords } from "../src/transports/libqb/shared-memory.ts";

const WORDS = 1024;
const nothing = openSync("/dev/null", "r+");
afterAll(() => closeSync(nothing));

/** A ring buffer in memory, with a record of its wake-up calls. */
function newRingBuffer() {
  const header = new ArrayBuffer(RING_BUFFER_HEADER_BYTES);
  const woken: { at: number; count: number }[] = [];
  const words = (memory: ArrayBuffer): SharedWords => ({
    add: () => undefined,
    clear: () => undefined,
    wake: (at, count) => woken.push({ at, count }),
    memory: () => memory,
    unmap: () => undefined,
  });
  const data = new ArrayBuffer(WORDS * WORD_BYTES);
  const ring = new MappedRingBuffer(nothing, nothing, words(header), WORDS, () => words(data));
  return { ring, header: new DataView(header), woken };
}

it("a mapped ring buffer carries all messages in order, and publishes both positions", async () => {
  const lengths = fc.array(fc.integer({ min: 0, max: 900 }), { minLength: 1, maxLength: 100 });
  await fc.assert(
    fc.property(lengths, fc.integer({ min: 1, max: 9 }), (all, maxPerWrite) => {
      const { ring, header } = newRingBuffer();
      const writer = new RingBufferWriter(ring);
      const reader = new RingBufferReader(ring, FrameType.event, 1000);
      const messages = all.map((length, n) => Uint8Array.from({ length }, (_, i) => n + i));
      const frames = Buffer.concat(messages.map((message) => encodeFrame(FrameType.event, message)));
      const got = new FrameReader(1000);
      const seen: Uint8Array[] = [];
      for (let at = 0; at < frames.length || ring.messageCount() > 0;) {
        at = writer.write(frames, at, maxPerWrite).next;
        if (ring.messageCount() > 0) {
          const taken = reader.take(ring.messageCount());
          got.push(taken.frames);
        }
        reader.release();
        for (; got.peek(); got.advance()) seen.push(got.body.copy());
      }
      expect(seen).toEqual(messages);
      expect(header.getUint32(RingBufferHeader.writeWord, true)).toBe(reader.readWord);
      expect(header.getUint32(RingBufferHeader.readWord, true)).toBe(reader.readWord);
      expect(ring.readWord()).toBe(reader.readWord);
    }),
  );
});

it("a mapped ring buffer makes a system call only when a process is waiting", () => {
  const { ring, header, woken } = newRingBuffer();
  ring.post(3, 1);
  expect(woken).toEqual([]);
  // The C library counts the waiters of a semaphore in the word after its value.
  const waiterCountAt = RingBufferHeader.messageCount + WORD_BYTES;
  header.setUint32(waiterCountAt, 1, true);
  ring.post(6, 2);
  expect(woken).toEqual([{ at: RingBufferHeader.messageCount, count: 2 }]);
});
