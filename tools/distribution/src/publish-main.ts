// Publishes the packages of the built workspace that the registry does not have yet. The arguments go to npm.
import { execFileSync, spawnSync } from "node:child_process";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { withPublished } from "./library-package.ts";
import { publishedFolders, readManifest } from "./package-closure.ts";

const root = fileURLToPath(new URL("../../..", import.meta.url));
const { version } = readManifest(join(root, "apps/corosync"));
const args = process.argv.slice(2);
const selecting = (names: readonly string[]) => names.map((name) => `--workspace=${name}`);

/**
 * Returns the names of the packages that an earlier run has published.
 * @throws Error when the registry fails, or one of them differs from this build, which would mix two builds in a release
 */
function alreadyPublished(cwd: string): string[] {
  const options = { cwd, encoding: "utf8", maxBuffer: 64 << 20 } as const;
  const view = ["view", `.@${version}`, "dist.shasum", "--workspaces", "--json", ...args];
  const { error, ...hashes } = JSON.parse(spawnSync("npm", view, options).stdout);
  // npm lists the missing packages in `error` by name. Any other failure has a summary there instead.
  if (error?.summary) throw new Error(`npm view failed: ${error.summary}`);
  const names = Object.keys(hashes).map((id) => id.replace(`@${version}`, ""));
  if (names.length === 0) return [];
  const pack = ["pack", "--dry-run", "--json", ...selecting(names)];
  for (const { id, shasum } of JSON.parse(execFileSync("npm", pack, options)))
    if (shasum !== hashes[id])
      throw new Error(
        `The registry has ${id} with other contents. Resume with the commit and the Node that published it, or release a new version.`,
      );
  return names;
}

process.exitCode = await withPublished(root, publishedFolders(root), (copies, cwd) => {
  const published = args.includes("--dry-run") ? [] : alreadyPublished(cwd);
  for (const name of published) console.log(`${name}@${version} is already published.`);
  const missing = copies.map((copy) => readManifest(copy).name).filter((name) => !published.includes(name));
  if (missing.length === 0) return 0;
  return spawnSync("npm", ["publish", ...selecting(missing), ...args], { cwd, stdio: "inherit" }).status ?? 1;
});
