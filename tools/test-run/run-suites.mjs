// @ts-check
// `npm test -- SUITE...`: it runs the suites one after the other, except those in the background, and prints a table.
import { existsSync } from "node:fs";
import { delimiter, join } from "node:path";
import { installPackages } from "../start/installation.mjs";
import { newSeed, repeatCommand, root, run } from "./commands.mjs";
import { interopLacks, namespaceFault, whyNoInterop } from "./interop-needs.mjs";
import { listSuites, selectSuites } from "./suites.mjs";

const drawsSeed = process.argv.includes("nightly") || process.argv.includes("release-check");
const seed = process.env["TEST_SEED"] || (drawsSeed ? newSeed() : "1");
const suites = suitesOrUsage();
await installPackages(root);
if ((await run("build", ["turbo", "run", "build"], { quiet: true })) !== 0) process.exit(1);

// What is missing is said at once, and not hours later.
const labLacks = suites.some(({ needsLab }) => needsLab) ? await interopLacks(root) : [];
const plan = suites.map((suite) => ({ ...suite, skipReason: whyNot(suite) }));
for (const { name, skipReason } of plan) if (skipReason) console.error(`${name} cannot run: ${skipReason}`);

console.log(`TEST_SEED=${seed}`);
const rows = [];
for (const suite of plan) rows.push(suite.background ? runSuite(suite) : await runSuite(suite));
console.log(["", row("suite", "minutes", "result"), ...(await Promise.all(rows))].join("\n"));

/** @param {(typeof plan)[number]} suite @returns {Promise<string>} the suite's row of the table */
async function runSuite({ name, command, skipReason, background = false }) {
  const startMs = performance.now();
  // A failed test prints its suite with -t, which vitest accepts only once.
  const env = { TEST_SEED: seed, TEST_SUITE: command.includes("-t") ? "" : name };
  const options = { env, background, idle: background };
  const passed = skipReason === undefined && (await run(name, command, options)) === 0;
  if (!passed) process.exitCode = 1;
  const args = suites.length === 1 ? process.argv.slice(2) : name.split(" ");
  const failure = `FAILED; to repeat: ${repeatCommand(seed, args)}`;
  const result = passed ? "passed" : skipReason ? `not run: ${skipReason}` : failure;
  return row(name, ((performance.now() - startMs) / 60_000).toFixed(1), result);
}

/** Reads the arguments, and exits with 2 if they are wrong. */
function suitesOrUsage() {
  try {
    return selectSuites(listSuites(root, seed), process.argv.slice(2));
  } catch (error) {
    console.error(/** @type {Error} */ (error).message);
    process.exit(2);
  }
}

/** @param {import("./suites.mjs").Suite} suite @returns {string | undefined} what to provide for it */
function whyNot({ needsLab, programs = [] }) {
  const folders = (process.env["PATH"] ?? "").split(delimiter);
  const missing = programs.filter((program) => !folders.some((folder) => existsSync(join(folder, program))));
  const commands = missing.map((name) => `apt-get install ${name === "dockerd" ? "docker.io" : name}`);
  if (!needsLab) return commands.length === 0 ? undefined : commands.join("; ");
  return whyNoInterop([...labLacks, ...commands], namespaceFault);
}

/** @param {string} name @param {string} minutes @param {string} result */
function row(name, minutes, result) {
  return `${name.padEnd(32)}${minutes.padStart(7)}  ${result}`;
}
