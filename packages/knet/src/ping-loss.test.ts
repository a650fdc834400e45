import { describe, expect, it } from "vitest";
import { PingLoss } from "./ping-loss.ts";

/** Pings at 0, 100, 200, … ms. A digit is the round trip of an answer, and "-" is a ping without one. */
function after(pings: string): PingLoss {
  const loss = new PingLoss();
  for (const [i, ping] of [...pings].entries()) {
    loss.pinged(100 * i);
    if (ping !== "-") loss.answered(100 * i, 100 * i + Number(ping));
  }
  return loss;
}

const LATER_MS = 100_000;

describe("the loss of pings (spec knet 5.7)", () => {
  it.each([
    ["no pings", "", { overdue: 0, count: 0, percent: 0 }],
    ["a gap between answers", "1-1", { overdue: 1, count: 1, percent: 33 }],
    ["pings that may still be in a queue", "-1--", { overdue: 3, count: 1, percent: 50 }],
    ["losses that leave the window", `---${"1".repeat(62)}`, { overdue: 2, count: 2, percent: 3 }],
  ])("is counted for %s", (_, pings, expected) => {
    const loss = after(pings);
    loss.hostAnswered(LATER_MS, LATER_MS);
    expect({ overdue: loss.overdue(LATER_MS), ...loss.lost(LATER_MS, 0) }).toEqual(expected);
  });

  it("begins at the first deadline that an answer of the host sets, and spares later pings", () => {
    const loss = after("---1");
    loss.hostAnswered(100, 500);
    loss.hostAnswered(100, 900);
    expect([499, 500, LATER_MS].map((nowMs) => loss.overdue(nowMs))).toEqual([0, 2, 2]);
    expect([499, 500, LATER_MS].map((nowMs) => loss.lost(nowMs, 0).count)).toEqual([0, 2, 2]);
  });

  it("allows for twice the delay of a queue", () => {
    const loss = after("-1");
    loss.hostAnswered(100, 110);
    expect([600, 601].map((nowMs) => loss.lost(nowMs, 300).count)).toEqual([0, 1]);
  });

  it("is corrected by a late answer", () => {
    const loss = after("--1");
    loss.hostAnswered(200, 210);
    loss.answered(0, 300);
    expect(loss.lost(300, 0).count).toBe(1);
  });

  it.each([
    ["---", 0],
    ["-1--", 1],
    [`${"1".repeat(60)}-1----`, 1],
  ])("leaves out the outage at the end of %s", (pings, overdue) => {
    const loss = after(pings);
    loss.forgetOutage();
    loss.hostAnswered(LATER_MS, LATER_MS);
    expect(loss.overdue(LATER_MS)).toBe(overdue);
  });
});

it("the shortest round trip is that of the recent pings", () => {
  expect(after("53-7").minRttMs).toBe(3);
  expect(after(`1${"5".repeat(63)}-`).minRttMs).toBe(5);
});
