import { assert, describe, expect, it } from "vitest";
import { machineLoad, parseMemory } from "./machine-load.ts";

describe("the load of this machine", () => {
  it("is read as C reads it: cached pages are free, swap counts", () => {
    const text = [
      "MemTotal:        1000 kB",
      "MemFree:          200 kB",
      "MemAvailable:     700 kB",
      "Cached:           100 kB",
      "SwapCached:        50 kB",
      "SwapTotal:        500 kB",
      "SwapFree:         400 kB",
      "HugePages_Total:    3",
      "",
    ].join("\n");
    expect(parseMemory(text)).toEqual({ total: 1500 * 1024, free: 700 * 1024 });
  });

  it("counts missing lines as 0", () => {
    expect(parseMemory("MemTotal:   10 kB\n")).toEqual({ total: 10_240, free: 0 });
  });

  it("is unknown without the total memory", () => {
    expect(parseMemory("")).toBeNull();
  });

  it.runIf(process.platform === "linux")("is that of this machine", () => {
    const memory = machineLoad.memory();
    assert(memory);
    const { total, free } = memory;
    expect(free).toBeGreaterThan(0);
    expect(total).toBeGreaterThan(free);
    expect(machineLoad.load15()).toBeGreaterThanOrEqual(0);
    expect(machineLoad.monotonicNs()).toBeLessThanOrEqual(machineLoad.monotonicNs());
  });
});
