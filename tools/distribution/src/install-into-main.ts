import { resolve } from "node:path";
import { fileURLToPath } from "node:url";
import { Command } from "commander";
import { installInto } from "./install-into.ts";

const root = fileURLToPath(new URL("../../..", import.meta.url));
const [project, ...names] = new Command("install-into").arguments("<project> <package...>").parse().args;

try {
  // npm runs scripts in the workspace's root; INIT_CWD is where the user typed the command.
  await installInto(root, resolve(process.env["INIT_CWD"] ?? ".", project!), names);
} catch (error) {
  console.error(error instanceof Error ? error.message : error);
  process.exitCode = 1;
}
