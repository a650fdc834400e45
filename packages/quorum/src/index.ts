export { Quorum } from "./client/quorum.ts";
export { createQuorumEngine, type QuorumEngineOptions, type QuorumProvider } from "./engine/quorum-engine.ts";
