import { describe, expect, it } from "vitest";
import { RecentHashes } from "./recent-hashes.ts";

describe("recent hashes", () => {
  it("keep the latest entries up to their capacity, also across 2^32", () => {
    const capacity = 64;
    const first = 2 ** 32 - 100;
    const hashes = new RecentHashes(capacity);
    for (let i = 0; i < 200; i++) {
      const number = (first + i) >>> 0;
      expect(hashes.get(number)).toBe(-1);
      hashes.set(number, i);
      for (let back = 0; back < Math.min(i + 1, capacity); back++)
        expect(hashes.get((first + i - back) >>> 0)).toBe(i - back);
      if (i >= capacity) expect(hashes.get((first + i - capacity) >>> 0)).toBe(-1);
    }
  });

  it("keep their entries when they grow, however far apart the numbers are", () => {
    const hashes = new RecentHashes(1024);
    const numbers = [0, 16, 32, 512, 513, 1040, 7];
    for (const number of numbers) hashes.set(number, number + 1);
    // 1040 has overwritten 16, because they are 1024 apart.
    for (const number of numbers) expect(hashes.get(number)).toBe(number === 16 ? -1 : number + 1);
    hashes.set(7, 3);
    expect(hashes.get(7)).toBe(3);
  });
});
