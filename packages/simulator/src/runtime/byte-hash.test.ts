import { describe, expect, it } from "vitest";
import { hashView } from "./byte-hash.ts";

describe("hashView", () => {
  it("changes with every bit at every length, and fits in 31 bits", () => {
    for (let length = 1; length <= 40; length++) {
      const bytes = Uint8Array.from({ length: length + 3 }, (_, i) => i * 37);
      const view = new DataView(bytes.buffer);
      const hashes = new Set([hashView(view, 3, length)]);
      for (let bit = 0; bit < 8 * length; bit++) {
        bytes[3 + (bit >> 3)]! ^= 1 << (bit & 7);
        const hash = hashView(view, 3, length);
        expect(hash).toBe(hash & 0x7fff_ffff);
        hashes.add(hash);
        bytes[3 + (bit >> 3)]! ^= 1 << (bit & 7);
      }
      expect(hashes.size).toBe(8 * length + 1);
    }
  });

  it("depends on the order of the 32-bit words", () => {
    const view = new DataView(new ArrayBuffer(16));
    const hashes = new Set<number>();
    for (const words of [
      [1, 2, 3, 4],
      [2, 1, 3, 4],
      [3, 2, 1, 4],
      [1, 4, 3, 2],
      [4, 3, 2, 1],
    ]) {
      for (const [i, word] of words.entries()) view.setUint32(4 * i, word);
      hashes.add(hashView(view, 0, 16));
    }
    expect(hashes.size).toBe(5);
  });
});
