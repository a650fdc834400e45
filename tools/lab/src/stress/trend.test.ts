import { describe, expect, it } from "vitest";
import { fitTrend } from "./trend.ts";

const line = (...values: number[]) => values.map((value, index) => ({ step: 100 + 2 * index, value }));

describe("fitTrend", () => {
  it("finds a line", () => {
    const trend = fitTrend(line(5, 6, 7, 8));
    expect(trend.mean).toBe(6.5);
    expect(trend.slope).toBeCloseTo(0.5, 12);
    expect(trend.slopeError).toBeCloseTo(0, 12);
  });

  it("fits a sawtooth and reports the standard error", () => {
    const teeth = Array.from({ length: 600 }, (_, index) => 1000 + (index % 10) * 10);
    const flat = fitTrend(line(...teeth));
    const rising = fitTrend(line(...teeth.map((value, index) => value + 2 * 0.5 * index)));
    expect(Math.abs(flat.slope)).toBeLessThan(0.01);
    expect(rising.slope - flat.slope).toBeCloseTo(0.5, 9);
    // The textbook formula: the residuals' deviation (28.7) over the steps' deviation (346.4) times √600.
    expect(flat.slopeError).toBeCloseTo(28.7 / (346.4 * 24.5), 3);
  });

  it("rejects too few samples, and samples of one step", () => {
    expect(() => fitTrend(line(1, 2))).toThrow(RangeError);
    expect(() => fitTrend([1, 2, 3].map((value) => ({ step: 7, value })))).toThrow(RangeError);
  });
});
