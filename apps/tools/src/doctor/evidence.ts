import type { VoteInformation } from "@corosync/client";
import type { CipherName, HashName } from "@corosync/crypto";

/**
 * The facts that one node can find out about its cluster without changing anything: plain data, so that a diagnosis
 * can be recorded, and made again from the record.
 */
export interface Evidence {
  readonly file: FileEvidence;
  readonly host: HostEvidence;
  readonly daemon: DaemonEvidence;
  /** Null when there is no log that can be read. */
  readonly log: LogEvidence | null;
  /** The captured traffic, or null if none was captured, for example because this user lacks permission. */
  readonly traffic: Traffic | null;
  /** The answers from the addresses of the other nodes, by address. */
  readonly probes: Readonly<Record<string, Probe>>;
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
  /** The settings that follow from the file; null when it is wrong. */
  readonly settings: Settings | null;
  /** A warning about the key file, or null. */
  readonly keyWarning: string | null;
  /** Keys whose value in the file is not the one that the daemon runs with. */
  readonly notLoaded: readonly string[];
}

/** The configuration as far as a diagnosis needs it. */
export interface Settings {
  readonly nodeId: number;
  readonly clusterName: string;
  readonly transport: string;
  readonly cipher: CipherName;
  readonly hash: HashName;
  readonly tokenMs: number;
  readonly configVersion: number;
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
  /** All nodes, this one included. */
  readonly members: readonly { readonly nodeId: number; readonly name: string; readonly address: string }[];
}

export interface HostEvidence {
  readonly interfaces: readonly HostInterface[];
  /** The local firewall rules that drop UDP packets for the cluster's ports, as iptables or nft prints them. */
  readonly dropRules: readonly DropRule[];
  /** Why the daemon cannot write to its state directory, or null. */
  readonly stateDirectoryFault: string | null;
  /** Whether the clock is synchronized, or null if that is unknown. */
  readonly clockSynchronised: boolean | null;
}

export interface HostInterface {
  readonly name: string;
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
  | { readonly state: "absent"; readonly reason: string }
  /** The daemon runs but denies this user access. */
  | { readonly state: "refuses"; readonly reason: string }
  /** The daemon runs but does not answer. `stopped` is true if its process is suspended. */
  | { readonly state: "silent"; readonly pid: number | null; readonly stopped: boolean }
  | ({ readonly state: "answers" } & DaemonAnswers);

export interface DaemonAnswers {
  /** Whether the process appears to be the C daemon. */
  readonly isC: boolean;
  readonly localNodeId: number;
  readonly quorate: boolean;
  /** True while the daemon keeps failing to form a ring. The members are then those of its last ring. */
  readonly isWithoutRing: boolean;
  readonly nodes: readonly SeenNode[];
  /** The `config_version` of each member, by node id. It is 0 if not set. */
  readonly configVersions: Readonly<Record<string, number>>;
  /** The cluster name that the daemon runs with. It is empty if not set. */
  readonly clusterName: string;
  /** The cluster names of the members that report a different one, by node id. C nodes report none. */
  readonly otherClusterNames: Readonly<Record<string, string>>;
  readonly tokenMs: number;
  /** The lengths of the daemon's scheduling pauses in the last ten minutes, in ms. */
  readonly pausesMs: readonly number[];
}

/** A node as this node's daemon sees it. */
export interface SeenNode {
  readonly nodeId: number;
  readonly name: string;
  readonly isMember: boolean;
  /** Null without votequorum, and for nodes that it has not met. */
  readonly votes: VoteInformation | null;
  /** The links to the node, indexed by link number. */
  readonly links: readonly {
    readonly connected: boolean;
    /** The average round-trip time, or 0 if it is not measured. */
    readonly latencyMs: number;
  }[];
}

/** The evidence from the end of the daemon's log. */
export interface LogEvidence {
  /** How each node that is still absent left, by node id. */
  readonly departures: Readonly<Record<string, "clean" | "failed">>;
  /** The most recent errors since the daemon last started. */
  readonly lastErrors: readonly string[];
}

/** The packets on this machine's interfaces. Incoming ones are seen before the firewall, outgoing ones after it. */
export interface Traffic {
  readonly listenedMs: number;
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
}

/** Packets of one direction. */
export interface Packets {
  readonly total: number;
  /** The numbers of knet pings and pongs. */
  readonly pings: number;
  readonly pongs: number;
  /** The destination ports. */
  readonly ports: readonly number[];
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
}
