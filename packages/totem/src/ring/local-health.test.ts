import { describe, expect, it } from "vitest";
import { LocalHealth } from "./local-health.ts";

/** The health of a node whose timers have run late at these times, in seconds. */
function lateAt(...seconds: readonly number[]): LocalHealth {
  const health = new LocalHealth();
  for (const second of seconds) health.timersRan(151, 1000 * second);
  return health;
}
const everySecond = (last: number) => Array.from({ length: last + 1 }, (_, second) => second);

describe("a node is behind (spec totem 6.9)", () => {
  it("not for timers that are up to 150 ms late", () => {
    const health = new LocalHealth();
    expect([0, 1].map((nowMs) => health.timersRan(150, nowMs))).toEqual([false, false]);
    expect(health.defersJudgement(1)).toBe(false);
  });

  it("not for single pauses", () => {
    expect(lateAt(0).defersJudgement(0)).toBe(false);
    expect(lateAt(0, 10, 20).defersJudgement(20_000)).toBe(false);
  });

  it("for 10 s after a second late timer", () => {
    expect([9000, 18_999, 19_000].map((ms) => lateAt(0, 9).defersJudgement(ms))).toEqual([true, true, false]);
  });

  it("but defers its judgement for at most 30 s", () => {
    expect([30_999, 31_000].map((ms) => lateAt(...everySecond(30)).defersJudgement(ms))).toEqual([
      true,
      false,
    ]);
    expect(lateAt(...everySecond(300)).defersJudgement(300_000)).toBe(false);
  });

  it("and does so again only after it has not been behind for 30 s", () => {
    expect(lateAt(0, 1, 39, 40).defersJudgement(40_000)).toBe(false);
    expect(lateAt(0, 1, 40, 41).defersJudgement(41_000)).toBe(true);
  });

  it("or when it meets more nodes than ever before", () => {
    const health = lateAt(...everySecond(100));
    health.proposed(3, 0);
    health.proposed(3, 90_000);
    expect(health.defersJudgement(100_000)).toBe(false);
    health.proposed(4, 90_000);
    expect(health.defersJudgement(100_000)).toBe(true);
  });

  it("and counts as overloaded from 5 s on, until it has caught up", () => {
    expect(lateAt(...everySecond(5)).isOverloaded(7000)).toBe(false);
    expect([6000, 16_000].map((ms) => lateAt(...everySecond(6)).isOverloaded(ms))).toEqual([true, false]);
  });
});
