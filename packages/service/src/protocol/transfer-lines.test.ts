import { expect, it } from "vitest";
import { decompress } from "./compression.ts";
import { BATCHES, packBatches } from "./transfer-lines.ts";

it.each([
  [1000, true],
  [5 * 2 ** 20, false],
])("a batch of %i characters is compressed: %s", (length, isCompressed) => {
  const batch = "x".repeat(length);
  const line = packBatches([batch]);
  expect(line.length < length).toBe(isCompressed);
  expect(decompress(line.slice(BATCHES.length), length) === batch).toBe(true);
});
