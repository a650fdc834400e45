/**
 * Turns membership reasons into English phrases. A tool that knows the names of the nodes calls these functions instead
 * of showing the daemon's text, which has only node ids.
 */
import type { CauseKind, LeftKind, Reason } from "./membership-reason.ts";

/**
 * A membership reason whose `text` is optional. The text is needed only as a fallback, for a kind that only a newer
 * daemon knows.
 */
type Facts<Kind extends string> = Omit<Reason<Kind>, "text"> & { readonly text?: string };

/** A function that returns the name to show for a node id. */
type NodeName = (nodeId: number) => string;

export const byId: NodeName = (nodeId) => `node ${nodeId}`;
export const seconds = (ms: number) => `${(ms / 1000).toFixed(1)} s`;

const EVIDENCE = {
  refused: "its host reports that the port is closed",
  restarted: "its daemon has restarted",
  silent: "failure_timeout expired",
} as const;

/**
 * Returns a clause that explains why a node started to form a new ring, such as "node 3 shut down". The clause can
 * follow the word "because".
 */
export function describeCause({ kind, by, ms, evidence = [], text }: Facts<CauseKind>, name = byId): string {
  const nodes = by.map(name).join(", ");
  const unanswered = [...new Set(evidence)].map((one) => {
    const who = by.filter((_, index) => evidence[index] === one);
    return `${who.map(name).join(", ")} did not answer (${EVIDENCE[one] ?? one})`;
  });
  const texts: Record<CauseKind, string> = {
    started: "this node has started",
    tokenLost: `no token was received${nodes && ` from ${nodes}`} for ${seconds(ms)}`,
    noAnswer: unanswered.join(" and ") || `${nodes} did not answer`,
    paused: `this process was paused for ${seconds(ms)}`,
    shutDown: `${nodes} shut down`,
    foreignNode: `${nodes} was detected outside the ring`,
    joinReceived: `${nodes} started a membership change ${seconds(ms)} after the last token`,
    failedToReceive: "this node failed to receive a message that the other members had received",
    restored: "this machine was restored from a snapshot",
    messageLost: "no member could retransmit a missing message",
    interfaceChanged: "the network interface went down or came up",
    forced: nodes ? `the nodelist no longer contains ${nodes}` : "a new ring was requested",
    unstable: nodes ? `${nodes} was unstable` : "this node or its connection was unstable",
  };
  return texts[kind] ?? text;
}

/**
 * Returns a phrase that explains why nodes have left the ring, such as "not heard for 8.1 s". The phrase does not name
 * those nodes, because callers show it in parentheses after their names.
 */
export function describeLeft({ kind, by, ms, text }: Facts<LeftKind>, name = byId): string {
  const nodes = by.map(name).join(", ");
  const texts: Record<LeftKind, string> = {
    ...EVIDENCE,
    shutDown: "shut down",
    silent: `not heard for ${seconds(ms)}`,
    oneWayLink: "one-way link: does not receive packets from this node",
    partialPartition: nodes
      ? `partial partition: cut off from ${nodes}`
      : "reachable, but no consensus with this node",
    unlisted: "no longer in the nodelist of this node",
    otherRing: "was in another ring, or restarted",
    failedToReceive:
      "failed to receive a message that the other members had received, or was restored from a snapshot",
    leftBehind: "this node left the ring because it was missing messages",
    quarantined: `quarantined until it has been stable for ${seconds(ms)}`,
    thisNodeQuarantined: `this node is quarantined until it has been stable for ${seconds(ms)}`,
    unreliablePath: "the ring stalled, and has been split until the network path is reliable again",
  };
  return texts[kind] ?? text;
}
