import { availableParallelism } from "node:os";
import { expect, it } from "vitest";
import { usableProcessors } from "./processors.ts";

it("reads the processors that a process may use", () => {
  expect(usableProcessors("Name:\tnode\nCpus_allowed:\t10f\nCpus_allowed_list:\t0-3,8\n")).toEqual([
    0, 1, 2, 3, 8,
  ]);
  expect(() => usableProcessors("Name:\tnode\n")).toThrow("/proc/self/status");
});

it.runIf(process.platform === "linux")("finds those of this process", () => {
  expect(usableProcessors()).toHaveLength(availableParallelism());
});
