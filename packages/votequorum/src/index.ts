export { Votequorum } from "./client/votequorum.ts";
export { createVotequorumEngine, type VotequorumEngineOptions } from "./engine/votequorum-engine.ts";
export { forecastChange, forecastRings, type VoteRules, type VoteSituation } from "./forecast.ts";
