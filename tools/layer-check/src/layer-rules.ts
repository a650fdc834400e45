import { existsSync } from "node:fs";
import { join, posix } from "node:path";
import { readJson, type WorkspacePackage, workspacePackages } from "./workspace.ts";

/** The floor of the developer tools. They may use each other, and no other package may use them. */
const DEVELOPER_FLOOR = 9;

/** The one program that starts other programs. It shares their floor and may still depend on them. */
const STARTER = "@corosync/local-cluster";

/**
 * Checks the packages' declarations: that they depend only on lower floors, and that the references in tsconfig.json
 * make `tsc -b` build them in dependency order. Imports are checked against these declarations by `turbo boundaries`,
 * knip, the compiler and the linter.
 *
 * @param root folder of the workspace's package.json
 * @returns the faults, each a line that begins with the file to fix; empty when all is well
 * @throws Error that names a file that cannot be read
 */
export function checkLayers(root: string): string[] {
  const packages = workspacePackages(root);
  const byName = new Map(packages.map((member) => [member.manifest.name, member]));
  const built = referencesOf(root, ".");
  return packages.flatMap((member) => {
    const { folder, manifest } = member;
    const own = (names: object = {}) => Object.keys(names).flatMap((name) => byName.get(name) ?? []);
    const needed = own(manifest.dependencies);
    const used = [...needed, ...own(manifest.devDependencies)];
    return [
      ...floorFaults(root, member, used),
      ...referenceFaults(
        root,
        folder,
        needed.map((one) => one.folder),
        used.map((one) => one.folder),
      ),
      ...(isCompiled(root, folder) && !built.includes(folder)
        ? [`tsconfig.json: lacks a reference to ${folder}`]
        : []),
    ];
  });
}

function floorFaults(
  root: string,
  { folder, manifest }: WorkspacePackage,
  used: readonly WorkspacePackage[],
): string[] {
  const floor = floorOf(root, folder);
  if (floor === null)
    return [`${folder}/turbo.json: needs exactly one tag "floor-N", N from 1 to ${DEVELOPER_FLOOR}`];
  return used.flatMap((other) => {
    const otherFloor = floorOf(root, other.folder) ?? 0;
    const mayUseEqual = floor === DEVELOPER_FLOOR || manifest.name === STARTER;
    if (otherFloor < floor || (otherFloor === floor && mayUseEqual)) return [];
    return [
      `${folder}/package.json: on floor ${floor} it must not use ${other.manifest.name} on floor ${otherFloor}`,
    ];
  });
}

/** A package's floor, or null unless it has exactly one floor tag. */
function floorOf(root: string, folder: string): number | null {
  const file = `${folder}/turbo.json`;
  const { tags = [] } = existsSync(join(root, file))
    ? readJson<{ tags?: readonly string[] }>(root, file)
    : {};
  const floors = tags.flatMap((tag) => /^floor-([1-9])$/.exec(tag)?.[1] ?? []);
  return floors.length === 1 ? Number(floors[0]) : null;
}

/** @param used all dependencies, including those of the tests, for which references are optional */
function referenceFaults(
  root: string,
  folder: string,
  needed: readonly string[],
  used: readonly string[],
): string[] {
  if (!isCompiled(root, folder)) return [];
  const references = referencesOf(root, folder);
  const missing = needed.filter((other) => isCompiled(root, other) && !references.includes(other));
  const idle = references.filter((other) => !used.includes(other));
  return [
    ...missing.map(
      (other) => `${folder}/tsconfig.json: lacks a reference to ${other}, which package.json needs`,
    ),
    ...idle.map((other) => `${folder}/tsconfig.json: refers to ${other}, which package.json does not need`),
  ];
}

function isCompiled(root: string, folder: string): boolean {
  return existsSync(join(root, folder, "tsconfig.json"));
}

/** The folders that a tsconfig.json references, relative to the root. */
function referencesOf(root: string, folder: string): string[] {
  const file = posix.join(folder, "tsconfig.json");
  const { references = [] } = readJson<{ references?: ReadonlyArray<{ path: string }> }>(root, file);
  return references.map(({ path }) => posix.join(folder, path));
}
