// @ts-check
// The script behind `npm test`: it builds, runs the checks and tests, and prints a summary.
// It is plain JavaScript, because nothing is installed or built yet.
import { spawnSync } from "node:child_process";
import { mkdtempSync, readdirSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { delimiter, dirname, join } from "node:path";
import { fileURLToPath } from "node:url";
import { installPackages } from "../start/installation.mjs";
import { distributionLacks, labLacks, namespaceFault, whyNoInterop } from "./interop-needs.mjs";
import { readPart } from "./part.mjs";
import { countRun, summary } from "./totals.mjs";

/** @import { Totals } from "./totals.mjs" */

const root = dirname(dirname(dirname(fileURLToPath(import.meta.url))));
/** With CI set, nothing may be skipped. Without it, the run is quick enough to repeat after every change. */
const mustRunAll = /^(1|true)$/i.test(process.env["CI"] ?? "");

/** The other versions of Node on which the tests of all packages must pass. */
const OTHER_NODES = [24, 26];

/** @type {NodeJS.ProcessEnv} */
const environment = {
  ...process.env,
  PATH: `${join(root, "node_modules", ".bin")}${delimiter}${process.env["PATH"]}`,
  TURBO_TELEMETRY_DISABLED: "1",
};

/** The checks that turbo runs side by side, between the build and the tests. */
const CHECKS = ["docs", "check:unused", "lint", "check:types"];

/** @type {Totals[]} */
const runs = [];
const part = partOrUsage();
installPackages(root);
if (step("build", "turbo", "run", "build")) {
  if (part === "all") {
    step("checks", "turbo", "run", ...CHECKS, "--continue");
    step("layers", "turbo", "boundaries");
  }
  if (part !== "--interop") unit();
  if (part === "all") runs.push(fuzz());
  if (part === "--interop" || (part === "all" && mustRunAll)) await interop();
  if (!mustRunAll && part === "all")
    console.log("skipping the long tests and the interop tests; run CI=true npm test to include them");
}
console.log(summary(runs));
process.exitCode = runs.some((run) => run.failures.length > 0) ? 1 : 0;

/** Reads the arguments, and exits with 2 if they are wrong. */
function partOrUsage() {
  try {
    return readPart(process.argv.slice(2));
  } catch (error) {
    console.error(/** @type {Error} */ (error).message);
    process.exit(2);
  }
}

/**
 * Runs one command; its failure counts as a failed test.
 *
 * @param {string} what
 * @param {string} command
 * @param {string[]} args
 * @returns {boolean} whether it succeeded
 */
function step(what, command, ...args) {
  console.log(`--- ${what}`);
  if (run(command, args) === 0) return true;
  fail(`${what} failed`);
  return false;
}

/** Files named `*.long.test.ts` take several seconds or more, and run with CI set. */
function unit() {
  if (mustRunAll) runs.push(vitest(["vitest"], "vitest.workspace.ts"));
  environment["TESTS_LEFT_OUT"] = "**/*.long.test.ts";
  if (!mustRunAll) runs.push(vitest(["vitest"], "vitest.workspace.ts"));
  if (!mustRunAll) return;
  const packages = readdirSync(join(root, "packages")).flatMap((name) => ["--project", name]);
  for (const version of OTHER_NODES) {
    const node = `node-${process.platform}-${process.arch}@${version}`;
    const program = join(root, "node_modules", "vitest", "vitest.mjs");
    const command = ["npm", "exec", "--yes", `--package=${node}`, "--", "node", program];
    runs.push(vitest(command, "vitest.workspace.ts", ...packages));
  }
}

/**
 * Runs the fuzzer with a random seed. It prints the seed, and how to replay what it finds.
 *
 * @returns {Totals} one test
 */
function fuzz() {
  const seconds = mustRunAll ? "60" : "5";
  const passed = step("fuzzing", "node", "tools/fuzz/dist/main.js", "--seconds", seconds);
  return { passed: passed ? 1 : 0, failures: [], skipped: 0 };
}

/** Runs the tests with C Corosync and Debian's tools. Most create their own hosts. */
async function interop() {
  const lacks = [...(await labLacks(root)), ...(await distributionLacks(root))];
  const reason = whyNoInterop(lacks, namespaceFault);
  if (reason === undefined) runs.push(vitest(["vitest"], "vitest.interop.ts"));
  else if (mustRunAll) fail(`the interop tests are required when CI is set, but cannot run: ${reason}`);
  else console.log(`skipping the interop tests: ${reason}`);
}

/**
 * @param {string[]} command that starts vitest
 * @param {string} config
 * @param {string[]} options
 * @returns {Totals}
 */
function vitest([program = "vitest", ...args], config, ...options) {
  console.log(`--- ${[program, ...args.slice(0, 3)].join(" ")} ${config}`);
  const folder = mkdtempSync(join(tmpdir(), "test-run-"));
  const report = join(folder, "report.json");
  try {
    const reporters = ["--reporter=default", "--reporter=json", `--outputFile.json=${report}`];
    const exitCode = run(program, [...args, "run", "--config", config, ...options, ...reporters]);
    const totals = countRun(readText(report), exitCode);
    if (mustRunAll && totals.skipped > 0) fail(`${totals.skipped} tests were skipped although CI is set`);
    return totals;
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
}

/**
 * @param {string} command
 * @param {string[]} args
 * @returns {number} the exit code; 1 when the command did not end by itself
 */
function run(command, args) {
  const result = spawnSync(command, args, { cwd: root, env: environment, stdio: "inherit" });
  if (result.error) console.error(`${command}: ${result.error.message}`);
  return result.status ?? 1;
}

/** @param {string} message */
function fail(message) {
  console.error(message);
  runs.push({ passed: 0, failures: [message], skipped: 0 });
}

/** @param {string} file */
function readText(file) {
  try {
    return readFileSync(file, "utf8");
  } catch {
    return "";
  }
}
