// @ts-check

/**
 * @typedef {object} Totals
 * @property {number} passed
 * @property {string[]} failures one line each: which test, and why
 * @property {number} skipped
 */

/** The maximum length of a failure's reason in the summary. The full text appears earlier in the output. */
const REASON_LENGTH = 300;

/**
 * Counts a vitest run from its JSON report.
 *
 * @param {string} report text of the report; empty when vitest ended before it wrote one
 * @param {number} exitCode of vitest
 * @returns {Totals} with at least one failure whenever vitest failed, be it in a hook, in a file
 *   that did not load, or in vitest itself
 */
export function countRun(report, exitCode) {
  /** @type {Totals} */
  const totals = { passed: 0, failures: [], skipped: 0 };
  for (const { name, status, message, assertionResults = [] } of parseReport(report)) {
    const before = totals.failures.length;
    for (const test of assertionResults) {
      if (test.status === "passed") totals.passed++;
      else if (test.status === "failed") {
        totals.failures.push(failure(`${name} > ${test.fullName}`, test.failureMessages?.[0]));
      } else totals.skipped++;
    }
    const unexplained = status === "failed" && totals.failures.length === before;
    if (unexplained) totals.failures.push(failure(name, message));
  }
  if (exitCode !== 0 && totals.failures.length === 0) {
    totals.failures.push(`vitest exited with ${exitCode}, though no test failed: see its errors above`);
  }
  return totals;
}

/**
 * @param {Totals[]} runs
 * @returns {string} a line for each failure, and the closing line, such as `12 passed, 0 failed`
 */
export function summary(runs) {
  const failures = runs.flatMap((run) => run.failures);
  const sum = (/** @type {"passed" | "skipped"} */ key) => runs.reduce((total, run) => total + run[key], 0);
  const skipped = sum("skipped");
  const closing = `${sum("passed")} passed, ${failures.length} failed${skipped > 0 ? `, ${skipped} skipped` : ""}`;
  return [...failures.map((line) => `failed: ${line}`), closing].join("\n");
}

/**
 * @param {string} what
 * @param {string} [reason]
 */
function failure(what, reason = "") {
  const text = reason.replace(/\s+/g, " ").trim().slice(0, REASON_LENGTH);
  return text === "" ? what : `${what}: ${text}`;
}

/**
 * @typedef {object} FileReport
 * @property {string} name path of the file
 * @property {string} status
 * @property {string} [message] why the file did not load
 * @property {Array<{ fullName: string, status: string, failureMessages?: string[] }>} [assertionResults]
 */

/**
 * @param {string} report
 * @returns {FileReport[]}
 */
function parseReport(report) {
  try {
    return JSON.parse(report).testResults ?? [];
  } catch {
    return [];
  }
}
