import { describe, expect, it } from "vitest";
import { checkMemory, WARM_UP_CHANGES } from "./memory.ts";

/** The log of a daemon whose memory grows quickly during the warm-up, and by `leakedBytes` with every change. */
function daemonLog({ changes = 2000, leakedBytes = 0, residentBytes = 80e6 }): string[] {
  const lines: string[] = [];
  for (let change = 1; change <= changes; change++) {
    const liveBytes = 25e6 + 1000 * Math.min(change, WARM_UP_CHANGES) + leakedBytes * change;
    lines.push("A new membership (1.4) was formed.", `memory ${liveBytes} ${residentBytes}`);
  }
  return lines;
}

describe("checkMemory", () => {
  it("passes when memory levels off after the warm-up", () => {
    expect(checkMemory(daemonLog({})).passed).toBe(true);
  });

  it.each([
    ["a leak", { leakedBytes: 100 }, "100 ± 0 bytes more with each change"],
    ["too much memory at rest", { residentBytes: 157e6 }, "157.0 MB resident"],
    ["a run that is too short", { changes: 1200 }, "1200 membership changes are too few"],
  ])("fails on %s", (_what, run, text) => {
    expect(checkMemory(daemonLog(run))).toEqual({ passed: false, text: expect.stringContaining(text) });
  });
});
