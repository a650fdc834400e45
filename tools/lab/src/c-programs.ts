import { createHash } from "node:crypto";
import { existsSync, mkdirSync, readdirSync, readFileSync, renameSync } from "node:fs";
import { homedir } from "node:os";
import { join, resolve } from "node:path";
import { execute } from "./execute.ts";

const FLAGS = ["-std=c11", "-D_GNU_SOURCE", "-O2", "-Wall", "-Wextra", "-Werror"];
const LIBRARIES = ["-lcpg", "-lpthread"];
/** Libraries that come with Debian's corosync. They lack development links, so they are named by file. */
const MORE_LIBRARIES: Readonly<Partial<Record<CProgram, readonly string[]>>> = {
  "request-bench": ["-l:libcfg.so.7", "-l:libcmap.so.4", "-l:libquorum.so.5", "-l:libvotequorum.so.8"],
  "votequorum-device": ["-l:libvotequorum.so.8"],
};

/** Programs of tools/lab/c. */
export type CProgram =
  | "cpg-bench"
  | "cpg-files"
  | "cpg-in-turn"
  | "cpg-latency"
  | "cpg-stall"
  | "cpg-stress"
  | "cpg-zero-copy"
  | "request-bench"
  | "votequorum-device";

const compiling = new Map<CProgram, Promise<string>>();

/**
 * Returns the path of a compiled program. It is recompiled if its sources or the flags differ from those of the cached
 * copy. @throws CommandError with the compiler's message.
 */
export function compileCProgram(name: CProgram): Promise<string> {
  const program = compiling.get(name) ?? compile(name);
  compiling.set(name, program);
  return program;
}

async function compile(name: CProgram): Promise<string> {
  const sources = resolve(import.meta.dirname, "../c");
  const libraries = [...LIBRARIES, ...(MORE_LIBRARIES[name] ?? [])];
  const digest = createHash("sha256").update([...FLAGS, ...libraries].join(" "));
  for (const file of readdirSync(sources).sort()) {
    if (file.endsWith(".h") || file === `${name}.c`) digest.update(readFileSync(join(sources, file)));
  }
  const cache = process.env["XDG_CACHE_HOME"] ?? join(homedir(), ".cache");
  const directory = join(cache, "corosync-lab");
  const program = join(directory, `${name}-${digest.digest("hex").slice(0, 16)}`);
  if (existsSync(program)) return program;
  mkdirSync(directory, { recursive: true });
  // Compile to a temporary name, so that a concurrent run never executes a half-written program.
  const unfinished = `${program}.${process.pid}`;
  await execute("gcc", [...FLAGS, "-o", unfinished, join(sources, `${name}.c`), ...libraries]);
  renameSync(unfinished, program);
  return program;
}
