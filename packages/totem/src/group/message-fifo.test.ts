import { ByteSpan } from "@corosync/codec";
import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import { MessageFifo } from "./message-fifo.ts";

const NOTHING = new Uint8Array(0);

const KNUTH_MULTIPLIER = 2_654_435_761;

/** The top byte of Knuth's 32-bit multiplicative hash. */
function hashByte(value: number): number {
  return (value * KNUTH_MULTIPLIER) >>> 24;
}

/** Returns a slice of an endless byte stream whose content differs from offset to offset. */
function stream(from: number, length: number): Uint8Array {
  const bytes = new Uint8Array(length);
  for (let i = 0; i < length; i++) bytes[i] = hashByte(from + i);
  return bytes;
}

describe("MessageFifo", () => {
  it("returns all bytes in order for any sequence of pushes and takes", { tags: "slow" }, async () => {
    const step = fc.oneof(
      fc.record({ push: fc.integer({ min: 1, max: 50_000 }) }),
      fc.record({ take: fc.double({ min: 0, max: 1, noNaN: true }) }),
    );
    await fc.assert(
      fc.property(fc.array(step, { maxLength: 60 }), (steps) => {
        const fifo = new MessageFifo();
        let pushed = 0;
        let taken = 0;
        for (const action of steps) {
          if ("push" in action) {
            fifo.push(NOTHING, new ByteSpan(stream(pushed, action.push)), undefined);
            pushed += action.push;
          } else {
            const bytes = new Uint8Array(Math.round((pushed - taken) * action.take));
            fifo.take(bytes, 0, bytes.length);
            expect(Buffer.compare(bytes, stream(taken, bytes.length))).toBe(0);
            taken += bytes.length;
          }
          expect(fifo.byteLength).toBe(pushed - taken);
        }
      }),
      { numRuns: 50 },
    );
  });
});
