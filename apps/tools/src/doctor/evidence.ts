import type { VoteInformation } from "@corosync/client";
import type { CipherName, HashName } from "@corosync/crypto";

/**
 * The facts that one node can find out about its cluster without changing anything: plain data, so that a diagnosis
 * can be recorded, and made again from the record.
 */
export interface Evidence {
  /** How far back events count, in ms. */
  readonly windowMs: number;
  /** Null for a node that runs inside a program, which has no corosync.conf. */
  readonly file: FileEvidence | null;
  /** What the node runs with, or else what its file says. Null if neither is known. */
  readonly settings: Settings | null;
  readonly host: HostEvidence;
  readonly daemon: DaemonEvidence;
  /** Null when there is no log that can be read. */
  readonly log: LogEvidence | null;
  /** The captured traffic, or null if none was captured, for example because this user lacks permission. */
  readonly traffic: Traffic | null;
  /** The answers from the machines of the other nodes, by `NODE.LINK`. */
  readonly probes: Readonly<Record<string, Probe>>;
  /** The answer from corosync-qnetd's port. It is probed only if the quorum device does not vote. */
  readonly qnetd?: QnetdProbe;
  /** Descriptions of the facts that could not be determined, with the reasons. */
  readonly unknown: readonly string[];
}

/** A setting in corosync.conf that is wrong or has no effect. */
export interface FileFinding {
  readonly severity: "error" | "warning" | "note";
  /** `FILE:LINE`, or the file alone. */
  readonly location: string;
  readonly key: string | null;
  readonly text: string;
  readonly reason: string;
  readonly suggestion: string | null;
}

export interface FileEvidence {
  readonly path: string;
  readonly findings: readonly FileFinding[];
  /** The file's `config_version`, or 0. */
  readonly configVersion: number;
  /** A warning about the key file, or null. */
  readonly keyWarning: string | null;
  /** Keys whose value in the file is not the one that the daemon runs with. */
  readonly notLoaded: readonly string[];
  /** The host names that no longer resolve to the addresses that the daemon uses. */
  readonly movedNames: readonly {
    readonly name: string;
    readonly used: string;
    readonly now: string | null;
  }[];
}

/** The configuration as far as a diagnosis needs it. */
export interface Settings {
  readonly nodeId: number;
  readonly transport: string;
  readonly cipher: CipherName;
  readonly hash: HashName;
  readonly tokenMs: number;
  readonly links: readonly SettingsLink[];
  /** Keys of the quorum section without their prefix. */
  readonly quorum: Readonly<Record<string, string | number>>;
  /** Votes of the nodes of the nodelist, by node id. */
  readonly votes: Readonly<Record<string, number>>;
}

export interface SettingsLink {
  readonly link: number;
  readonly port: number;
  /** The address of this node; null when the machine has none. */
  readonly localAddress: string | null;
  /** All nodes that have an address on the link, this one included. */
  readonly members: readonly LinkMember[];
}

interface LinkMember {
  readonly nodeId: number;
  readonly name: string;
  readonly address: string;
  /** The node's own port, if it differs from the link's. */
  readonly port?: number;
}

export interface HostEvidence {
  readonly interfaces: readonly HostInterface[];
  /** The local firewall rules that drop UDP packets for the cluster's ports, as iptables or nft prints them. */
  readonly dropRules: readonly DropRule[];
  /** The directories to which the daemon cannot write, and why. */
  readonly directoryFaults: readonly DirectoryFault[];
  /** The other programs that have a UDP port of the cluster, as `ss` prints them. Read only if no daemon runs. */
  readonly portUsers: readonly string[];
  /** The limit on open files if the daemon has reached it, or null. */
  readonly openFilesLimit: number | null;
  /** Whether the clock is synchronized, or null if that is unknown. */
  readonly clockSynchronised: boolean | null;
}

export interface DirectoryFault {
  readonly use: "state" | "log" | "shared memory";
  readonly path: string;
  readonly fault: string;
}

export interface HostInterface {
  readonly name: string;
  /** The kernel's index, if it is known. */
  readonly index?: number;
  readonly up: boolean;
  readonly mtuBytes: number;
  readonly addresses: readonly string[];
}

export interface DropRule {
  readonly direction: "in" | "out";
  readonly port: number;
  readonly rule: string;
}

export type DaemonEvidence =
  /** There is no corosync process, and nothing answers. */
  | { readonly state: "absent"; readonly reason: string; readonly exits: readonly Exit[] }
  /** The daemon runs but denies this user access. */
  | { readonly state: "refuses"; readonly reason: string }
  /** The daemon runs but does not answer. `stopped` is true if its process is suspended. */
  | {
      readonly state: "silent";
      readonly pid: number | null;
      readonly stopped: boolean;
      /** The kernel function in which the process is blocked without being interruptible, if it is. */
      readonly blockedIn?: string;
      /** The share of the time without an answer during which the process waited for a CPU, if that is known. */
      readonly cpuWaitShare?: number;
    }
  | ({ readonly state: "answers" } & DaemonAnswers);

export interface DaemonAnswers {
  /** Whether this is the C daemon. */
  readonly isC: boolean;
  readonly localNodeId: number;
  /** Null if the daemon did not say. */
  readonly quorate: boolean | null;
  /** True while the daemon keeps failing to form a ring. The members are then those of its last ring. */
  readonly isWithoutRing: boolean;
  readonly nodes: readonly SeenNode[];
  /** The cluster name that the daemon runs with. It is empty if not set. */
  readonly clusterName: string;
  /** The cluster names of the members that report a different one, by node id. C nodes report none. */
  readonly otherClusterNames: Readonly<Record<string, string>>;
  /** What the nodes say about themselves. This node comes first. Other nodes that run C Corosync say nothing. */
  readonly reports: readonly [NodeReport, ...NodeReport[]];
  /** The echoes between this daemon and each other one that answers, on the link in use, by node id. */
  readonly echoes: Readonly<Record<string, Echoes>>;
  /** How long test messages took through the ring, or null if none could be sent. */
  readonly messages: MessageWaits | null;
}

/** A node as this node's daemon sees it. */
export interface SeenNode {
  readonly nodeId: number;
  readonly name: string;
  readonly isMember: boolean;
  /** Null without votequorum, and for nodes that it has not met. */
  readonly votes: VoteInformation | null;
  /** The `config_version` that the node last announced: 0 if it has none, null if it has not been a member. */
  readonly configVersion: number | null;
}

export interface Echoes {
  readonly sent: number;
  readonly answered: number;
  /** The median round-trip time. */
  readonly medianMs: number;
}

export interface MessageWaits {
  /** The number of messages that were delivered. */
  readonly delivered: number;
  readonly medianMs: number;
  /** The longest wait, which may be that of a message that was never delivered. */
  readonly longestMs: number;
}

/** What one node says about itself. Events are those within the window, and their ages are in ms. */
export interface NodeReport {
  readonly nodeId: number;
  /** The settings that should be the same on all nodes, by key. */
  readonly settings: Readonly<Record<string, string>>;
  /** The node list by node id, or null if it is not known whole. */
  readonly nodelist: Readonly<Record<string, ListedNode>> | null;
  readonly tokenMs: number;
  /** The members of its ring, or null if it does not say. */
  readonly members: readonly number[] | null;
  readonly uptimeMs: number | null;
  /** How far its clock is ahead of this node's. */
  readonly clockOffsetMs: number;
  /** The rings that it has been in, the oldest first. Null if their times are not known. */
  readonly rings: readonly RingChange[] | null;
  /** What its counters show to have failed at some time since it started, such as "3 lost tokens". */
  readonly failureCounts: readonly string[];
  /** Its knet links. */
  readonly links: readonly LinkReport[];
  readonly pauses: readonly Pause[];
  /** The share of the measurement during which it could have run, but waited for a CPU. */
  readonly cpuWaitShare: number;
  /** The ring's packets during the measurement. */
  readonly packets: { readonly multicasts: number; readonly retransmissions: number };
  /** The share of its send queue that is in use. */
  readonly queueShare: number;
  readonly clients: readonly ClientReport[];
  /** The write to its state directory that does not finish. */
  readonly stall: { readonly path: string; readonly ms: number } | null;
  readonly interfaces: readonly InterfaceReport[];
  /** Its corosync.conf, compared with what it runs with. */
  readonly file: {
    readonly path: string;
    readonly notLoaded: readonly string[];
    readonly error: string | null;
    readonly keyError: string | null;
    /** The start of its SHA-256, and whether corosync-cluster has installed it. Absent if it cannot be parsed. */
    readonly origin?: { readonly digest: string; readonly isCommitted: boolean };
  } | null;
  readonly exits: readonly Exit[];
  /** The senders whose packets it refuses now, by address or as `node N`. */
  readonly refusals: readonly { readonly from: string; readonly reason: string }[];
  /** The nodes that it keeps out of its ring, by node id: `unlisted`, `unheard` or `oneWay`. */
  readonly excluded: Readonly<Record<string, string>>;
  /** The mistakes in its options that a node inside a program has noticed. */
  readonly problems: readonly string[];
}

export interface ListedNode {
  readonly name: string;
  readonly votes: number;
  /** `ADDRESS PORT` by link number. It is null for a host name that has not been resolved. */
  readonly addresses: Readonly<Record<string, string | null>>;
}

/** The forming of a ring. */
export interface RingChange {
  readonly agoMs: number;
  /** A `CauseKind`, or `unknown`. */
  readonly cause: string;
  readonly text: string;
  /** The kind is a `LeftKind`, or `failed` where C's log says no more. */
  readonly left: readonly { readonly nodeId: number; readonly kind: string; readonly text: string }[];
  readonly joined: readonly number[];
}

/** A knet link from the reporting node to another. */
export interface LinkReport {
  readonly nodeId: number;
  readonly link: number;
  readonly connected: boolean;
  /** The long-term average of the round-trip time. */
  readonly latencyMs: number;
  /** The loss of the last 64 pings before the measurement. */
  readonly lossPercent: number;
  /** The pings that were sent during the measurement, and the answers. */
  readonly pings: number;
  readonly pongs: number;
  /** When the link went down, the oldest first. */
  readonly failuresAgoMs: readonly number[];
}

/** A time during which a daemon did not run. */
export interface Pause {
  /** The age of its end. */
  readonly agoMs: number;
  readonly ms: number;
}

/** A local program that is behind in reading, or whose requests had to wait. */
export interface ClientReport {
  readonly name: string;
  readonly pid: number;
  readonly queuedEvents: number;
  /** Whether events waited for it throughout the measurement, and it read none. */
  readonly isStuck: boolean;
  /** Whether its requests had to wait for the ring during the measurement. */
  readonly isHeldBack: boolean;
}

/** The interface with a node's address on a link. */
export interface InterfaceReport {
  readonly link: number;
  /** Null if no running interface has the address. */
  readonly name: string | null;
  readonly mtuBytes: number;
  /** The traffic in both directions during the measurement that is not the cluster's. */
  readonly otherBytesPerSecond: number;
}

/** The end of a daemon's run. */
export interface Exit {
  readonly agoMs: number;
  /** The exit code, or null if the daemon could not record its end. */
  readonly code: number | null;
  readonly reason: string;
}

/** The evidence from the daemon's log since its last start. */
export interface LogEvidence {
  /** How each node that is still absent left, by node id. */
  readonly departures: Readonly<Record<string, "clean" | "failed">>;
  /** The most recent errors. */
  readonly lastErrors: readonly string[];
  /** The events with their ages, or null if the log has no timestamps. */
  readonly events: {
    readonly rings: readonly RingChange[];
    readonly linkFailures: readonly {
      readonly nodeId: number;
      readonly link: number;
      readonly agoMs: number;
    }[];
    readonly retransmissionsAgoMs: readonly number[];
  } | null;
}

/** The packets on this machine's interfaces. Incoming ones are seen before the firewall, outgoing ones after it. */
export interface Traffic {
  readonly listenedMs: number;
  /** Whether the doctor has the key that the file names, or needs none. */
  readonly hasKey: boolean;
  /** The traffic by remote address, including addresses that are not in the nodelist. */
  readonly peers: Readonly<Record<string, PeerTraffic>>;
}

export interface PeerTraffic {
  readonly received: Packets;
  readonly sent: Packets;
  /** The cluster ports for which the peer answered "port unreachable". */
  readonly closedPorts: readonly number[];
  /** The hardware addresses that the peer's packets came from. Several mean a duplicate IP address or a gateway. */
  readonly senders: readonly string[];
  /** Whether all of the peer's packets were addressed to a hardware address that is not this machine's. */
  readonly isForOtherHost: boolean;
  /** The indexes of the interfaces on which the peer's ARP packets arrived. */
  readonly arpInterfaces: readonly number[];
}

/** Packets of one direction. */
export interface Packets {
  readonly total: number;
  /** The numbers of knet pings and pongs. */
  readonly pings: number;
  readonly pongs: number;
  /** The destination ports. */
  readonly ports: readonly number[];
  /** The link numbers found in pings. */
  readonly links: readonly number[];
  /** This machine's addresses in the packets. */
  readonly localAddresses: readonly string[];
  /** The sender node ids found in the packets. */
  readonly nodeIds: readonly number[];
  /** The kinds of packet seen: their protocol, `knet` or `totem` (udp and udpu), and their encryption. */
  readonly kinds: readonly PacketKind[];
}

/** A packet's protocol and encryption. `crypto` is `as-configured`, or says what differs. */
export type PacketKind =
  | { readonly protocol: "knet" | "totem"; readonly crypto: "as-configured" | "none" }
  /** The packet opens with our key, but with the cipher and hash named in `crypto`. */
  | { readonly protocol: "knet" | "totem"; readonly crypto: string }
  /** The packet uses another key, or is not a cluster packet. */
  | { readonly protocol: "unknown"; readonly crypto: "unreadable" };

export interface Probe {
  /** Whether the machine answered, the network reported it as unreachable, or nothing came back. */
  readonly host: "answers" | "unreachable" | "silent";
  /** Whether a packet of the interface's full MTU arrives, or null if that is unknown. */
  readonly largePackets: boolean | null;
  /** Whether the machine reports that nothing listens on the cluster's port. */
  readonly isPortClosed: boolean;
  /** Whether the machine answered all of many probes. It is tested only if its daemon answers now and then. */
  readonly isLossless?: boolean;
  /** How this machine sends to the address. It is looked up only for a link that does not work. */
  readonly route: Route | null;
}

export interface QnetdProbe {
  readonly host: string;
  readonly port: number;
  /** The code of the error with which a TCP connection failed, or null if it was accepted. */
  readonly error: string | null;
}

export interface Route {
  /** The outgoing interface, or null if there is no route. */
  readonly device: string | null;
  /** The route, as `ip route get` prints it. */
  readonly text: string;
  /** Whether the address is a neighbor that does not answer ARP or neighbor discovery. */
  readonly isUnresolved: boolean;
  /** The hardware address to which packets for a neighbor go. */
  readonly hardwareAddress: string | null;
}
