import { spawnSync } from "node:child_process";
import { fileURLToPath } from "node:url";

/**
 * Brings the build up to date, because some tests run built programs as separate processes. After a small change, one
 * `tsc -b` is quicker than turbo, which starts the compiler for every package that depends on the changed one.
 */
export default function build(): void {
  const root = fileURLToPath(new URL("../..", import.meta.url));
  const command = "npx tsc -b && npm run bundle --silent --workspace apps/tools";
  const { status, stdout, stderr } = spawnSync(command, { cwd: root, encoding: "utf8", shell: true });
  if (status !== 0) throw new Error(`the build failed:\n${stdout}${stderr}`);
}
