import { expect, it } from "vitest";
import { timeText } from "./time-text.ts";

const NOW_MS = new Date(2027, 0, 5, 18).getTime();

it("shows a time of today with the 24-hour clock", () => {
  expect(timeText(new Date(2027, 0, 5, 14, 5, 9).getTime(), NOW_MS)).toBe("14:05:09");
});

it("adds the date to a time of another day", () => {
  expect(timeText(new Date(2027, 0, 4, 0, 5, 9).getTime(), NOW_MS)).toBe("2027-01-04 00:05:09");
});
