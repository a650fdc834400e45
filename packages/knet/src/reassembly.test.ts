import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import { Reassembly } from "./reassembly.ts";

const pattern = (length: number) => Uint8Array.from({ length }, (_, i) => i * 31 + (i >> 8));

function fragmentsOf(message: Uint8Array, bytes: number): Uint8Array[] {
  return Array.from({ length: Math.ceil(message.length / bytes) }, (_, i) =>
    message.subarray(i * bytes, (i + 1) * bytes),
  );
}

describe("reassembly (spec knet 6.5)", () => {
  it("keeps an incomplete message when the numbers wrap around", () => {
    const reassembly = new Reassembly();
    reassembly.add(0xffff, 2, 1, pattern(10));
    reassembly.expire(1);
    expect(reassembly.add(0xffff, 2, 2, pattern(5))).toHaveLength(15);
  });

  it("reassembles fragments in any order, with duplicates", async () => {
    const cut = fc.record({
      length: fc.integer({ min: 2, max: 5000 }),
      pieces: fc.integer({ min: 2, max: 40 }),
    });
    await fc.assert(
      fc.property(cut, fc.iterator(fc.nat()), ({ length, pieces }, random) => {
        const message = pattern(length);
        const fragments = fragmentsOf(message, Math.max(1, Math.ceil(length / pieces)));
        fc.pre(fragments.length > 1);
        const rest = [...fragments.keys(), ...fragments.keys()].sort(() => (random.next().value! % 3) - 1);
        const reassembly = new Reassembly();
        const whole = rest.flatMap((i) => {
          const result = reassembly.add(7, fragments.length, i + 1, fragments[i]!);
          return result === null ? [] : [result.slice()];
        });
        expect(Buffer.compare(whole[0]!, message)).toBe(0);
      }),
      { numRuns: 40 },
    );
  });

  it("drops fragments that exceed the limits or are inconsistent with the others", () => {
    const reassembly = new Reassembly();
    const add = (fragments: number, fragment: number, length: number) =>
      reassembly.add(1, fragments, fragment, pattern(length));
    expect(add(3, 0, 100)).toBeNull();
    expect(add(3, 4, 100)).toBeNull();
    expect(add(255, 1, 100)).toBeNull();
    expect(add(3, 1, 100)).toBeNull();
    expect(add(3, 2, 99)).toBeNull();
    expect(add(4, 2, 100)).toBeNull();
    expect(add(3, 3, 101)).toBeNull();
    expect(add(3, 2, 100)).toBeNull();
    expect(add(3, 3, 1)).toHaveLength(201);
    // 254 fragments of 1000 bytes would exceed the maximum length of a message.
    for (let fragment = 1; fragment <= 254; fragment++)
      expect(reassembly.add(2, 254, fragment, pattern(1000))).toBeNull();
  });

  it("never throws on arbitrary fragments", async () => {
    const frame = fc.tuple(fc.nat(3), fc.nat(255), fc.nat(255), fc.constantFrom(1, 5, 300, 65_000));
    await fc.assert(
      fc.property(fc.array(frame, { maxLength: 60 }), (frames) => {
        const reassembly = new Reassembly();
        for (const [sequence, fragments, fragment, length] of frames) {
          const message = reassembly.add(sequence, fragments, fragment, new Uint8Array(length));
          if (message !== null) expect(message.length).toBeLessThanOrEqual(65_536);
        }
      }),
    );
  });

  it("keeps the 32 most recently updated messages", () => {
    const reassembly = new Reassembly();
    for (let sequence = 1; sequence <= 40; sequence++) reassembly.add(sequence, 2, 1, pattern(10));
    const whole = Array.from({ length: 40 }, (_, i) => i + 1).filter((sequence) => reassembly.has(sequence));
    expect(whole).toEqual(Array.from({ length: 32 }, (_, i) => i + 9));
  });
});
