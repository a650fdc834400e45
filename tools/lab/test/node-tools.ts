import { resolve } from "node:path";
import type { DaemonKind, Host } from "../src/index.ts";

const OUR_TOOLS = resolve(import.meta.dirname, "../../../apps/tools/bin");

/** The command that runs C's or our version of a tool. */
export function toolCommand(kind: DaemonKind, name: string): string[] {
  return kind === "c" ? [`/usr/sbin/${name}`] : [process.execPath, `${OUR_TOOLS}/${name}.cjs`];
}

/** Runs one of our tools and returns its output, whatever its exit status. */
export function toolOutput(host: Host, name: string, ...args: string[]): Promise<string> {
  const command = [...toolCommand("ts", name), ...args];
  return host.run(["sh", "-c", '"$@" 2>&1 || true', "sh", ...command], { timeoutMs: 60_000 });
}

const HIDE_KOFFI = `(name, context, next) => {
  if (name === "koffi") throw new Error("no such package");
  return next(name, context);
}`;
const asModule = (source: string) => `data:text/javascript,${encodeURIComponent(source)}`;
/** The arguments with which Node runs a program as if koffi were not installed. */
export const WITHOUT_KOFFI = [
  "--import",
  asModule(`import { registerHooks } from "node:module"; registerHooks({ resolve: ${HIDE_KOFFI} });`),
];
