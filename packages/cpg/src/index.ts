export { CsError, type RingId } from "@corosync/engine";
export type {
  ChangeReason,
  CpgChange,
  CpgConfiguration,
  CpgEvent,
  CpgMember,
  CpgMembership,
  CpgMessage,
  CpgMissed,
} from "./client/cpg-event.ts";
export { CpgGroup } from "./client/cpg-group.ts";
export type { CpgGroupOptions, CpgReceiver, JoinOptions } from "./client/group-options.ts";
export { joinGroup } from "./client/join-group.ts";
export type { GroupName } from "./client/queries.ts";
export { type CpgEngineOptions, type CpgServiceEngine, createCpgEngine } from "./engine/cpg-engine.ts";
