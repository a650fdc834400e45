import fc from "fast-check";
import { expect, it } from "vitest";

it("the quick comparison of bytes accepts only what vitest's own accepts", () => {
  expect({ bytes: Uint8Array.of(0, 1, 2).subarray(1) }).toEqual({ bytes: Uint8Array.of(1, 2) });
  expect(Uint8Array.of(1, 2)).not.toEqual(Uint8Array.of(1, 3));
  expect(Uint8Array.of(1, 2)).not.toEqual(Uint8Array.of(1, 2, 0));
  expect(Uint8Array.of(1, 2)).not.toStrictEqual(Buffer.of(1, 2));
});

it("fast-check uses the seed of the run", () => {
  expect(`${fc.check(fc.property(fc.nat(), () => true)).seed}`).toBe(process.env["TEST_SEED"]);
});

it("fast-check draws as many items as a generator allows", () => {
  const lengths = fc.sample(fc.array(fc.nat(), { maxLength: 300 }), 100).map(({ length }) => length);
  expect(Math.max(...lengths)).toBeGreaterThan(150);
});
