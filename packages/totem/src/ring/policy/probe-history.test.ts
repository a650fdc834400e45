import { describe, expect, it } from "vitest";
import { BAD_PATH_MISSES, ProbeHistory } from "./probe-history.ts";

/** @param answers one digit for each interval, the oldest first: the number of answers that arrive in it */
function after(answers: string): ProbeHistory {
  const history = new ProbeHistory();
  for (const count of answers) {
    for (let i = 0; i < Number(count); i++) history.answered();
    history.endInterval();
  }
  return history;
}

describe("the history of probes (spec totem 6.8)", () => {
  it("says nothing before the first probe", () => {
    expect(after("")).toMatchObject({ misses: 0, hasMissedLast: false, isUp: false, isDown: false });
  });

  it("counts the misses among the last 32 probes", () => {
    expect(after(`00${"1".repeat(30)}`).misses).toBe(2);
    expect(after(`00${"1".repeat(31)}`)).toMatchObject({ misses: 1, missesSinceRepair: 1 });
  });

  it("leaves out an outage of five probes once three in a row have been answered", () => {
    expect(after("10000011101").missesSinceRepair).toBe(1);
    expect(after("11000011101").missesSinceRepair).toBe(5);
    expect(after("100000110111").missesSinceRepair).toBe(6);
  });

  it("knows whether the last probe was missed", () => {
    expect(after("10").hasMissedLast).toBe(true);
    expect(after("01").hasMissedLast).toBe(false);
  });

  it("counts a surplus answer for the next interval, but for no later one", () => {
    expect(after("20").misses).toBe(0);
    expect(after("900").misses).toBe(1);
  });

  it("shows a path as failing after two misses among the last five", () => {
    expect(after("011110").isFailing).toBe(false);
    expect(after("01110").isFailing).toBe(true);
  });

  it("shows a path as down after five misses in a row", () => {
    expect(after("0000").isDown).toBe(false);
    expect(after("010000").isDown).toBe(false);
    expect(after("00000").isDown).toBe(true);
    expect(after("100000").isDown).toBe(true);
    expect(after("000001").isDown).toBe(false);
  });

  it("shows a path as up after ten answers in a row", () => {
    expect(after("1".repeat(9)).isUp).toBe(false);
    expect(after(`10${"1".repeat(9)}`).isUp).toBe(false);
    expect(after(`0${"1".repeat(10)}`).isUp).toBe(true);
  });
});

it("a path that loses only the long probes, one of four, is bad (spec totem 6.8)", () => {
  expect(after("1110".repeat(8)).misses).toBeGreaterThanOrEqual(BAD_PATH_MISSES);
});
