// Runs before each file of tests, in every suite. It adds to a failure what is needed to find its cause.
import { mkdirSync, mkdtempSync, writeFileSync } from "node:fs";
import { basename, join } from "node:path";
import { testRun } from "@corosync/lab-process";
import { afterAll, beforeEach, type RunnerTask } from "vitest";
import { repeatCommand } from "./commands.mjs";

const LOGS_FOLDER = process.env["TEST_LOGS"] ?? join(import.meta.dirname, "../../test-logs");
const PRINTED_LOGS = 30;
const PRINTED_LINES = 25;

testRun.active = true;
testRun.logs.clear();

/** Concurrent tests cannot be told apart here, so they share their waits and logs until none of them is running. */
let runningTests = 0;

beforeEach(({ task, signal, onTestFinished }) => {
  runningTests++;
  // The signal comes with the timeout, before the test's clean-up changes what the waits see.
  let unfinished: Error[] = [];
  signal.addEventListener("abort", () => {
    unfinished = explainWaits();
  });
  onTestFinished(() => {
    if (task.result?.state === "fail") {
      saveLogs(task, unfinished);
      printRepeatCommand(task);
    }
    runningTests--;
    if (runningTests === 0) {
      cancelWaits();
      forgetEndedProcesses();
    }
    if (unfinished.length > 0) throw new AggregateError(unfinished);
  });
});

// What is left now belongs to a `beforeAll` or `afterAll` that has timed out.
// biome-ignore lint/correctness/noEmptyPattern: vitest requires a pattern for the fixtures
afterAll(({}, file) => {
  const unfinished = explainWaits();
  for (const suite of suitesWithFailedHook(file)) saveLogs(suite, unfinished);
  cancelWaits();
  if (unfinished.length > 0) throw new AggregateError(unfinished);
});

function suitesWithFailedHook(task: RunnerTask): RunnerTask[] {
  if (task.type !== "suite") return [];
  if (task.result?.errors !== undefined) return [task];
  return task.tasks.flatMap(suitesWithFailedHook);
}

/** A sweep has a test for each seed, so this command repeats one seed. */
function printRepeatCommand({ name }: RunnerTask): void {
  const { TEST_SUITE, TEST_SEED = "1" } = process.env;
  if (!TEST_SUITE) return;
  const pattern = `${name.replace(/[\\^$.*+?()[\]{}|]/g, "\\$&")}$`;
  console.error(`To repeat: ${repeatCommand(TEST_SEED, [...TEST_SUITE.split(" "), "-t", pattern])}`);
}

function explainWaits(): Error[] {
  return [...testRun.pendingWaits].map((wait) => wait.explain());
}

function cancelWaits(): void {
  for (const wait of testRun.pendingWaits) wait.cancel();
  testRun.pendingWaits.clear();
}

function forgetEndedProcesses(): void {
  for (const log of testRun.logs) if (log.ended) testRun.logs.delete(log);
}

/** Writes the failure and the whole output of each process to a new folder, and prints the last lines. */
function saveLogs(test: RunnerTask, unfinished: readonly Error[]): void {
  const logs = [...testRun.logs].filter(({ lines }) => lines.length > 0);
  if (logs.length === 0) return;
  mkdirSync(LOGS_FOLDER, { recursive: true });
  const folder = mkdtempSync(join(LOGS_FOLDER, `${basename(test.file.name)}-`));

  const errors = (test.result?.errors ?? []).map(
    ({ message, stack, diff = "" }) => `${message}\n${stack}\n${diff}`,
  );
  const waits = unfinished.map(({ stack, cause = "" }) => `${stack}\n${cause}`);
  const failure = [test.fullName, `TEST_SEED=${process.env["TEST_SEED"]}`, ...errors, ...waits];
  writeFileSync(join(folder, "failure.txt"), `${failure.join("\n\n")}\n`);
  for (const [index, { title, lines }] of logs.entries()) {
    const name = title.replace(/\W+/g, "-").slice(-80);
    writeFileSync(join(folder, `${index + 1}-${name}.log`), `${lines.join("\n")}\n`);
  }

  for (const { title, lines } of logs.slice(-PRINTED_LOGS))
    console.error(`${title}:\n${lines.slice(-PRINTED_LINES).join("\n")}\n`);
  console.error(`The whole output of these processes is in ${folder}`);
}
