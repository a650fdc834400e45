import { expect, it } from "vitest";
import { SALT_BYTES } from "./packet-layout.ts";
import { SaltPool } from "./salt-pool.ts";

/** The output has spare bytes on both sides of the salt. */
const SALT_AT = 2;
const OUT_BYTES = 20;

it("returns 256 different salts for each draw of random bytes", () => {
  let draws = 0;
  const pool = new SaltPool((bytes) => {
    draws++;
    // This makes the salts of one draw differ from each other.
    for (let i = 0; i < bytes.length; i++) {
      const saltIndex = Math.floor(i / SALT_BYTES);
      const byteIndex = i % SALT_BYTES;
      bytes[i] = saltIndex ^ byteIndex ^ draws;
    }
  });
  const seen = new Set<string>();
  const out = new Uint8Array(OUT_BYTES);
  for (let n = 0; n < 256; n++) {
    pool.take(out, SALT_AT);
    seen.add(out.join());
  }
  expect(draws).toBe(1);
  expect(seen.size).toBe(256);
  pool.take(out, SALT_AT);
  expect(draws).toBe(2);
});

it("writes only the 16 bytes of a salt", () => {
  const out = new Uint8Array(OUT_BYTES);
  new SaltPool((bytes) => bytes.fill(1)).take(out, SALT_AT);
  expect(out).toEqual(new Uint8Array(OUT_BYTES).fill(1, SALT_AT, SALT_AT + SALT_BYTES));
});
