import { cpSync, existsSync, mkdirSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, relative } from "node:path";
import { copyReadme } from "./copy-readme.ts";
import { packFolders } from "./npm-package.ts";
import { type ClosurePackage, packageClosure } from "./package-closure.ts";

/**
 * The packages that programs outside this workspace import. `codec` and `crypto` provide arguments for `totem`, `cpg`
 * and `ipc` do so for an embedded `executive`, and `service` is for writing services.
 */
export const LIBRARIES: readonly string[] = [
  "@corosync/client",
  "@corosync/replica",
  "@corosync/embedded",
  "@corosync/lock",
  "@corosync/sam",
  "@corosync/totem",
  "@corosync/codec",
  "@corosync/crypto",
  "@corosync/executive",
  "@corosync/service",
  "@corosync/cpg",
  "@corosync/ipc",
];

/**
 * Packs each package with everything it needs, so that it installs without a registry that has it.
 *
 * @param root the root folder of the built workspace
 * @returns the tarballs, in `destination`
 * @throws when the workspace is not built or npm fails
 */
export function packLibraries(root: string, names: readonly string[], destination: string): string[] {
  const work = mkdtempSync(join(tmpdir(), "libraries-"));
  try {
    const folders = names.map((name) => layOutLibrary(root, name, join(work, name)));
    return packFolders(folders, destination);
  } finally {
    rmSync(work, { recursive: true, force: true });
  }
}

function layOutLibrary(root: string, name: string, folder: string): string {
  const [own, ...others] = packageClosure(root, [name]);
  copyPackage(own!, folder);
  copyReadme(join(own!.folder, "README.md"), folder);
  for (const other of others) copyPackage(other, join(folder, "node_modules", other.manifest.name));
  const dependencies = Object.fromEntries(others.map(({ manifest }) => [manifest.name, manifest.version]));
  const manifest = { ...own!.manifest, dependencies, bundleDependencies: Object.keys(dependencies) };
  writeFileSync(join(folder, "package.json"), `${JSON.stringify(manifest, null, 2)}\n`);
  return folder;
}

/** Copies a third-party package whole, or one of ours without sources and tests. Throws if ours is not built. */
function copyPackage({ folder, own }: ClosurePackage, target: string): void {
  if (!own) {
    cpSync(folder, target, {
      recursive: true,
      filter: (path) => !relative(folder, path).includes("node_modules"),
    });
    return;
  }
  mkdirSync(target, { recursive: true });
  for (const file of ["package.json", "LICENSE"]) cpSync(join(folder, file), join(target, file));
  if (!existsSync(join(folder, "dist"))) throw new Error(`${folder} is not built: run npm run build first`);
  const unwanted = /\.(map|tsbuildinfo)$|\.test\.(js|d\.ts)$/;
  cpSync(join(folder, "dist"), join(target, "dist"), {
    recursive: true,
    filter: (path) => !unwanted.test(path),
  });
  for (const path of readdirSync(join(target, "dist"), { recursive: true, encoding: "utf8" })) {
    const full = join(target, "dist", path);
    if (existsSync(full) && isEmptyFolder(full)) rmSync(full, { recursive: true });
  }
}

function isEmptyFolder(path: string): boolean {
  try {
    return readdirSync(path).length === 0;
  } catch {
    return false;
  }
}
