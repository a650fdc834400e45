// @ts-check
// The first step of every command in the README. It is plain JavaScript, because nothing is installed yet.
import { spawn, spawnSync } from "node:child_process";
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";

const OLDEST_NODE = 26;

/**
 * Installs the packages that package-lock.json names, unless they are there. Ends the process with 1, and says
 * why, when this Node is too old or npm fails.
 *
 * @param {string} root folder of the workspace's package.json
 */
export async function installPackages(root) {
  requireNode();
  const reason = whyInstall(root);
  if (reason === undefined) return;
  await runWithProgress(`installing packages (${reason})`, root, "npm", ["ci", "--no-audit", "--no-fund"]);
}

/**
 * Runs a command, and shows its progress on standard error instead of its output: the title, a dot for each second,
 * and the total time, as in `building ........ 8 s`. A command that takes less than a second shows nothing. If the
 * command fails, prints its output and exits with 1.
 *
 * @param {string} title
 * @param {string} root the working directory of the command
 * @param {string} command
 * @param {string[]} args
 */
export async function runWithProgress(title, root, command, args) {
  const child = spawn(command, args, optionsOf(root, process.env));
  let output = "";
  for (const stream of [child.stdout, child.stderr])
    stream?.setEncoding("utf8").on("data", (text) => {
      output += text;
    });
  let seconds = 0;
  const timer = setInterval(() => process.stderr.write(++seconds === 1 ? `${title} .` : "."), 1000);
  /** @type {{ status?: number | null, error?: Error }} */
  const { status, error } = await new Promise((resolve) => {
    child.on("error", (error) => resolve({ error }));
    child.on("close", (status) => resolve({ status }));
  });
  clearInterval(timer);
  if (seconds > 0) console.error(` ${seconds} s`);
  if (status !== 0) exitAfterFailure([command, ...args], output, error);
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
  const step = spawnSync(command, args, { ...optionsOf(root, env), encoding: "utf8", maxBuffer: 64 << 20 });
  if (step.status !== 0)
    exitAfterFailure([command, ...args], `${step.stdout ?? ""}${step.stderr ?? ""}`, step.error);
}

/**
 * @param {string} root
 * @param {NodeJS.ProcessEnv} env
 * @returns {import("node:child_process").CommonSpawnOptions}
 */
function optionsOf(root, env) {
  return { cwd: root, stdio: ["ignore", "pipe", "pipe"], env: { ...env, TURBO_TELEMETRY_DISABLED: "1" } };
}

/**
 * @param {string[]} commandLine
 * @param {string} output
 * @param {Error | undefined} error why the command could not be started
 */
function exitAfterFailure(commandLine, output, error) {
  process.stderr.write(output);
  console.error(`failed: ${commandLine.join(" ")}${error ? `: ${error.message}` : ""}`);
  process.exit(1);
}

function requireNode() {
  if (isSupportedNode(process.versions.node)) return;
  console.error(`Node ${OLDEST_NODE} or newer is required, but this is ${process.versions.node}`);
  process.exit(1);
}

/** @param {string} version such as `26.1.0` */
export function isSupportedNode(version) {
  return Number.parseInt(version, 10) >= OLDEST_NODE;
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
