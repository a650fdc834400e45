import type {
  DaemonAnswers,
  Evidence,
  FileEvidence,
  HostEvidence,
  HostInterface,
  LinkReport,
  NodeReport,
  Packets,
  PeerTraffic,
  Probe,
  RingChange,
  SeenNode,
  Settings,
} from "../src/doctor/evidence.ts";
import { link, node, status, VOTES } from "./node-status.ts";

const ADDRESSES = ["192.0.2.1", "192.0.2.2", "192.0.2.3"];

const PACKETS: Packets = {
  total: 12,
  pings: 6,
  pongs: 6,
  ports: [5405],
  links: [0],
  localAddresses: [ADDRESSES[0]!],
  nodeIds: [],
  kinds: [{ protocol: "knet", crypto: "as-configured" }],
};

export function traffic(
  nodeId: number,
  received: Partial<Packets> = {},
  sent: Partial<Packets> = {},
): PeerTraffic {
  return {
    received: { ...PACKETS, nodeIds: [nodeId], ...received },
    sent: { ...PACKETS, nodeIds: [1], ...sent },
    closedPorts: [],
    isForOtherHost: false,
    arpInterfaces: [],
  };
}

/** An interface of node 1, by default the one that has its address. */
export function device(change: Partial<HostInterface> = {}): HostInterface {
  return {
    ...{ name: "eth0", index: 2, state: "up", mtuBytes: 1500, addresses: [ADDRESSES[0]!] },
    ...{ isAddressHolder: false, hasStrictReversePath: false, ...change },
  };
}

/** The differences from a healthy cluster of three nodes, as seen from node 1. */
export interface Difference {
  readonly settings?: Partial<Settings>;
  readonly file?: Partial<FileEvidence>;
  readonly host?: Partial<HostEvidence>;
  readonly daemon?: Partial<DaemonAnswers>;
  readonly silent?: Evidence["daemon"];
  /** The vote information of node 1. */
  readonly votes?: Partial<typeof VOTES>;
  /** The nodes as this node sees them, by node id. */
  readonly nodes?: Readonly<Record<number, Partial<SeenNode>>>;
  /** Further settings of all nodes. */
  readonly shared?: Readonly<Record<string, string>>;
  /** The nodes that are not in this node's ring. */
  readonly missing?: readonly number[];
  /** The reports by node id. Null means that the node did not answer, which is the default for a missing one. */
  readonly reports?: Readonly<Record<number, Partial<NodeReport> | null>>;
  /** The links by `FROM-TO`. */
  readonly links?: Readonly<Record<string, Partial<LinkReport>>>;
  /** The last `config_version` of each node. Default 1. */
  readonly versions?: Readonly<Record<number, number>>;
  /** The traffic by address. Null means no traffic in either direction. */
  readonly peers?: Readonly<Record<string, PeerTraffic | null>>;
  /** The wrong UDP checksums that the kernel counted during the capture. */
  readonly checksumErrors?: number;
  readonly probes?: Readonly<Record<string, Partial<Probe>>>;
}

export const SHARED = { "totem.token": "3650", "quorum.provider": "corosync_votequorum" };

/** A ring that was formed some seconds ago, by default for a lost token and with the same members. */
export function ring(agoSeconds: number, change: Partial<RingChange> = {}): RingChange {
  return {
    agoMs: 1000 * agoSeconds,
    cause: "tokenLost",
    text: "no token was received",
    left: [],
    joined: [],
    ...change,
  };
}

function report(nodeId: number, difference: Difference): NodeReport {
  const { missing = [], links, reports, votes, versions, nodes, shared } = difference;
  const settings = { ...SHARED, ...shared };
  const isUp = (other: number) => missing.includes(other) === missing.includes(nodeId);
  return {
    ...status({ nodeId, clusterName: "example", settings, effectiveSettings: settings, tokenMs: 3650 }),
    ...{ uptimeMs: 86_400_000, rings: [], cpuWaitShare: 0, packets: { multicasts: 130, retransmissions: 0 } },
    nodes: [1, 2, 3].map((id) =>
      node(id, {
        isMember: isUp(id),
        votes: { ...VOTES, ...(id === 1 && votes) },
        configVersion: versions?.[id] ?? 1,
        ...(nodeId === 1 && nodes?.[id]),
      }),
    ),
    links: [1, 2, 3]
      .filter((other) => other !== nodeId)
      .map((other) => {
        const pings = nodeId === 1 && isUp(other) ? 150 : 3;
        const connected = isUp(other);
        return link(other, {
          connected,
          pings,
          pongs: connected ? pings : 0,
          ...links?.[`${nodeId}-${other}`],
        });
      }),
    ...reports?.[nodeId],
  };
}

export function evidence(difference: Difference = {}): Evidence {
  const { settings, file, host, daemon, silent, missing = [], peers, probes, reports } = difference;
  const others = [2, 3].map((nodeId) => [ADDRESSES[nodeId - 1]!, traffic(nodeId)] as const);
  const heard = Object.entries({ ...Object.fromEntries(others), ...peers }).filter(
    ([, peer]) => peer !== null,
  );
  const answering = [2, 3].filter((id) =>
    reports?.[id] === undefined ? !missing.includes(id) : reports[id] !== null,
  );
  const answer: Probe = { largePackets: null, isPortClosed: false };
  return {
    windowMs: 600_000,
    file: {
      path: "/etc/corosync/corosync.conf",
      findings: [],
      configVersion: 1,
      isRemoved: false,
      keyWarning: null,
      notLoaded: [],
      ...file,
    },
    settings: {
      ...{
        nodeId: 1,
        transport: "knet",
        cipher: "aes256",
        hash: "sha256",
      },
      links: [
        {
          link: 0,
          port: 5405,
          localAddress: ADDRESSES[0]!,
          members: ADDRESSES.map((address, index) => ({ nodeId: index + 1, address })),
        },
      ],
      ...settings,
    },
    host: {
      interfaces: [device()],
      addressesOfUnknownInterface: [],
      routes: {},
      directoryFaults: [],
      ...host,
    },
    daemon: silent ?? {
      state: "answers",
      ...report(1, difference),
      others: answering.map((nodeId) => report(nodeId, difference)),
      echoes: Object.fromEntries(
        answering.map((nodeId) => [nodeId, { sent: 150, answered: 150, medianMs: 0.3 }]),
      ),
      messages: { delivered: 130, medianMs: 1, longestMs: 5 },
      ...daemon,
    },
    traffic: {
      listenedMs: 2500,
      hasKey: true,
      checksumErrors: difference.checksumErrors ?? 0,
      peers: Object.fromEntries(heard) as Record<string, PeerTraffic>,
    },
    probes: Object.fromEntries(
      [2, 3].map((nodeId) => [`${nodeId}.0`, { ...answer, ...probes?.[ADDRESSES[nodeId - 1]!] }]),
    ),
    log: { lastErrors: [], events: null },
    unknown: [],
  };
}
