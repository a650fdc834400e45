import { expect, it } from "vitest";
import { IvPool } from "./iv-pool.ts";

it("returns 256 different salts for each draw of random bytes", () => {
  let draws = 0;
  const pool = new IvPool((bytes) => {
    draws++;
    // This makes the salts of one draw differ from each other.
    for (let i = 0; i < bytes.length; i++) bytes[i] = (i >> 4) ^ (i & 15) ^ draws;
  });
  const seen = new Set<string>();
  const out = new Uint8Array(20);
  for (let n = 0; n < 256; n++) {
    pool.take(out, 2);
    seen.add(out.join());
  }
  expect(draws).toBe(1);
  expect(seen.size).toBe(256);
  pool.take(out, 2);
  expect(draws).toBe(2);
});

it("writes only the 16 bytes of a salt", () => {
  const out = new Uint8Array(20);
  new IvPool((bytes) => bytes.fill(1)).take(out, 2);
  expect(out).toEqual(new Uint8Array(20).fill(1, 2, 18));
});
