import { resolve } from "node:path";
import { type CProgram, compileCProgram, type DaemonKind } from "@corosync/lab";

/** The command that runs the C or the Node version of a client. The Node version must have been built. */
export async function clientCommand(kind: DaemonKind, name: CProgram): Promise<readonly string[]> {
  if (kind === "c") return [await compileCProgram(name)];
  return [process.execPath, resolve(import.meta.dirname, `../dist/${name}.js`)];
}

/** The names of the daemons in tables. */
export const KIND_NAMES: Readonly<Record<DaemonKind, string>> = { ts: "ours", c: "C" };

/** Options that give our daemon the priority that C takes by default (spec config-and-tools 10.5). */
export const REAL_TIME = { realTimePriority: 99 } as const;

/** Reads the calls per second for each kind of request from a client's `result OPERATION CALLS SECONDS` lines. */
export function ratesIn(output: string): [operation: string, perSecond: number][] {
  return [...output.matchAll(/^result (\S+) (\d+) ([\d.]+)$/gm)].map(([, operation, calls, seconds]) => [
    operation!,
    Number(calls) / Number(seconds),
  ]);
}
