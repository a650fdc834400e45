import type { DetailedServiceStatus } from "@corosync/client";
import type { NodeStatus } from "@corosync/client/internal";
import { statusFromMaps } from "@corosync/cmap/internal";

type Node = NodeStatus["nodes"][number];
type Link = NodeStatus["links"][number];

export const VOTES: NonNullable<Node["votes"]> = {
  ...{ votes: 1, expectedVotes: 3, highestExpected: 3, totalVotes: 3, quorum: 2 },
  ...{
    twoNode: false,
    waitForAll: false,
    lastManStanding: false,
    autoTieBreaker: false,
    allowDownscale: false,
  },
  device: { name: "", votes: 0, registered: false, alive: false, castsVote: false },
};

/** A member with one address for each link, by default 192.0.2.ID on link 0. */
export function node(
  nodeId: number,
  more: Partial<Node> = {},
  used: readonly (string | null)[] = [`192.0.2.${nodeId}`],
): Node {
  return {
    ...{ nodeId, name: `n${nodeId}`, isMember: true, listedVotes: 1, votes: VOTES },
    ...{ configVersion: 1, otherClusterName: null },
    addresses: used.map((one, link) => ({
      link,
      configured: one ?? `n${nodeId}`,
      used: one,
      port: 5405 + link,
    })),
    ...more,
  };
}

/** A working link to a node, by default link 0. */
export function link(nodeId: number, more: Partial<Link> = {}): Link {
  return {
    ...{
      nodeId,
      link: 0,
      connected: true,
      isInUse: !more.link,
      latencyMs: 1,
      lossPercent: null,
      failuresAgoMs: [],
    },
    ...{ mtuBytes: 1397, downs: 1, pings: 150, pongs: 150, sentBytes: 0, receivedBytes: 0, sendErrors: 0 },
    ...more,
  };
}

/** The status of node 1, which runs our daemon and is quorate. */
export function status(more: Partial<NodeStatus>): NodeStatus {
  return { ...statusFromMaps(1, new Map(), 0), isC: false, quorate: true, ...more };
}

/** The status of a service "jobs" that is serving on node 1 alone, and has had no calls. */
export function serviceStatus(more: Partial<DetailedServiceStatus> = {}): DetailedServiceStatus {
  return {
    ...{ name: "jobs", id: 20, state: "serving", reason: null, waitingFor: [], requireQuorum: true },
    ...{ version: 1, declaredVersion: 1, members: [{ nodeId: 1, stored: 1 }], applied: 1 },
    ...{
      bytes: 0,
      limitBytes: 256 * 2 ** 20,
      heapBytes: 0,
      heapLimitBytes: 0,
      journalBytes: 0,
      pendingTimers: 0,
      consumers: [],
    },
    ...{ operations: [], unknownCalls: 0, errors: 0, problem: null, problems: [] },
    journalSyncs: { count: 0, sumMs: 0, buckets: [] },
    ...more,
  };
}
