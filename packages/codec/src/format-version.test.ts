import { expect, it } from "vitest";
import { type Formats, unreadableStamp } from "./format-version.ts";

const ALIASED: Formats = { oldest: 3, newest: 4, alias: 2 };
const refusalOf = (stamp: readonly number[], formats: Formats): string | null =>
  unreadableStamp(Uint8Array.of(0, ...stamp), 1, formats);

it.each([
  [2, 3],
  [2, 5],
  [3, 3],
  [4, 5],
])("reads format %i from a sender whose newest format is %i", (...stamp) => {
  expect(refusalOf(stamp, ALIASED)).toBeNull();
});

it.each([
  [2, 2, "an older"],
  [1, 3, "an older"],
  [5, 5, "a newer"],
])("refuses format %i from a sender whose newest format is %i", (format, newest, release) => {
  expect(refusalOf([format, newest], ALIASED)).toContain(
    `format ${format}, which is from ${release} release`,
  );
});

it("refuses a dropped format that is no alias, whichever formats its sender has", () => {
  expect(refusalOf([2, 3], { oldest: 3, newest: 4 })).toContain("has format 2");
});
