import { expect, it } from "vitest";
import { systemPlatform } from "./system-platform.ts";

it("returns the kernel's name of a process, and an empty one if the process is gone", () => {
  const { processName } = systemPlatform(1, "/nonexistent", () => undefined);
  expect(processName(process.pid)).toMatch(/^.{1,15}$/);
  expect(processName(0)).toBe("");
});
