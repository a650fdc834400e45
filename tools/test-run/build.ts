import { spawnSync } from "node:child_process";
import { fileURLToPath } from "node:url";

/** Brings the build up to date, because some tests run built programs as separate processes. */
export default function build(): void {
  const root = fileURLToPath(new URL("../..", import.meta.url));
  const compile = spawnSync("npm", ["run", "compile", "--silent"], { cwd: root, encoding: "utf8" });
  if (compile.status !== 0) throw new Error(`npm run compile: ${compile.stdout}${compile.stderr}`);
}
