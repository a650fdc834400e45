// For the other packages of this project. Any release may change these.
export { type DeviceEvents, QuorumDevice } from "./client/device-session.ts";
export type { ExtraInformationChange } from "./client/extra-information.ts";
export { deviceStateText, voteFlagNames } from "./client/vote-flag-names.ts";
export type { DeviceInformation, VoteInformation } from "./client/vote-information.ts";
export type {
  ExpectedVotesChange,
  VoteMembersChange,
  VoteQuorumChange,
  VotequorumEvent,
  VoterState,
} from "./client/votequorum-event.ts";
export { QuorumConfigurationError } from "./engine/configuration.ts";
export type { ExpectedVotesStore } from "./engine/vote-settings.ts";
export type { VotequorumServiceEngine } from "./engine/votequorum-engine.ts";
export { areAllQuorate, listedNodes, type QuorumFigures } from "./forecast.ts";
export { EXTRA_INFORMATION_MAX_BYTES } from "./protocol/extra-information.ts";
export * as protocol from "./protocol/index.ts";
export {
  C_VOTEQUORUM_BEHAVIOUR,
  VOTEQUORUM_BEHAVIOUR,
  type VotequorumBehaviour,
} from "./votequorum-behaviour.ts";
