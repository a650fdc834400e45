export { type DeviceEvents, QuorumDevice } from "./client/device-session.ts";
export { deviceStateText, voteFlagNames } from "./client/vote-flag-names.ts";
export type { DeviceInformation, VoteInformation } from "./client/vote-information.ts";
export { Votequorum } from "./client/votequorum.ts";
export type {
  ExpectedVotesChange,
  VoteMembersChange,
  VoteQuorumChange,
  VotequorumEvent,
  VoteRingId,
  VoterState,
} from "./client/votequorum-event.ts";
export { QuorumConfigurationError, type QuorumConfigurationFault } from "./engine/configuration.ts";
export type { ExpectedVotesStore } from "./engine/vote-settings.ts";
export {
  createVotequorumEngine,
  type VotequorumEngineOptions,
  type VotequorumServiceEngine,
  type VotequorumView,
} from "./engine/votequorum-engine.ts";
export {
  areAllQuorate,
  type ChangeForecast,
  forecastChange,
  forecastRings,
  listedNodes,
  type QuorumFigures,
  type RingForecast,
  type VoteRules,
  type VoteSituation,
} from "./forecast.ts";
export * as protocol from "./protocol/index.ts";
export {
  C_VOTEQUORUM_BEHAVIOUR,
  VOTEQUORUM_BEHAVIOUR,
  type VotequorumBehaviour,
} from "./votequorum-behaviour.ts";
