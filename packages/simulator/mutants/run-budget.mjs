// @ts-check
// Usage: run-budget.mjs SIMULATOR PACKAGE. SIMULATOR is the built entry point of the mutated copy, and PACKAGE holds
// the mutant. Prints one line of JSON: { run, finding } for the first run that violates a property, or null. The
// failure scenarios are tried last, and have no run; nor has the comparison with C.
import { pathToFileURL } from "node:url";
import { KNET_RUNS, REPLICA_RUNS, RUNS, VOTE_RUNS } from "./budget.mjs";

const simulator = await import(pathToFileURL(process.argv[2] ?? "").href);
const { checkScenario, FAILURE_SCENARIOS, PROFILES, runSimulation } = simulator;
const { compareWithC, KNOWN_CASES, KNOWN_SEEDS, randomCase } = simulator;
const isDifferential = process.argv[3] === "differential";
let found = null;
const runs = new Map([
  ["failures", []],
  ["differential", []],
  ["knet", KNET_RUNS],
  ["replica", REPLICA_RUNS],
  ["votequorum", VOTE_RUNS],
]);
for (const run of runs.get(process.argv[3] ?? "") ?? RUNS) {
  const { profile, seed, nodes, seconds } = run;
  const result = await runSimulation({
    seed,
    nodeCount: nodes,
    durationMs: seconds * 1000,
    profile: PROFILES[profile],
  });
  if (result.violation === null) continue;
  found = { run, finding: result.violation.message };
  break;
}
const cases = [
  ...Object.entries(KNOWN_CASES),
  ...KNOWN_SEEDS.map((/** @type {number} */ seed) => [`seed ${seed}`, randomCase(seed)]),
];
for (const [title, scenario] of isDifferential ? cases : []) {
  const { worse } = await compareWithC(scenario);
  if (worse.length === 0) continue;
  found = { run: null, finding: `worse than C in ${worse.join(", ")}: ${title}` };
  break;
}
for (const scenario of found === null && !isDifferential ? FAILURE_SCENARIOS : []) {
  const finding = await checkScenario(scenario).then(
    () => null,
    (/** @type {Error} */ error) => error.message,
  );
  if (finding === null) continue;
  found = { run: null, finding: `${finding}, when ${scenario.title}` };
  break;
}
console.log(JSON.stringify(found));
// Handles that a faulty node left open must not keep the process alive.
process.exit(0);
