// @ts-check
// The script for `npm start`. It is plain JavaScript, because nothing is installed or built yet.
import { spawn } from "node:child_process";
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";
import { installPackages, runWithProgress } from "./installation.mjs";

const root = dirname(dirname(dirname(fileURLToPath(import.meta.url))));

// Node would start its debugger.
process.on("SIGUSR1", () => {});
await installPackages(root);
const turbo = join(root, "node_modules", "turbo", "bin", "turbo");
// turbo compares the sources' content with its last build, so a second run has nothing to do.
await runWithProgress("building", root, process.execPath, [turbo, "run", "build"]);
run(join(root, "apps", "local-cluster", "dist", "main.js"), process.argv.slice(2));

/**
 * Hands the terminal to the program and exits with its exit code.
 *
 * @param {string} file
 * @param {string[]} args
 */
function run(file, args) {
  const child = spawn(process.execPath, [file, ...args], { stdio: "inherit" });
  // A terminal sends SIGINT to both; the program decides what it means. SIGTERM reaches only us.
  process.on("SIGINT", () => {});
  process.on("SIGTERM", () => child.kill("SIGTERM"));
  process.on("SIGHUP", () => child.kill("SIGHUP"));
  child.on("error", (error) => {
    console.error(`cannot start ${file}: ${error.message}`);
    process.exitCode = 1;
  });
  child.on("exit", (code, signal) => {
    process.exitCode = code ?? (signal === "SIGINT" ? 130 : 1);
  });
}
