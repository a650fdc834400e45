import { execFileSync } from "node:child_process";
import { existsSync, mkdirSync } from "node:fs";
import { join } from "node:path";
import { withPublished } from "./library-package.ts";
import { packFolders } from "./npm-package.ts";
import { packageClosure } from "./package-closure.ts";

/**
 * Installs packages of this workspace into a project, without a registry that has them. They and the workspace's
 * packages that they need become tarballs in the project's `vendor/corosync`, and its direct dependencies, so that npm
 * installs one copy of each. Third-party packages come from the project's registry.
 *
 * @param root the root folder of the built workspace
 * @throws when `project` has no package.json, a name is unknown, or npm fails
 */
export async function installInto(root: string, project: string, names: readonly string[]): Promise<void> {
  if (!existsSync(join(project, "package.json")))
    throw new Error(`${project} has no package.json; create one with "npm init"`);
  const unknown = names.find(
    (name) => !name.startsWith("@corosync/") || !existsSync(join(root, "node_modules", name)),
  );
  if (unknown !== undefined)
    throw new Error(`"${unknown}" is not a package of this workspace, such as @corosync/client`);
  const vendor = join(project, "vendor", "corosync");
  mkdirSync(vendor, { recursive: true });
  const folders = packageClosure(root, names).flatMap(({ own, folder }) => (own ? [folder] : []));
  const tarballs = await withPublished(root, folders, (copies) => packFolders(copies, vendor));
  execFileSync("npm", ["install", "--prefix", project, ...tarballs], { cwd: project, stdio: "inherit" });
}
