import { execFileSync } from "node:child_process";
import { createHash } from "node:crypto";
import { existsSync, mkdirSync, mkdtempSync, readFileSync, renameSync, rmSync } from "node:fs";
import { dirname, join } from "node:path";
import type { Architecture } from "./architectures.ts";
import { type ClosurePackage, packageClosure, readManifest } from "./package-closure.ts";

/** The release of Node that the .deb and the .rpm carry. docs/contributors/releasing.md says how to change it. */
export const NODE_VERSION = "26.15.1";
/** The release of OpenSSL that is linked into it. */
export const OPENSSL_VERSION = "3.5.10";
/** The SHA-256 of its executable for Linux, by processor. */
export const NODE_DIGESTS: Readonly<Record<Architecture, string>> = {
  x64: "6ed25b3b5f44fc7cc4802bd4e71535b0a55a0b693f4d60c7f134b0ee06042a33",
  arm64: "62ef2e996f2243b00e542354359321a1fad6325906847ae49f6df1db3c2b5f5b",
};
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
  /** The licence of Node, which includes those of the libraries that are linked into it. */
  readonly licence: string;
  /** What it needs, as entries of a Debian package's `Depends`. */
  readonly debianDependencies: readonly string[];
}

/**
 * Returns the pinned Node for a processor.
 * @param root the root folder of the workspace
 * @throws Error when it cannot be fetched, or has another hash
 */
export function nodeRuntime(root: string, architecture: Architecture): NodeRuntime {
  const digest = NODE_DIGESTS[architecture];
  const folder = fetchPackage(root, `node-linux-${architecture}@${NODE_VERSION}`);
  const program = join(folder, "bin/node");
  const found = createHash("sha256").update(readFileSync(program)).digest("hex");
  if (found !== digest)
    throw new Error(
      `${program} has the SHA-256 ${found} instead of ${digest}. Remove ${folder} to fetch it again.`,
    );
  const licence = readFileSync(join(folder, "LICENSE"), "utf8");
  return { program, licence, debianDependencies: debianDependenciesOf(program) };
}

/** The lock file's entry for koffi's binary. npm installs only the one for this machine's processor. */
export function lockedKoffiBinary(
  root: string,
  architecture: string,
): { name: string; version: string; license: string; integrity: string } {
  const name = `@koromix/koffi-linux-${architecture}`;
  const { packages } = JSON.parse(readFileSync(join(root, "package-lock.json"), "utf8"));
  return { name, ...packages[`node_modules/${name}`] };
}

/**
 * Returns koffi, and its binary for a processor.
 * @throws Error when that cannot be fetched, or has another hash than in the lock file
 */
export function koffiPackages(root: string, architecture: Architecture): ClosurePackage[] {
  const { name, version, integrity } = lockedKoffiBinary(root, architecture);
  const folder = fetchPackage(root, `${name}@${version}`, integrity);
  return [...packageClosure(root, ["koffi"]), { folder, manifest: readManifest(folder), own: false }];
}

/** Unpacks an npm package once into `node_modules/.cache`, without C headers, and returns its folder. */
function fetchPackage(root: string, name: string, lockedIntegrity?: string): string {
  const folder = join(root, "node_modules/.cache", name);
  if (existsSync(folder)) return folder;
  mkdirSync(dirname(folder), { recursive: true });
  const cwd = mkdtempSync(`${folder}-`);
  try {
    const pack = ["pack", "--prefer-offline", "--ignore-scripts", "--json", "--pack-destination", cwd, name];
    const output = execFileSync("npm", pack, { encoding: "utf8", stdio: "pipe", maxBuffer: 64 << 20 });
    const [{ filename, integrity }] = JSON.parse(output) as [{ filename: string; integrity: string }];
    if (lockedIntegrity !== undefined && integrity !== lockedIntegrity)
      throw new Error(`${name} has the hash ${integrity}, but package-lock.json has ${lockedIntegrity}.`);
    execFileSync("tar", ["-xzf", filename, "--exclude=package/include"], { cwd });
    renameSync(join(cwd, "package"), folder);
  } catch (error) {
    // Another build may have fetched it meanwhile.
    if (!existsSync(folder)) throw error;
  } finally {
    rmSync(cwd, { recursive: true });
  }
  return folder;
}

/** @throws Error when the program needs a library that not every host has */
export function debianDependenciesOf(program: string): string[] {
  const headers = execFileSync("objdump", ["--private-headers", program], { encoding: "utf8" });
  const packages = [...headers.matchAll(/^ +NEEDED +(\S+)$/gm)].map(([, library]) => {
    const found = SYSTEM_LIBRARIES.find(([name]) => name.test(library!));
    if (found === undefined) throw new Error(`${program} needs ${library}, which other hosts may lack.`);
    return found[1];
  });
  const glibc = Math.max(...[...headers.matchAll(/ GLIBC_2\.(\d+)/g)].map(([, minor]) => Number(minor)));
  return [...new Set(packages)].sort().map((name) => (name === "libc6" ? `libc6 (>= 2.${glibc})` : name));
}
