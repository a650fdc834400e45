import type { MembershipRecord } from "@corosync/client";
import { withNodelists } from "@corosync/client/internal";
import { SAME_FAILURE_MS } from "./earlier-failures.ts";
import type { NodeHistory } from "./evidence.ts";
import type { Observation } from "./failure-facts.ts";

/** A node's note that it could not decrypt the packets of nodes outside its ring. */
export interface KeyConflict {
  readonly nodeId: number;
  readonly ring: MembershipRecord;
  readonly observation: Extract<Observation, { readonly kind: "undecryptable" }>;
}

/**
 * Returns the notes of all nodes, in one list for each time that nodes were kept apart. A node that starts with a wrong
 * key ends no ring, so these are not found among the failures of rings.
 */
export function keyConflicts(histories: readonly NodeHistory[]): KeyConflict[][] {
  const timeOf = ({ observation }: KeyConflict) => observation.time.getTime();
  const notes = histories.flatMap(({ nodeId, records }) =>
    withNodelists(records).flatMap((ring) =>
      (ring.observations ?? []).flatMap((observation) =>
        observation.kind === "undecryptable" ? { nodeId, ring, observation } : [],
      ),
    ),
  );
  const conflicts: KeyConflict[][] = [];
  for (const note of notes.sort((a, b) => timeOf(a) - timeOf(b))) {
    const latest = conflicts.at(-1);
    if (latest && timeOf(note) - timeOf(latest[0]!) <= SAME_FAILURE_MS) latest.push(note);
    else conflicts.push([note]);
  }
  return conflicts;
}
