import type { DetailedServiceStatus } from "@corosync/engine";
import type { Journal } from "../journal/journal.ts";
import type { HeapUse } from "../protocol/process-messages.ts";
import type { Round } from "../rounds/round.ts";
import { STATE_BYTES_MAX } from "../serving/size-watch.ts";
import type { ServiceStatus } from "../status/service-status.ts";

/** Returns the status of a service on this node. `round` is null if the node is in no round. */
export function detailedStatus(
  status: ServiceStatus,
  journal: Pick<Journal, "bytes" | "syncs">,
  heap: HeapUse,
  round: Round | null,
): DetailedServiceStatus {
  const serving = round?.state.name === "serving" ? round.state.serving : null;
  const nodeIds = [...(round?.context.members.keys() ?? [])];
  return {
    ...status.summary,
    id: status.outline.id,
    requireQuorum: status.outline.requireQuorum,
    waitingFor: round?.state.name === "waiting" ? round.state.absent : [],
    members: nodeIds.map((nodeId) => ({ nodeId, stored: serving?.commit.stored.get(nodeId) ?? null })),
    applied: serving?.copy.applied ?? null,
    limitBytes: STATE_BYTES_MAX,
    heapBytes: heap.usedBytes,
    heapLimitBytes: heap.limitBytes,
    journalBytes: journal.bytes,
    journalSyncs: journal.syncs.read(),
    pendingTimers: status.pendingTimers,
    consumers: status.consumers,
    ...status.calls.read(),
    problems: status.problems,
  };
}
