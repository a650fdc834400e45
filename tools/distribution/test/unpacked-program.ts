import { readFileSync, realpathSync } from "node:fs";
import { join } from "node:path";

/** Returns the command that the kernel would run for a script, if `system` were the root folder. */
export function unpackedProgram(system: string, path: string): string[] {
  const script = realpathSync(join(system, path));
  const [interpreter, ...options] = /^#!(.*)/.exec(readFileSync(script, "utf8"))![1]!.split(" ");
  return [join(system, interpreter!), ...options, script];
}
