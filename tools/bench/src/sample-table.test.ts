import { expect, it } from "vitest";
import { formatTable, median, sampleCells } from "./sample-table.ts";

it("median: is the middle, or the mean of the two in the middle", () => {
  expect(median([9, 1, 5])).toBe(5);
  expect(median([4, 1, 2, 9])).toBe(3);
  expect(() => median([])).toThrow(RangeError);
});

it("shows medians, ranges and ratios to the last column", () => {
  const samples = (row: string, column: string, ...values: number[]) =>
    values.map((value) => ({ row, column, value }));
  const cells = sampleCells("a client", [
    ...samples("64 B", "ours", 1000, 3000, 2000),
    ...samples("64 B", "C", 4000),
    ...samples("get", "C", 10.04, 0),
    ...samples("set", "ours", 0.123),
    ...samples("lost", "ours", 1),
    ...samples("lost", "C", 0),
  ]);
  expect(cells).toEqual([
    ["a client", "ours", "C", "ours : C"],
    ["64 B", "2 000 (1 000..3 000)", "4 000", "0.50"],
    ["get", "-", "5.02 (0.00..10.0)", "-"],
    ["set", "0.12", "-", "-"],
    ["lost", "1.00", "0.00", "-"],
  ]);
  expect(formatTable(cells.slice(3), true)).toBe(
    "| set | 0.12 | - | - |\n| --- | ---: | ---: | ---: |\n| lost | 1.00 | 0.00 | - |",
  );
  expect(formatTable(cells.slice(3))).toBe("set   0.12     -  -\nlost  1.00  0.00  -");
});
