import { describe, expect, it } from "vitest";
import { CongestionWindow } from "./congestion-window.ts";

const TIMEOUT_MS = 800;

/** Returns the packets of each visit on a path with a rotation of 150 ms, plus `packetMs` for each packet. */
function visits(window: CongestionWindow, packetMs: number, count: number, nowMs = 0): number[] {
  return Array.from({ length: count }, () => {
    const packets = window.limit(17, TIMEOUT_MS, nowMs);
    window.sent(packets, nowMs);
    window.returned(150 + packets * packetMs, TIMEOUT_MS);
    return packets;
  });
}

function idleWindow(): CongestionWindow {
  const window = new CongestionWindow(65_000);
  window.returned(150, TIMEOUT_MS);
  return window;
}

describe("the congestion window (spec totem 10.8)", () => {
  it("limits nothing without a failure timeout", () => {
    expect(idleWindow().limit(17, 0, 0)).toBe(17);
  });

  it("opens fully on a fast line, however long it is", () => {
    expect(visits(idleWindow(), 0.5, 7)).toEqual([1, 2, 4, 8, 16, 17, 17]);
  });

  it("keeps the queue of a slow line below a quarter of the failure timeout", () => {
    expect(visits(idleWindow(), 40, 5)).toEqual([1, 2, 4, 4, 4]);
  });

  it("shrinks when the line becomes slower, and starts again after a pause", () => {
    const window = idleWindow();
    visits(window, 0.5, 3);
    expect(visits(window, 80, 4)).toEqual([8, 4, 2, 2]);
    expect(visits(window, 0.5, 1, TIMEOUT_MS)).toEqual([1]);
  });
});
