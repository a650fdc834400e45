import { describe, expect, it } from "vitest";
import { lockMemory } from "./scheduling.ts";

function lock(lifts: boolean, locks: boolean): string[] {
  const lines: string[] = [];
  const refuse = (code: string, errno: number) => {
    throw Object.assign(new Error(code), { code, errno: -errno });
  };
  lockMemory(
    {
      liftMemoryLockLimit: () => (lifts ? undefined : refuse("EPERM", 1)),
      lockProgramMemory: () => (locks ? 50 * 1024 * 1024 : refuse("ENOMEM", 12)),
    },
    (level, text) => lines.push(`${level} ${text}`),
  );
  return lines;
}

describe("lockMemory", () => {
  it("logs how much is locked", () => {
    const line =
      "info Locked 50 MiB of program memory. The heap cannot be locked; set MemorySwapMax=0 to keep it out of swap.";
    expect(lock(true, true)).toEqual([line]);
    // A process that may exceed the limit does not need to raise it.
    expect(lock(false, true)).toEqual([line]);
  });

  it("logs a failure", () => {
    expect(lock(false, false)).toEqual([
      "warning The daemon's memory is not locked, because RLIMIT_MEMLOCK cannot be raised: Operation not permitted (1)",
    ]);
    expect(lock(true, false)).toEqual([
      "warning Cannot lock memory, so paging may delay the daemon: Cannot allocate memory (12)",
    ]);
  });
});
