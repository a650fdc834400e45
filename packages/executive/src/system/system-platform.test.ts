import { expect, it } from "vitest";
import { systemPlatform } from "./system-platform.ts";

const PID_OF_NO_PROCESS = 0;

it("returns the kernel's name of a process, and an empty one if the process is gone", () => {
  const { processName } = systemPlatform(1, "/nonexistent", () => undefined);
  expect(processName(process.pid)).toMatch(/^.{1,15}$/);
  expect(processName(PID_OF_NO_PROCESS)).toBe("");
});
