import type { CauseKind, MembershipObservation, Reason } from "@corosync/virtual-synchrony";

// The JSON messages for the cluster's page. Their strings come from configurations and other people's programs, so the
// page must show them as text, never as markup.

/** Charts go back this many samples. */
export const SAMPLES_MAX = 600;

/** A link from the local node to another node. */
export interface PageLink {
  readonly link: number;
  readonly address: string;
  /** Whether the link is up, or null if the transport does not report it, as with udpu. */
  readonly connected: boolean | null;
  /** The latest round-trip time, or the long-term average if the daemon has only that, as C does. */
  readonly latencyMs: number | null;
  /** The part of the recent pings that got no answer, or null if the daemon does not measure it. */
  readonly lossPercent: number | null;
}

/** A node of the configuration, or a member that it does not list. */
export interface PageNode {
  readonly nodeId: number;
  readonly name: string;
  /** Whether this is the node whose daemon the exporter queries. */
  readonly isLocal: boolean;
  readonly isMember: boolean;
  /** Null without votequorum, and for nodes that it has not met. */
  readonly votes: number | null;
  /** Why the node is kept out of the ring as unstable, and what ends that. Absent if it is not. */
  readonly quarantine?: string;
  /** The links to the node, indexed by link number. */
  readonly links: readonly PageLink[];
}

/** The cluster as one node sees it. */
export interface PageCluster {
  readonly name: string;
  readonly transport: string;
  /** Null if the membership or the quorum was changing during the reading. `votes` may then belong to another ring. */
  readonly quorate: boolean | null;
  /** Representative and sequence number, as `corosync-quorumtool` prints them. */
  readonly ringId: string;
  /** The nodes sorted by id, which is the order in which the token travels. */
  readonly nodes: readonly PageNode[];
  /** Null without votequorum. */
  readonly votes: PageVotes | null;
  /** The defined services of the local node. */
  readonly services: readonly PageService[];
}

/** A defined service. The fields up to `isInformation` are those of `ServiceStatus`. */
export interface PageService {
  readonly name: string;
  readonly state: string;
  readonly version: number;
  readonly declaredVersion: number;
  readonly bytes: number;
  readonly reason: string | null;
  readonly problem: string | null;
  readonly isInformation?: true;
  /** The calls of this node's clients since the previous reading. Null if there is no such reading. */
  readonly callsPerSecond: number | null;
  readonly errorsPerSecond: number | null;
  /** The mean latency of those calls, or null if there were none. */
  readonly meanLatencyMs: number | null;
}

/** The vote counts from votequorum. */
export interface PageVotes {
  readonly present: number;
  readonly expected: number;
  readonly needed: number;
  readonly waitForAll: boolean;
  /** The quorum device, or null if none is registered. */
  readonly device: { readonly name: string; readonly votes: number; readonly casts: boolean } | null;
}

/** The ring's activity since the previous sample. A value is null if it was not measured, as during an outage. */
export interface Sample {
  /** Milliseconds since 1970. */
  readonly timeMs: number;
  /** The node that was measured. */
  readonly nodeId: number | null;
  readonly sentPerSecond: number | null;
  readonly receivedPerSecond: number | null;
  readonly resentPerSecond: number | null;
  /** How many tokens this node has received per second. A healthy ring delivers one token in each rotation. */
  readonly tokensPerSecond: number | null;
  /** The highest latency to any member, for each link. */
  readonly latencyMs: readonly (number | null)[];
}

/** Nodes that left or joined the ring for the same reason. */
export interface NodesChange {
  readonly what: "left" | "joined";
  readonly nodeIds: readonly number[];
  /** The reason, or null if the daemon gives none. */
  readonly why: Reason<string> | null;
}

/** A ring in the membership history. */
export interface PageRing {
  readonly timeMs: number;
  readonly ringId: string;
  readonly members: readonly number[];
  readonly changes: readonly NodesChange[];
  /** The reason why the node began to form this ring. */
  readonly cause: Reason<CauseKind> | null;
  /** What the node observed when the ring formed or while it lasted, such as a pause of its daemon. */
  readonly observations?: readonly (MembershipObservation & { readonly timeMs: number })[];
  /** Present if this entry is a change of quorum within a ring that has an earlier entry. */
  readonly isQuorumChange?: true;
  /** Whether the ring was quorate, or null if the exporter did not observe it. */
  readonly quorate: boolean | null;
  /** Present if the nodelist was another then: the names of the hosts by their ids of that time, and a remark or "". */
  readonly former?: { readonly names: Readonly<Record<number, string>>; readonly remark: string };
}

/** Processes that have joined one group. */
export interface PageGroup {
  readonly name: string;
  readonly members: readonly { readonly nodeId: number; readonly pid: number }[];
}

/** The groups, or some of them when there are too many. */
export interface PageGroups {
  readonly groups: readonly PageGroup[];
  /** Whether the list contains all groups. */
  readonly complete: boolean;
}

/** The forecast for one ring. See `forecast`. */
export interface RingForecast {
  readonly members: readonly number[];
  /** Members that would be quorate: usually all or none. */
  readonly quorate: readonly number[];
  /** The members that would be quorate if the quorum device voted for this ring. Equals `quorate` without a device. */
  readonly withDevice: readonly number[];
  readonly votes: number;
  readonly needed: number;
  /** Present if the ring would admit the quarantined nodes for quorum. The forecast then includes them. */
  readonly needsQuarantined?: true;
}

/** The voters of a quorate ring of which each, by failing alone, would cost the others their quorum. */
export interface CriticalVoters {
  readonly nodeIds: readonly number[];
  /** Whether the quorum device is one of them. */
  readonly device: boolean;
  /** Present if admitting the quarantined nodes would make up for any one of them. */
  readonly needsQuarantined?: true;
}

/** An update for a browser. Omitted fields are unchanged, and `samples` are appended to the earlier ones. */
export interface PageMessage {
  /** Why the daemon does not answer; null when it does. */
  readonly error?: string | null;
  /** The last known state, even while the daemon does not answer. It is null before the first answer. */
  readonly cluster?: PageCluster | null;
  /** When `cluster` was read, in milliseconds since 1970. */
  readonly readMs?: number | null;
  /** Null if there are none, or if the quorum cannot be predicted. */
  readonly critical?: CriticalVoters | null;
  readonly samples?: readonly Sample[];
  /** The rings of the local node, newest first. */
  readonly history?: readonly PageRing[];
  readonly groups?: PageGroups | null;
}
