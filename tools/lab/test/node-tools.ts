import { resolve } from "node:path";
import type { DaemonKind } from "../src/index.ts";

const OUR_TOOLS = resolve(import.meta.dirname, "../../../apps/tools/bin");

/** The command that runs C's or our version of a tool. */
export function toolCommand(kind: DaemonKind, name: string): string[] {
  return kind === "c" ? [`/usr/sbin/${name}`] : [process.execPath, `${OUR_TOOLS}/${name}.cjs`];
}
