import { FAULT_MS, type Instability, unstableCase, unstableFaults } from "@corosync/simulator/internal";
import { type LabCase, type LabFault, labFault } from "./lab-case.ts";

/** Three labs run at a time for each case, and more daemons would starve each other. */
const NODE_COUNT_MAX = 5;
/** The time between the first faults of two unstable nodes. */
const STAGGER_MS = 3000;

interface UnstableNode {
  readonly node: number;
  /** The nodes whose paths to it lose packets. */
  readonly peers: readonly number[];
  readonly instability: Instability;
}

/** Makes a case in which some nodes are unstable, and every node sends ten messages of 1000 bytes a second. */
function unstableLabCase(
  { nodeCount, links }: Pick<LabCase, "nodeCount" | "links">,
  unstable: readonly UnstableNode[],
  seconds: number,
): LabCase {
  const all = Array.from({ length: nodeCount }, (_, i) => i + 1);
  const isPartial = ({ peers }: UnstableNode) => peers.length < nodeCount - 1;
  // If only some paths of a node are faulty, the node at their other end is just as much to blame.
  const involved = unstable.flatMap((one) => (isPartial(one) ? [one.node, ...one.peers] : one.node));
  const faults = unstable.flatMap((one, index): LabFault[] => {
    const { node, peers, instability } = one;
    const drawn = unstableFaults(node, peers, instability, seconds, FAULT_MS + index * STAGGER_MS).map(
      labFault,
    );
    const losesAll = instability.kind === "loss" && instability.incoming === 1 && instability.outgoing === 1;
    if (!losesAll || isPartial(one)) return drawn;
    const incoming = drawn.filter((fault) => fault.kind === "cut" && fault.to.includes(node));
    return incoming.map(({ atMs, forMs }) => ({ kind: "carrier", node, atMs, forMs }));
  });
  return {
    nodeCount,
    links,
    sites: { nodes: [], lines: [] },
    senders: all.map((node) => ({ node, intervalMs: 100, messageBytes: 1000 })),
    faults,
    unstable: {
      nodes: unstable.map(({ node }) => node),
      healthy: all.filter((node) => !involved.includes(node)),
      forMs: seconds * 1000,
    },
  };
}

/** Adapts the simulator's case of lasting and repeating faults with this seed to a lab. */
export function randomUnstableCase(seed: number, seconds: number): LabCase {
  const { nodeCount, profile, unstable } = unstableCase(seed, NODE_COUNT_MAX);
  return unstableLabCase({ nodeCount, links: profile?.links ?? 0 }, unstable, seconds);
}
