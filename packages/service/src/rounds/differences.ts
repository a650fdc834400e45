import { describeNodes } from "@corosync/engine/internal";
import type { LocalReplica } from "../journal/local-replica.ts";
import type { Decision } from "../plan/plan.ts";
import type { Difference } from "../plan/round-facts.ts";
import type { Member } from "../protocol/caller.ts";
import type { Calls } from "../serving/calls.ts";
import type { ServiceStatus } from "../status/service-status.ts";

const CAUSES =
  "The usual causes are changed code without a new version, the environment of a node, and a variable of the service's module.";

interface DifferenceParts {
  readonly self: Member;
  readonly replica: Pick<LocalReplica, "copy" | "checksums">;
  readonly calls: Pick<Calls, "abandonOrdered">;
  readonly status: Pick<ServiceStatus, "reportIncident">;
}

/** Tells the administrator and the callers when a round has found that the members' copies differ. */
export class Differences {
  /** Several rounds may find the same difference, if they end before they have replaced the copies. */
  #reportedEpochId: string | null = null;
  #outvotedEpochId: string | null = null;

  /** @param outvoted called if this node's copy is replaced, and the other members can serve without this node */
  constructor(
    private readonly parts: DifferenceParts,
    private readonly outvoted: (reason: string) => void,
  ) {}

  /** Called with the decision of each round, before this node carries it out. */
  decided(decision: Decision): void {
    const { self, calls, status } = this.parts;
    if (decision.type === "exclude" || !decision.difference) return;
    const { epochId, replaced } = decision.difference;
    const fact = this.#describe(decision.difference);
    if (epochId !== this.#reportedEpochId) status.reportIncident("difference", [fact, CAUSES]);
    this.#reportedEpochId = epochId;
    const reason = `${fact} ${CAUSES}`;
    // A round that waits has not chosen a version yet.
    if (decision.type === "wait" || replaced.includes(self.nodeId)) calls.abandonOrdered(reason);
    if (decision.type === "wait" || !replaced.includes(self.nodeId) || !decision.isKeptByMajority) return;
    if (epochId === this.#outvotedEpochId) return;
    this.#outvotedEpochId = epochId;
    this.outvoted(reason);
  }

  #describe({ epochId, position, isFirst, kept, replaced }: Difference): string {
    const { copy, checksums } = this.parts.replica;
    const known = copy?.epoch.id === epochId ? checksums.subjectAt(position) : undefined;
    const earlier = known === undefined || isFirst ? "" : ", or an earlier one,";
    const subject = position === 0 ? "merge or an upgrade" : `${known ?? "a command"}${earlier}`;
    return `The nodes have differed: ${subject} had another effect on ${describeNodes(replaced)} than on ${describeNodes(kept)}.`;
  }
}
