import { expect, it } from "vitest";
import { LogLimiter } from "./log-limiter.ts";

it("logs one line a second about each subject, and reports how many were suppressed", () => {
  const limiter = new LogLimiter();
  expect(limiter.admit("a", "first", 5000)).toBe("first");
  expect(limiter.admit("a", "second", 5000)).toBeNull();
  expect(limiter.admit("a", "third", 5999)).toBeNull();
  expect(limiter.admit("b", "other", 5999)).toBe("other");
  expect(limiter.admit("a", "fourth", 6000)).toBe("fourth (2 more suppressed)");
  expect(limiter.admit("a", "fifth", 7000)).toBe("fifth");
});

it("counts suppressed lines by reason, and keeps the latest", () => {
  const limiter = new LogLimiter();
  limiter.admit("p", "text", 0, "long");
  for (let i = 0; i < 3; i++) limiter.admit("p", "text", 1, "short");
  expect(limiter.latest).toEqual([{ peer: "p", reason: "short", atMs: 1 }]);
  expect(limiter.admit("p", "text", 1000, "long")).toBe('text (3 × "short")');
  for (let i = 0; i < 20; i++) limiter.admit("p", "text", 1001, `reason ${i}`);
  expect(limiter.admit("p", "text", 2000, "reason 1")).toMatch(
    /^text \(1 more suppressed, 1 × "reason 0", .*, 12 × "other reasons"\)$/,
  );
});

it("limits the lines about forged subjects, and remembers the last 1024 of them", () => {
  const limiter = new LogLimiter({ linesInAll: 10 });
  const lines = Array.from({ length: 5000 }, (_, i) => limiter.admit(`${i}`, "text", 1));
  expect(lines.filter((line) => line !== null)).toHaveLength(10);
  expect(limiter.admit("3976", "text", 1001)).toBe(
    "text (1 more suppressed, 3966 suppressed from other sources)",
  );
  expect(limiter.admit("3975", "text", 1001)).toBe("text (1 suppressed from other sources)");
  // 3976 was logged since, so 3977 had to make room.
  expect(limiter.admit("3976", "text", 1002)).toBeNull();
  expect(limiter.admit("3977", "text", 1002)).toBe("text (1 suppressed from other sources)");
});

it("is not silenced by a clock that was set back", () => {
  const limiter = new LogLimiter();
  limiter.admit("a", "text", 1_000_000);
  expect(limiter.admit("a", "text", 10)).toBe("text");
});

it("backs off to ten minutes while a fault lasts, but logs another subject, or a new fault, at once", () => {
  const limiter = new LogLimiter({ backsOff: true });
  const logged = (from: number, length: number) =>
    Array.from({ length }, (_, i) => from + i).filter((second) => limiter.admit("a", "text", second * 1000));
  expect(logged(0, 2223)).toEqual([0, 1, 3, 7, 15, 31, 63, 127, 255, 511, 1023, 1623]);
  expect(limiter.admit("a", "text", 2_223_000)).toBe("text (599 more suppressed)");
  expect(limiter.admit("b", "other", 2_223_000)).toBe("other");
  expect(logged(2283, 5)).toEqual([2283, 2284, 2286]);
});

it("backs off if every report has a new subject", { tags: "slow" }, () => {
  const limiter = new LogLimiter({ backsOff: true });
  const hour = Array.from({ length: 36_000 }, (_, i) => limiter.admit(`${i}`, "text", i * 100));
  expect(hour.filter((line) => line !== null).length).toBeLessThan(1000);
});

it("keeps a lasting fault among the latest while its lines are suppressed", () => {
  const limiter = new LogLimiter({ backsOff: true });
  for (let i = 0; i < 20; i++) limiter.admit(`${i}`, "text", i);
  limiter.admit("0", "text", 20);
  expect(limiter.latest.map(({ peer }) => peer)).toContain("0");
});
