import { expect, it } from "vitest";
import { packBatches, packLines, unpackLine } from "./transfer-lines.ts";

it.each([
  [1000, true],
  [5 * 2 ** 20, false],
])("a batch of %i characters is compressed: %s", (length, isCompressed) => {
  const batch = "x".repeat(length);
  const line = packBatches([batch]);
  expect(line.length < length).toBe(isCompressed);
  expect(unpackLine(line)[0] === batch).toBe(true);
});

it("each series of batches is packed into one line, in its place", () => {
  const packed = packBatches(["{3}"]);
  const lines = packLines(["slice", "{1}", "{2}", packed, "{4}"]);
  expect(lines.map(unpackLine)).toEqual([[], ["{1}", "{2}"], ["{3}"], ["{4}"]]);
});
