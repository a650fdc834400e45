export type { Fault } from "./faults/fault.ts";
export type { SeededRandom } from "./runtime/seeded-random.ts";
export { simulateService } from "./simulate-service.ts";
export type { ServiceSimulation } from "./workloads/service-workload.ts";
