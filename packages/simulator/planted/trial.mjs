// @ts-check
// Runs the trials of one planted fault: trial.mjs SIMULATOR PACKAGE, the built entry of the copy to run and
// the package in which the fault is.
// Prints one JSON line: { trial, finding } of the first trial that breaks a property, or null. The failure scenarios
// are tried last, and give no trial.
import { pathToFileURL } from "node:url";
import { KNET_TRIALS, REPLICA_TRIALS, TRIALS, VOTE_TRIALS } from "./budget.mjs";

const simulator = process.argv[2] ?? "";
const { checkScenario, FAILURE_SCENARIOS, PROFILES, runSimulation } = await import(
  pathToFileURL(simulator).href
);
let found = null;
const trials = new Map([
  ["failures", []],
  ["knet", KNET_TRIALS],
  ["replica", REPLICA_TRIALS],
  ["votequorum", VOTE_TRIALS],
]);
for (const trial of trials.get(process.argv[3] ?? "") ?? TRIALS) {
  const { profile, seed, nodes, seconds } = trial;
  const result = await runSimulation({
    seed,
    nodeCount: nodes,
    durationMs: seconds * 1000,
    profile: PROFILES[profile],
  });
  if (result.violation === null) continue;
  found = { trial, finding: result.violation.message };
  break;
}
for (const scenario of found === null ? FAILURE_SCENARIOS : []) {
  const finding = await checkScenario(scenario).then(
    () => null,
    (/** @type {Error} */ error) => error.message,
  );
  if (finding === null) continue;
  found = { trial: null, finding: `${finding}, when ${scenario.title}` };
  break;
}
console.log(JSON.stringify(found));
// Handles that a faulty node left open must not keep the process alive.
process.exit(0);
