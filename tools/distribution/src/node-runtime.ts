import { execFileSync } from "node:child_process";
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";

/** Where the licence is below Node's prefix: in the archives of nodejs.org, and in NodeSource's packages. */
const LICENCE_FILES = ["LICENSE", "share/doc/nodejs/LICENSE"];
/** The libraries that every Linux host has, each with its Debian package. */
const SYSTEM_LIBRARIES: ReadonlyArray<readonly [name: RegExp, debianPackage: string]> = [
  [/^(lib(c|m|dl|rt|pthread)|ld-linux.*)\.so/, "libc6"],
  [/^libstdc\+\+\.so/, "libstdc++6"],
  [/^libgcc_s\.so/, "libgcc-s1"],
  [/^libatomic\.so/, "libatomic1"],
];

/** The Node that a package carries. */
export interface NodeRuntime {
  /** The path of the executable. */
  readonly program: string;
  /** Such as `24.11.0`. */
  readonly version: string;
  /** The licence of Node, which includes those of the libraries that are linked into it. */
  readonly licence: string;
  /** What it needs, as entries of a Debian package's `Depends`. */
  readonly debianDependencies: readonly string[];
}

/**
 * Describes an installed Node.
 * @throws Error when it would not run on other hosts, or has no licence beside it
 */
export function nodeRuntime(program: string): NodeRuntime {
  const headers = execFileSync("objdump", ["--private-headers", program], { encoding: "utf8" });
  const debianDependencies = debianDependenciesOf(program, headers);
  const candidates = LICENCE_FILES.map((file) => join(program, "../..", file));
  const licence = candidates.find((file) => existsSync(file));
  if (licence === undefined)
    throw unsuitable(`The licence of ${program} is in neither ${candidates.join(" nor ")}.`);
  const version = execFileSync(program, ["--version"], { encoding: "utf8" }).trim().slice(1);
  return { program, version, licence: readFileSync(licence, "utf8"), debianDependencies };
}

function debianDependenciesOf(program: string, headers: string): string[] {
  const packages = [...headers.matchAll(/^ +NEEDED +(\S+)$/gm)].map(([, library]) => {
    const found = SYSTEM_LIBRARIES.find(([name]) => name.test(library!));
    if (found === undefined) throw unsuitable(`${program} needs ${library}, which other hosts may lack.`);
    return found[1];
  });
  const glibc = Math.max(...[...headers.matchAll(/ GLIBC_2\.(\d+)/g)].map(([, minor]) => Number(minor)));
  return [...new Set(packages)].sort().map((name) => (name === "libc6" ? `libc6 (>= 2.${glibc})` : name));
}

function unsuitable(fault: string): Error {
  return new Error(`${fault} Run this command with a Node from nodejs.org, or add --npm-only.`);
}
