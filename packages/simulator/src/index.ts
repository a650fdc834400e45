export { compareWithC } from "./differential/compare.ts";
export { KNOWN_CASES, KNOWN_SEEDS } from "./differential/known-cases.ts";
export { randomCase } from "./differential/random-case.ts";
export { checkScenario, FAILURE_SCENARIOS } from "./faults/failure-scenarios.ts";
export type { Fault } from "./faults/fault.ts";
export { FAULT_MS, runScenario, type Scenario } from "./faults/scenario.ts";
export { PROFILES } from "./profile.ts";
export { runSimulation, type SimulationOptions } from "./simulation.ts";
