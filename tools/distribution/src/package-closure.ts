import { existsSync, readdirSync, readFileSync, realpathSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";

/** The part of a package.json that a distribution needs. */
export interface Manifest {
  readonly name: string;
  readonly version: string;
  readonly exports?: Readonly<Record<string, { readonly default: string }>>;
  readonly license?: string;
  readonly bin?: Readonly<Record<string, string>>;
  readonly packageManager?: string;
  readonly peerDependencies?: Readonly<Record<string, string>>;
  readonly dependencies?: Readonly<Record<string, string>>;
  readonly optionalDependencies?: Readonly<Record<string, string>>;
}

/** A package that the programs need at run time, and its location. */
export interface ClosurePackage {
  readonly manifest: Manifest;
  /** The package's folder, with symbolic links resolved. */
  readonly folder: string;
  /** Whether it is a package of this workspace. */
  readonly own: boolean;
}

/**
 * Every package that the given ones need at run time, themselves included, in the order in which they
 * are met.
 *
 * @param root folder of the workspace's package.json, or of a package in it
 * @param withOptional whether optional dependencies that are installed here belong to it; otherwise they are
 * left to the package manager
 * @throws when a dependency is not installed, or two versions of one package would be needed
 */
export function packageClosure(
  root: string,
  names: readonly string[],
  withOptional = false,
): ClosurePackage[] {
  const found = new Map<string, ClosurePackage>();
  const visit = (name: string, from: string): void => {
    const folder = findPackage(name, from);
    if (folder === null) throw new Error(`${name} is not installed (needed by ${from})`);
    const known = found.get(name);
    if (known !== undefined) {
      if (known.folder !== folder) {
        throw new Error(
          `${name} is required in two different versions: ${known.folder} and ${folder} (for ${from})`,
        );
      }
      return;
    }
    const manifest = readManifest(folder);
    found.set(name, { manifest, folder, own: !folder.includes("node_modules") });
    for (const dependency of Object.keys(manifest.dependencies ?? {})) {
      if (manifest.optionalDependencies?.[dependency] === undefined) visit(dependency, folder);
    }
    if (!withOptional) return;
    for (const dependency of Object.keys(manifest.optionalDependencies ?? {}))
      if (findPackage(dependency, folder) !== null) visit(dependency, folder);
  };
  for (const name of names) visit(name, root);
  return [...found.values()];
}

export function libraryFolders(root: string): string[] {
  return readdirSync(join(root, "packages"))
    .map((name) => join(root, "packages", name))
    .filter((folder) => existsSync(join(folder, "package.json")));
}

/** The folders of the packages that are published to npm: the libraries, the daemon and the tools. */
export function publishedFolders(root: string): string[] {
  return [...libraryFolders(root), join(root, "apps/corosync"), join(root, "apps/tools")];
}

export function writeManifest(folder: string, manifest: object): void {
  writeFileSync(join(folder, "package.json"), `${JSON.stringify(manifest, null, 2)}\n`);
}

export function readManifest(folder: string): Manifest {
  return JSON.parse(readFileSync(join(folder, "package.json"), "utf8")) as Manifest;
}

/** Looks a package up as Node does: in node_modules of this folder, then of those above it. */
function findPackage(name: string, from: string): string | null {
  for (let folder = from; ; folder = dirname(folder)) {
    const candidate = join(folder, "node_modules", name);
    if (existsSync(join(candidate, "package.json"))) return realpathSync(candidate);
    if (folder === dirname(folder)) return null;
  }
}
