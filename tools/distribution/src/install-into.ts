import { execFileSync, spawnSync } from "node:child_process";
import { existsSync, mkdirSync } from "node:fs";
import { dirname, join, relative } from "node:path";
import { withPublished } from "./library-package.ts";
import { packFolders } from "./npm-package.ts";
import { packageClosure, readManifest, writeManifest } from "./package-closure.ts";

/**
 * Installs packages of this workspace into a project, without a registry that has them. They and the workspace's
 * packages that they need become tarballs in the project's `vendor/corosync`, and its direct dependencies, so that npm
 * or pnpm installs one copy of each. Third-party packages come from the project's registry.
 *
 * @param root the root folder of the built workspace
 * @param flags further options that both npm and pnpm take
 * @throws when `project` has no package.json, a name is unknown, or the package manager fails
 */
export async function installInto(
  root: string,
  project: string,
  names: readonly string[],
  flags: readonly string[] = [],
): Promise<void> {
  if (!existsSync(join(project, "package.json")))
    throw new Error(`${project} has no package.json; create one with "npm init"`);
  const unknown = names.find(
    (name) => !name.startsWith("@corosync/") || !existsSync(join(root, "node_modules", name)),
  );
  if (unknown !== undefined)
    throw new Error(`"${unknown}" is not a package of this workspace, such as @corosync/client`);
  const pnpmArgs = usesPnpm(project) ? pnpmAddArguments(project) : null;
  const vendor = join(project, "vendor", "corosync");
  mkdirSync(vendor, { recursive: true });
  const folders = packageClosure(root, names).flatMap(({ own, folder }) => (own ? [folder] : []));
  const tarballs = await withPublished(root, folders, (copies) => {
    if (pnpmArgs) copies.forEach(declareAsPeers);
    return packFolders(copies, vendor);
  });
  const paths = tarballs.map((tarball) => `./${relative(project, tarball)}`);
  const options = { cwd: project, stdio: "inherit" } as const;
  if (pnpmArgs) execFileSync("pnpm", [...pnpmArgs, ...flags, ...paths], options);
  else execFileSync("npm", ["install", "--prefix", project, ...flags, ...tarballs], options);
}

/** Whether pnpm manages this project, or the workspace that it is in. */
function usesPnpm(folder: string): boolean {
  const has = (file: string) => existsSync(join(folder, file));
  if (has("pnpm-lock.yaml") || has("pnpm-workspace.yaml")) return true;
  const declared = has("package.json") ? readManifest(folder).packageManager : undefined;
  if (declared !== undefined) return declared.startsWith("pnpm@");
  return !has("package-lock.json") && dirname(folder) !== folder && usesPnpm(dirname(folder));
}

/** @throws Error if pnpm does not run */
function pnpmAddArguments(project: string): string[] {
  const { status, stdout } = spawnSync("pnpm", ["--version"], { cwd: project, encoding: "utf8" });
  if (status !== 0)
    throw new Error(`${project} uses pnpm, but "pnpm --version" fails there. Install pnpm, and try again.`);
  // Since version 11, pnpm fails until it is told whether koffi's install script may run. The prebuilt binary needs none.
  const denial = Number.parseInt(stdout, 10) >= 11 ? ["--allow-build=!koffi"] : [];
  return ["add", "--ignore-workspace-root-check", ...denial];
}

/** pnpm looks for the dependencies of a tarball in the registry, but takes its peer dependencies from the project. */
function declareAsPeers(folder: string): void {
  const manifest = readManifest(folder);
  const dependencies = { ...manifest.dependencies };
  const peerDependencies = { ...manifest.peerDependencies };
  for (const [name, version] of Object.entries(dependencies)) {
    if (!name.startsWith("@corosync/")) continue;
    peerDependencies[name] = version;
    delete dependencies[name];
  }
  writeManifest(folder, { ...manifest, dependencies, peerDependencies });
}
