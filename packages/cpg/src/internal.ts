// For the other packages of this project. Any release may change these.
export {
  type GroupEntry,
  type GroupIterationOptions,
  iterateGroups,
  readLocalNodeId,
  readMembership,
} from "./client/queries.ts";
export { C_CPG_BEHAVIOUR, CPG_BEHAVIOUR, type CpgBehaviour } from "./cpg-behaviour.ts";
export type { CpgSizes } from "./engine/cpg-engine.ts";
export * as protocol from "./protocol/index.ts";
