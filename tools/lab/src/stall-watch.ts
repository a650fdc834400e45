import type { LabProcess } from "@corosync/lab-process";
import { compileCProgram } from "./c-programs.ts";
import type { Host } from "./host.ts";

/** The delays that a program measured, in milliseconds. */
export interface Stall {
  /** The longest time in which none of its messages came back. It is never less than the interval between them. */
  readonly stallMs: number;
  /** The median time from sending a message to getting it back. */
  readonly medianMs: number;
}

/** Ends a measurement, and returns the worst values of all its programs. */
export type EndStallWatch = () => Promise<Stall>;

/** Starts a C program on each of these hosts that multicasts at an interval. Resolves when their messages flow. */
export async function watchStall(
  hosts: readonly Host[],
  intervalMs = 10,
  messageBytes = 8,
): Promise<EndStallWatch> {
  const command = [await compileCProgram("cpg-stall"), String(intervalMs), String(messageBytes)];
  return await stallOf(hosts.map((host) => host.spawn(command, `cpg-stall on host ${host.number}`)));
}

/** Follows programs that print what tools/lab/c/cpg-stall.c prints. Resolves when all are ready. */
export async function stallOf(programs: readonly LabProcess[]): Promise<EndStallWatch> {
  await Promise.all(programs.map((program) => program.waitForLog(/^ready$/, { timeoutMs: 60_000 })));
  return async () => {
    for (const program of programs) program.endInput();
    const lines = await Promise.all(programs.map((program) => program.waitForLog(/^stall /)));
    const worst = (field: number) => Math.max(...lines.map((line) => Number(line.split(" ")[field])));
    return { stallMs: worst(1), medianMs: worst(3) };
  };
}
