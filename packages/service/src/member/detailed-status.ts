import type { DetailedServiceStatus } from "@corosync/engine";
import type { ServiceParts } from "../protocol/round.ts";
import { STATE_BYTES_MAX } from "../serving/size-watch.ts";
import type { Phase } from "./phase.ts";

/** Returns the status of a service that is in `phase` on this node. */
export function detailedStatus(
  { outline, status, replica }: ServiceParts,
  phase: Phase,
): DetailedServiceStatus {
  const serving = phase.name === "serving" ? phase.serving : null;
  const nodeIds = "round" in phase ? [...phase.round.members.keys()] : [];
  return {
    ...status.summary,
    id: outline.id,
    requireQuorum: outline.requireQuorum,
    waitingFor: phase.name === "waiting" ? phase.absent : [],
    members: nodeIds.map((nodeId) => ({ nodeId, stored: serving?.commit.stored.get(nodeId) ?? null })),
    applied: serving?.copy.applied ?? null,
    limitBytes: STATE_BYTES_MAX,
    journalBytes: replica.journal.bytes,
    journalSyncs: replica.journal.syncs.read(),
    pendingTimers: status.pendingTimers,
    ...status.calls.read(),
    problems: status.problems,
  };
}
