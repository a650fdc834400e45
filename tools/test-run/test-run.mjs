// @ts-check
// `npm test` without arguments: it builds, runs the checks and tests, and prints a summary.
// A job of the hosted CI gives it one stage, and further arguments for vitest.
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { installPackages } from "../start/installation.mjs";
import { durations, onPackagedNode, root, run } from "./commands.mjs";
import { interopLacks, namespaceFault, whyNoInterop } from "./interop-needs.mjs";
import { countRun, summary } from "./totals.mjs";

/** @import { RunOptions } from "./commands.mjs" */
/** @import { Totals } from "./totals.mjs" */

/** With CI set, nothing may be skipped. Without it, the run is quick enough to repeat after every change. */
const mustRunAll = /^(1|true)$/i.test(process.env["CI"] ?? "");

const UNIT = "vitest.workspace.ts";
const INTEROP = "tools/test-run/vitest.interop.ts";
/** Files named `*.long.test.ts` take several seconds or more, and run with CI set. */
const LONG = "**/*.long.test.ts";
const SHORT = "**/!(*.long).test.ts";
const SIMULATIONS = "packages/simulator/test/*.long.test.ts";
/** The log of CI lists every file with its duration. */
const REPORTER = mustRunAll ? "default" : "./tools/test-run/progress-reporter.ts";
const WHEN_IDLE = { background: true, idle: true };

/** @type {Record<keyof typeof import("./suites.mjs").CI_STAGES, (options: RunOptions) => Promise<unknown>>} */
const STAGES = {
  checks: allChecks,
  unit,
  simulations,
  interop: () => interop("interop tests", "*"),
  fuzz,
};
const [stage, ...vitestArgs] = process.argv.slice(2);

/** @type {Totals[]} */
const runs = [];
await installPackages(root);
if (await step("build", ["turbo", "run", "build"], { quiet: true })) {
  if (stage !== undefined) await STAGES[/** @type {keyof typeof STAGES} */ (stage)]({});
  else if (mustRunAll) await everything();
  else {
    await Promise.all([unit(), checks([], { background: true, quiet: true })]);
    console.log(
      "skipping the slow and long tests, the interop tests, fuzzing, typedoc and knip; CI=true includes them",
    );
  }
}
if (mustRunAll) {
  const total = { title: "in all, as stages overlap", seconds: process.uptime() };
  for (const { title, seconds } of [...durations, total])
    console.log(`${title.padEnd(28)}${(seconds / 60).toFixed(1).padStart(6)} min`);
}
console.log(summary(runs));
process.exitCode = runs.some((totals) => totals.failures.length > 0) ? 1 : 0;

/**
 * The checks, the simulations and the fuzzer get the processor time that other tests leave. Simulations have a time
 * limit, so they must not start beside the early interop groups, which leave almost none.
 */
async function everything() {
  await unit();
  const checking = allChecks(WHEN_IDLE);
  await interop("early interop tests", "early-*");
  const rest = interop("late interop tests", "!early-*").then(() => fuzz(WHEN_IDLE));
  await Promise.all([checking, rest, simulations(WHEN_IDLE)]);
}

/** @param {RunOptions} options */
async function simulations(options) {
  const args = [UNIT, "--project=simulator", ".long.test.ts"];
  await vitest("simulations", args, options, await onPackagedNode(["vitest"]));
}

/** @param {RunOptions} options */
async function allChecks(options) {
  await checks(["api-docs"], options);
  await step("unused code", ["knip", "--no-config-hints"], options);
}

/** The fuzzer prints how to replay what it finds. @param {RunOptions} options */
async function fuzz(options) {
  const fuzzer = ["node", "tools/fuzz/dist/main.js", "--seconds", "60", "--seed", "1"];
  if (await step("fuzzing", fuzzer, options)) runs.push({ passed: 1, failures: [], skipped: 0 });
}

/** @param {string[]} more tasks of turbo @param {RunOptions} options */
async function checks(more, options) {
  const tasks = ["typecheck", "lint", ...more];
  // Without --only, turbo could restore the build from its cache while tests read it.
  await step("checks", ["turbo", "run", ...tasks, "--only", "--continue", "--concurrency=1"], options);
  await step("layers", ["turbo", "boundaries"], options);
}

async function unit() {
  /** @param {string} patterns */
  const without = (patterns) => ({
    env: { TESTS_LEFT_OUT: `${patterns} ${process.env["TESTS_LEFT_OUT"] ?? ""}`.trim() },
  });
  await vitest("unit tests", mustRunAll ? [UNIT] : [UNIT, "--tagsFilter=!slow"], without(LONG));
  if (mustRunAll)
    await vitest("long tests", [UNIT], without(`${SHORT} ${SIMULATIONS}`), await onPackagedNode(["vitest"]));
}

/**
 * Runs the tests with C Corosync and Debian's tools. Most create their own hosts.
 *
 * @param {string} title
 * @param {string} groups a pattern for the names in vitest.interop.ts
 */
async function interop(title, groups) {
  const reason = whyNoInterop(await interopLacks(root), namespaceFault);
  if (reason === undefined)
    await vitest(title, [INTEROP, `--project=${groups}`], {}, await onPackagedNode(["vitest"]));
  else fail(`the interop tests are required when CI is set, but cannot run: ${reason}`);
}

/**
 * Runs one command; its failure counts as a failed test.
 *
 * @param {string} title
 * @param {string[]} command
 * @param {RunOptions} [options]
 * @returns {Promise<boolean>} whether it succeeded
 */
async function step(title, command, options) {
  if ((await run(title, command, options)) === 0) return true;
  fail(`${title} failed`);
  return false;
}

/**
 * Runs vitest, and counts its tests.
 *
 * @param {string} title
 * @param {string[]} args the configuration file, and further arguments
 * @param {RunOptions} [options]
 * @param {string[]} [program] the command that starts vitest
 */
async function vitest(title, args, options = {}, program = ["vitest"]) {
  const folder = mkdtempSync(join(tmpdir(), "test-run-"));
  const report = join(folder, "report.json");
  try {
    const reporters = [`--reporter=${REPORTER}`, "--reporter=json", `--outputFile.json=${report}`];
    const command = [...program, "run", "--config", ...args, ...vitestArgs, ...reporters];
    // Other tests may be running the built programs, so the build must not be touched again.
    const exitCode = await run(title, command, { ...options, env: { ...options.env, TESTS_BUILT: "1" } });
    const totals = countRun(readText(report), exitCode);
    // With -t, vitest reports the other tests as skipped.
    if (mustRunAll && totals.skipped > 0 && !vitestArgs.includes("-t"))
      fail(`${totals.skipped} tests were skipped although CI is set`);
    runs.push(totals);
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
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
