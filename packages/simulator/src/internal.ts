// For the other packages of this project. Any release may change these.

export { compareWithC } from "./differential/compare.ts";
export { KNOWN_CASES } from "./differential/known-cases.ts";
export { randomCase } from "./differential/random-case.ts";
export { checkScenario, FAILURE_SCENARIOS } from "./faults/failure-scenarios.ts";
export { randomCuts } from "./faults/random-cuts.ts";
export { FAULT_MS, runScenario, type Scenario } from "./faults/scenario.ts";
export {
  checkUnstableCase,
  type Instability,
  unstableCase,
  unstableFaults,
} from "./faults/unstable-nodes.ts";
export { PROFILES } from "./profile.ts";
export { runSimulation, type SimulationOptions } from "./simulation.ts";
