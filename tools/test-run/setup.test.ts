import * as fc from "fast-check";
import { expect, it } from "vitest";

it("the quick comparison of bytes accepts only what vitest's own accepts", () => {
  expect({ bytes: Uint8Array.of(0, 1, 2).subarray(1) }).toEqual({ bytes: Uint8Array.of(1, 2) });
  expect(Uint8Array.of(1, 2)).not.toEqual(Uint8Array.of(1, 3));
  expect(Uint8Array.of(1, 2)).not.toEqual(Uint8Array.of(1, 2, 0));
  expect(Uint8Array.of(1, 2)).not.toStrictEqual(Buffer.of(1, 2));
});

it("fast-check uses the seed of the run", async () => {
  const failure = async () => await fc.assert(fc.property(fc.nat(), () => false));
  await expect(failure).rejects.toThrow(`seed: ${process.env["TEST_SEED"]},`);
});

it("fast-check draws as many items as a generator allows", async () => {
  const arrays = await fc.sample(fc.array(fc.nat(), { maxLength: 300 }), { numRuns: 100 });
  expect(Math.max(...arrays.map(({ length }) => length))).toBeGreaterThan(150);
});
