import { expect, it } from "vitest";
import { StateDirectory } from "./state-directory.ts";
import { systemPlatform } from "./system-platform.ts";

const PID_OF_NO_PROCESS = 0;

it("returns the kernel's name of a process, and an empty one if the process is gone", () => {
  const { processName } = systemPlatform(1, "/nonexistent", () => undefined);
  expect(processName(process.pid)).toMatch(/^.{1,15}$/);
  expect(processName(PID_OF_NO_PROCESS)).toBe("");
});

it("takes only a daemon's state directory for the node's own", () => {
  const log = () => undefined;
  const mayBeShared = (directory: string | StateDirectory) =>
    systemPlatform(1, directory, log).serviceStorage("jobs").inspect().mayBeShared;
  expect(["/nonexistent", new StateDirectory("/nonexistent", log)].map(mayBeShared)).toEqual([true, false]);
});
