import type { MembershipRecord } from "@corosync/client";
import type { NodeStatus } from "@corosync/client/internal";
import type { RunEnd } from "@corosync/cmap/internal";
import type { CipherName, HashName } from "@corosync/crypto";
import type { NetworkInterface, Route } from "@corosync/host-network";
import type { RecordedNodelist } from "@corosync/virtual-synchrony";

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
  /** The membership histories of the nodes that gave one, this node first. The diagnosis does not use them. */
  readonly histories?: readonly NodeHistory[];
  /** Descriptions of the facts that could not be determined, with the reasons. */
  readonly unknown: readonly string[];
}

export interface NodeHistory {
  readonly nodeId: number;
  /** The oldest first. */
  readonly records: readonly MembershipRecord[];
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
  /** Whether the last change by corosync-cluster took this host out of the nodelist. */
  readonly isRemoved: boolean;
  /** A warning about the key file, or null. */
  readonly keyWarning: string | null;
  /** The path of the key file. Absent if the key is in corosync.conf, or cannot be read. */
  readonly keyFile?: string;
  /** Whether the file is a copy that Proxmox VE overwrites. */
  readonly isProxmox?: boolean;
  /** The `HOST:PORT` of qnetd in the file, and in this host's corosync-qdevice. */
  readonly qnetd?: { readonly written: string; readonly inUse: string };
  /** What it means that the daemon runs without a cipher. Absent if it has one. */
  readonly unencrypted?: string;
  /** Keys whose value in the file is not the one that the daemon runs with. */
  readonly notLoaded: readonly string[];
  /** Those of them that a reload would leave for the next start. Our daemon has this and `refusal` in its report. */
  readonly restartKeys?: readonly string[];
  /** Why a reload would refuse the file, and how to make the change instead. */
  readonly refusal?: { readonly error: string; readonly remedy: string | null };
  /** The links as the file has them. Absent if it is invalid. */
  readonly links?: readonly SettingsLink[];
  /** Absent if the file is invalid. */
  readonly nodelist?: RecordedNodelist;
}

/** The configuration as far as a diagnosis needs it. */
export interface Settings {
  readonly nodeId: number;
  readonly transport: string;
  readonly cipher: CipherName;
  readonly hash: HashName;
  readonly links: readonly SettingsLink[];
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
  readonly address: string;
  /** The node's own port, if it differs from the link's. */
  readonly port?: number;
}

export interface HostEvidence {
  /** True if the command `editor` is not installed. */
  readonly lacksEditorCommand?: boolean;
  readonly interfaces: readonly HostInterface[];
  /** Addresses on interfaces that are not running, where only the missing program `ip` could tell which. */
  readonly addressesOfUnknownInterface: readonly string[];
  /** The routes to the other nodes, by `NODE.LINK`. */
  readonly routes: Readonly<Record<string, Route>>;
  /** The hardware addresses of the nodes that are known on this machine, its own included, by `NODE.LINK`. */
  readonly macAddresses?: Readonly<Record<string, string>>;
  /** The directories to which the daemon cannot write, and why. */
  readonly directoryFaults: readonly DirectoryFault[];
}

export interface DirectoryFault {
  readonly use: "state" | "log" | "shared memory";
  readonly path: string;
  readonly fault: string;
}

export interface HostInterface extends NetworkInterface {
  readonly addresses: readonly string[];
  /** Whether it drops the IPv4 packets whose answers would leave by another interface. */
  readonly hasStrictReversePath: boolean;
  /** The packets that it found damaged, missed or failed to send while the daemons measured their links. */
  readonly newErrors?: number;
  /** How often its carrier has returned since the device was created. */
  readonly carrierLosses?: number;
  /** If it sent nothing during the measurement: what waited all that time in the UDP sockets of its addresses. */
  readonly stuckBytes?: number;
}

export type DaemonEvidence =
  /** There is no corosync process, and nothing answers. */
  | { readonly state: "absent"; readonly reason: string; readonly exits: readonly RunEnd[] }
  /** The daemon runs but denies this user access. With `isUntrusted`, it is the doctor that refuses the daemon's user. */
  | { readonly state: "refuses"; readonly reason: string; readonly isUntrusted?: true }
  /** The daemon runs but does not answer. `stopped` is true if its process is suspended. */
  | { readonly state: "silent"; readonly pid: number | null; readonly stopped: boolean }
  | ({ readonly state: "answers" } & DaemonAnswers);

/** This node's report, and what it has found out about the others. */
export interface DaemonAnswers extends NodeReport {
  /** The reports of the other nodes. Those that run C Corosync send none. */
  readonly others: readonly NodeReport[];
  /** The echoes between this daemon and each other one that answers, on the link in use, by node id. */
  readonly echoes: Readonly<Record<string, Echoes>>;
  /** How long test messages took through the ring, or null if none could be sent. */
  readonly messages: MessageWaits | null;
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

/**
 * A node's status at the end of the measurement. Its events are those within the window, its pings and pongs those of
 * the measurement, and its clients those that do not read.
 */
export interface NodeReport extends NodeStatus {
  /** The share of the measurement during which it could have run, but waited for a CPU. */
  readonly cpuWaitShare: number;
  /** The ring's packets during the measurement. */
  readonly packets: { readonly multicasts: number; readonly retransmissions: number };
}

export type SeenNode = NodeStatus["nodes"][number];
export type LinkReport = NodeStatus["links"][number];
export type Pause = NodeStatus["pauses"][number];
/** In C's log, the cause may be `unknown` and the kind `failed`. */
export type RingChange = NonNullable<NodeStatus["rings"]>[number];

/** The evidence from the daemon's log since its last start. */
export interface LogEvidence {
  /** The most recent errors. */
  readonly lastErrors: readonly string[];
  /** The events with their ages, or null if the log has no timestamps. */
  readonly events: {
    readonly rings: RingChange[];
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
  /** The UDP datagrams from any sender that the kernel dropped meanwhile, because their checksums were wrong. */
  readonly checksumErrors?: number;
  /** The traffic by remote address, including addresses that are not in the nodelist. */
  readonly peers: Readonly<Record<string, PeerTraffic>>;
}

export interface PeerTraffic {
  readonly received: Packets;
  readonly sent: Packets;
  /** The cluster ports for which the peer answered "port unreachable". */
  readonly closedPorts: readonly number[];
  /** Whether all of the peer's packets were addressed to a hardware address that is not this machine's. */
  readonly isForOtherHost: boolean;
  /** The received packets whose UDP checksum is wrong. A virtual interface also shows valid packets without a finished checksum. */
  readonly wrongChecksums?: number;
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
  /** The kinds of packet seen: their protocol, `knet`, `totem` (udp and udpu) or `corosync2`, and their encryption. */
  readonly kinds: readonly PacketKind[];
}

/** A packet's protocol and encryption. `crypto` is `as-configured`, or says what differs. */
export type PacketKind =
  /** What differs is `none`, or the cipher and hash with which the packet opens under our key. */
  | { readonly protocol: "knet" | "totem" | "corosync2"; readonly crypto: string }
  /** The packet uses another key, or is not a cluster packet. */
  | { readonly protocol: "unknown"; readonly crypto: "unreadable" };

export interface Probe {
  /** Whether a packet of the interface's full MTU arrives, or null if that is unknown. */
  readonly largePackets: boolean | null;
  /** Whether the machine reports that nothing listens on the cluster's port. */
  readonly isPortClosed: boolean;
  /** Whether this machine has asked for its hardware address in vain. */
  readonly isArpUnanswered?: boolean;
}
