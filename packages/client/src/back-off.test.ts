import { describe, expect, it } from "vitest";
import { BackOff } from "./back-off.ts";

describe("reconnect delays", () => {
  it("double up to the maximum", () => {
    const backOff = new BackOff({ initialMs: 10, maxMs: 50 }, () => 1);
    expect(Array.from({ length: 5 }, () => backOff.next())).toEqual([10, 20, 40, 50, 50]);
  });

  it("are shortened at random by up to half", () => {
    const backOff = new BackOff({ initialMs: 10 }, () => 0);
    expect(backOff.next()).toBe(5);
    expect(backOff.next()).toBe(10);
  });

  it("get a consistent default when only one limit is given", () => {
    expect(new BackOff({ maxMs: 20 }, () => 1).next()).toBe(20);
    expect(new BackOff({ initialMs: 60_000 }, () => 1).next()).toBe(60_000);
  });

  it("are rejected when the limits are invalid", () => {
    for (const options of [
      { initialMs: 0 },
      { initialMs: -1 },
      { initialMs: Number.NaN },
      { initialMs: 2, maxMs: 1 },
    ])
      expect(() => new BackOff(options)).toThrow(RangeError);
  });
});
