import { describe, expect, it } from "vitest";
import { PingWindow } from "./ping-window.ts";

/** Asks for a ping every 10 ms, and returns the waits between those that may be sent. */
function waitsMs(afterPing: (window: PingWindow, nowMs: number) => void): number[] {
  const window = new PingWindow();
  const sentMs: number[] = [];
  for (let nowMs = 1000; nowMs < 5000 && sentMs.length < 6; nowMs += 10) {
    if (!window.isOpen(nowMs)) continue;
    window.sent(nowMs);
    expect(window.newestMs).toBe(nowMs);
    sentMs.push(nowMs);
    afterPing(window, nowMs);
  }
  return sentMs.slice(1).map((ms, i) => ms - sentMs[i]!);
}

describe("the ping window (spec knet 5.7)", () => {
  it("allows two pings to a silent host, and then doubles the wait", () => {
    expect(waitsMs(() => {})).toEqual([10, 150, 300, 600, 1200]);
  });

  it("does not double it while the host is heard", () => {
    expect(waitsMs((window) => window.heard())).toEqual([10, 150, 150, 150, 150]);
  });

  it("stays open while at most one ping is unanswered", () => {
    expect(Math.max(...waitsMs((window, nowMs) => window.hostAnswered(nowMs - 10)))).toBe(10);
  });

  it("is not opened by the answer to an older ping", () => {
    expect(waitsMs((window) => window.hostAnswered(999))).toEqual(waitsMs(() => {}));
  });
});
