import type { LabProcess } from "@corosync/lab-process";
import { compileCProgram } from "./c-programs.ts";
import type { Host } from "./host.ts";

/** The delays that a program measured, in milliseconds. */
export interface Stall {
  /** The longest time in which none of its messages came back. It is never less than the interval between them. */
  readonly stallMs: number;
  /** The median time from sending a message to getting it back. */
  readonly medianMs: number;
  /** The messages of all senders that it got in a second. NaN if the program does not count them. */
  readonly perSecond: number;
}

/** Ends a measurement, and returns the worst values of all its programs. */
export type EndStallWatch = () => Promise<Stall>;

/** Starts a C program on each of these hosts that multicasts at an interval. Resolves when their messages flow. */
export async function watchStall(
  hosts: readonly Host[],
  intervalMs = 10,
  messageBytes = 8,
  pace: "even" | "random" = "even",
): Promise<EndStallWatch> {
  const command = [await compileCProgram("cpg-stall"), String(intervalMs), String(messageBytes), pace];
  return await stallOf(hosts.map((host) => host.spawn(command, `cpg-stall on host ${host.number}`)));
}

/** Follows programs that print what tools/lab/c/cpg-stall.c prints. Resolves when all are ready. */
export async function stallOf(programs: readonly LabProcess[]): Promise<EndStallWatch> {
  await Promise.all(programs.map((program) => program.waitForLog(/^ready$/, { timeoutMs: 60_000 })));
  return async () => {
    for (const program of programs) program.endInput();
    const lines = await Promise.all(programs.map((program) => program.waitForLog(/^stall /)));
    const values = (field: number) => lines.map((line) => Number(line.split(" ")[field]));
    return {
      stallMs: Math.max(...values(1)),
      medianMs: Math.max(...values(3)),
      perSecond: Math.min(...values(5)),
    };
  };
}
