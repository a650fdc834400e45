// Publishes the libraries, the daemon and the tools of the built workspace. The arguments go to `npm publish`.
import { spawnSync } from "node:child_process";
import { existsSync, readdirSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { withPublished } from "./library-package.ts";

const root = fileURLToPath(new URL("../../..", import.meta.url));
const folders = [
  ...readdirSync(join(root, "packages")).map((name) => `packages/${name}`),
  "apps/corosync",
  "apps/tools",
]
  .map((path) => join(root, path))
  .filter((folder) => existsSync(join(folder, "package.json")));

const { status } = await withPublished(root, folders, (_copies, cwd) =>
  spawnSync("npm", ["publish", "--workspaces", ...process.argv.slice(2)], { cwd, stdio: "inherit" }),
);
process.exitCode = status ?? 1;
