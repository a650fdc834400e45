import { resolve } from "node:path";
import { fileURLToPath } from "node:url";
import { installInto } from "./install-into.ts";

const root = fileURLToPath(new URL("../../..", import.meta.url));
const [project, ...names] = process.argv.slice(2);

try {
  if (project === undefined || names.length === 0)
    throw new Error("usage: npm run install-into -- PROJECT PACKAGE...");
  // npm runs scripts in the workspace's root; INIT_CWD is where the user typed the command.
  installInto(root, resolve(process.env["INIT_CWD"] ?? ".", project), names);
} catch (error) {
  console.error(error instanceof Error ? error.message : error);
  process.exitCode = 1;
}
