import { describe, expect, it } from "vitest";
import { parseProcessStatus, processMemory } from "./process-memory.ts";

describe("parseProcessStatus", () => {
  it("converts the kernel's kibibytes to bytes", () => {
    const status =
      "Name:\tcorosync\nVmHWM:\t  200 kB\nVmRSS:\t  120 kB\nRssAnon:\t   40 kB\nRssFile:\t   80 kB\n";
    expect(parseProcessStatus(status)).toEqual({ residentBytes: 120 * 1024, fileBytes: 80 * 1024 });
  });

  it("throws for a dead process", () => {
    expect(() => parseProcessStatus("Name:\tcorosync\nState:\tZ (zombie)\n")).toThrow("has exited");
  });
});

it("processMemory sees this process", () => {
  const { residentBytes, fileBytes } = processMemory(process.pid);
  expect(residentBytes).toBeGreaterThan(fileBytes);
  expect(fileBytes).toBeGreaterThan(1e6);
});
