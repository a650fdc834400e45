import { expect, it } from "vitest";
import { rotationTimes, tokenArrivals } from "./token-rotations.ts";

const LINES = ["ready", "token 10.000000 3", "token 10.001500 6", "token 10.001700 6", "token 10.002500 9"];

function rounded(values: readonly number[]): number[] {
  return values.map((value) => Math.round(value * 1000) / 1000);
}

it("measures from token to token, ignoring retransmissions", () => {
  expect(rounded(rotationTimes(tokenArrivals(LINES), 0, Number.POSITIVE_INFINITY))).toEqual([1.5, 1]);
});

it("ignores tokens outside the time span", () => {
  const arrivals = tokenArrivals([...LINES, "token 10.203000 12"]);
  expect(rounded(rotationTimes(arrivals, 10_001, 10_100))).toEqual([1]);
  expect(rounded(rotationTimes(arrivals, 0, 10_002))).toEqual([1.5]);
});
