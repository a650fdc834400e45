import { existsSync, readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";

/** The part of a package.json that is checked. */
export interface Manifest {
  readonly name: string;
  readonly private?: boolean;
  readonly exports?: unknown;
  readonly bin?: unknown;
  readonly dependencies?: Readonly<Record<string, string>>;
  readonly devDependencies?: Readonly<Record<string, string>>;
}

export interface WorkspacePackage {
  /** The path from the workspace's root, with forward slashes, such as `packages/totem`. */
  readonly folder: string;
  readonly manifest: Manifest;
}

/**
 * The packages of a workspace.
 * @param root folder of the workspace's package.json, which names folders as `packages/*`
 * @throws Error that names the file that cannot be read
 */
export function workspacePackages(root: string): WorkspacePackage[] {
  const { workspaces } = readJson<{ readonly workspaces: readonly string[] }>(root, "package.json");
  return workspaces
    .map((pattern) => pattern.replace(/\/\*$/, ""))
    .filter((parent) => existsSync(join(root, parent)))
    .flatMap((parent) => readdirSync(join(root, parent)).map((name) => `${parent}/${name}`))
    .filter((folder) => existsSync(join(root, folder, "package.json")))
    .map((folder) => ({ folder, manifest: readJson<Manifest>(root, `${folder}/package.json`) }));
}

/** @throws Error that names the file */
export function readJson<T>(root: string, file: string): T {
  try {
    return JSON.parse(readFileSync(join(root, file), "utf8")) as T;
  } catch (error) {
    throw new Error(`${file}: ${(error as Error).message}`, { cause: error });
  }
}
