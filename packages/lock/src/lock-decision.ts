// Decides from the members' states whether a ring grants locks, and says why it does not.
import { describeNodes, FORCE_PREFIX } from "@corosync/engine/internal";
import type { Majority } from "./lock-majority.ts";
import type { Message } from "./protocol.ts";

/** The key in the configuration map that an administrator sets to "yes" to force a ring without a majority. */
export const FORCE_KEY = `${FORCE_PREFIX}lock`;

/** What the members of a ring have told each other. All members that run the service have the same facts. */
export interface RingFacts {
  /** The latest state of each member that runs the lock service. */
  readonly states: ReadonlyMap<number, Message<"state">>;
  /** The members whose lock service has a format that this node cannot read. */
  readonly unreadable: ReadonlySet<number>;
}

/** The reason why a ring grants no locks. */
export interface Refusal {
  /** A message for the administrator and for waiting programs. */
  readonly text: string;
  readonly level: "notice" | "warning";
  readonly canBeForced: boolean;
}

/**
 * Returns null if the ring grants locks. Whether the result is null depends only on `facts`, so all members agree. This
 * node's `majority` only chooses the explanation.
 */
export function refusalOf({ states, unreadable }: RingFacts, majority: Majority): Refusal | null {
  if (unreadable.size > 0)
    return refusal(
      `the lock service has an incompatible format on ${describeNodes([...unreadable])}. Upgrade or stop the nodes that have the older release.`,
    );

  // A member that missed the last ring that granted locks has outdated former nodelists.
  const lastRing = Math.max(...[...states.values()].map(({ lastGrantingRing }) => lastGrantingRing));
  const lacksFormer = (state: Message<"state">) =>
    state.lastGrantingRing === lastRing && !state.majority.ofFormerLists;
  const refusing = [...states]
    .filter(([, state]) => !state.isQuorate || lacksFormer(state))
    .map(([nodeId]) => nodeId);
  return refusing.length === 0 ? null : lackOfMajority(refusing, majority);
}

function lackOfMajority(refusing: readonly number[], majority: Majority): Refusal {
  if (!majority.host.quorum.quorate)
    return { ...refusal("this node has no quorum. Start or reconnect the absent nodes."), level: "notice" };
  if (majority.ofOwnList && majority.ofFormerLists) {
    const cause = `this ring has no quorum or no majority according to ${describeNodes(refusing)}. See the log there.`;
    return { ...refusal(cause), level: "notice", canBeForced: true };
  }
  const command = `corosync-cmapctl -s ${FORCE_KEY} str yes`;
  const { awaited } = majority;
  const nodes = describeNodes(awaited);
  const list = majority.ofOwnList ? "the former nodelist" : "the votes";
  const needed = majority.ofOwnList ? "those that are still listed" : nodes;
  const cause =
    awaited.length === 0
      ? `the nodes of the cluster and their votes are not known. Configure a nodelist or quorum.expected_votes. To continue without that, make sure that no node outside this ring is running, and run: ${command}`
      : `this ring is not a majority of ${list} without ${nodes}. Start or reconnect ${needed}. If that is impossible, power off ${nodes}, and then run: ${command}`;
  return { ...refusal(cause), canBeForced: true };
}

function refusal(cause: string): Refusal {
  return { text: `No locks are granted, because ${cause}`, level: "warning", canBeForced: false };
}
