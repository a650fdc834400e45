// @ts-check
// The first step of every command in the README. It is plain JavaScript, because nothing is installed yet.
import { spawnSync } from "node:child_process";
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";

/**
 * Installs the packages that package-lock.json names, unless they are there. Ends the process with 1, and says
 * why, when this Node is too old or npm fails.
 *
 * @param {string} root folder of the workspace's package.json
 */
export function installPackages(root) {
  requireNode();
  const reason = whyInstall(root);
  if (reason === undefined) return;
  console.error(`installing packages (${reason}) …`);
  runSilently(root, "npm", ["ci", "--no-audit", "--no-fund"]);
}

/**
 * Runs a command silently. If it fails, prints its output and exits with 1.
 *
 * @param {string} root
 * @param {string} command
 * @param {string[]} args
 * @param {NodeJS.ProcessEnv} [env] its environment variables
 */
export function runSilently(root, command, args, env = process.env) {
  const step = spawnSync(command, args, {
    cwd: root,
    encoding: "utf8",
    stdio: ["ignore", "pipe", "pipe"],
    maxBuffer: 64 << 20,
    env: { ...env, TURBO_TELEMETRY_DISABLED: "1" },
  });
  if (step.status === 0) return;
  process.stderr.write(`${step.stdout ?? ""}${step.stderr ?? ""}`);
  console.error(`failed: ${command} ${args.join(" ")}${step.error ? `: ${step.error.message}` : ""}`);
  process.exit(1);
}

function requireNode() {
  if (isSupportedNode(process.versions.node)) return;
  console.error(`Node 20.19, or 22.12 or newer, is required, but this is ${process.versions.node}`);
  process.exit(1);
}

/**
 * Whether the build tools run on a version of Node. npm would leave out their binaries on the others.
 *
 * @param {string} version such as `22.12.0`
 */
export function isSupportedNode(version) {
  const [major = 0, minor = 0] = version.split(".").map(Number);
  return major > 22 || (major === 22 && minor >= 12) || (major === 20 && minor >= 19);
}

/**
 * Explains how the packages under node_modules differ from those that package-lock.json names.
 *
 * npm keeps a second lock file inside node_modules that lists its contents. Comparing the two
 * needs no time stamps, which a fresh clone or a copied folder does not keep. An installation that was
 * interrupted may leave that file and not the packages, so each package is checked too.
 *
 * @param {string} root folder of the workspace's package.json
 * @returns {string | undefined} a description of the first difference; undefined if there is none
 */
export function whyInstall(root) {
  const wanted = readPackages(join(root, "package-lock.json"));
  if (wanted === undefined) return "package-lock.json cannot be read";
  const present = readPackages(join(root, "node_modules", ".package-lock.json"));
  if (present === undefined) return "nothing is installed yet";
  for (const [path, entry] of Object.entries(wanted)) {
    if (!path.startsWith("node_modules/")) continue;
    const found = present[path];
    // An optional package that does not suit this machine is rightly absent.
    if (found === undefined && entry.optional) continue;
    if (found === undefined) return `${path} is missing`;
    if (found.version !== entry.version || found.integrity !== entry.integrity) return `${path} has changed`;
    if (!existsSync(join(root, path, "package.json"))) return `${path} is incomplete`;
  }
  return undefined;
}

/**
 * @typedef {object} LockedPackage
 * @property {string} [version]
 * @property {string} [integrity]
 * @property {boolean} [optional]
 */

/**
 * @param {string} file
 * @returns {Record<string, LockedPackage> | undefined} undefined when the file is absent or damaged
 */
function readPackages(file) {
  try {
    return JSON.parse(readFileSync(file, "utf8")).packages;
  } catch {
    return undefined;
  }
}
