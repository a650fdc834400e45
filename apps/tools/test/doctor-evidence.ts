import type { VoteInformation } from "@corosync/client";
import type {
  DaemonAnswers,
  Evidence,
  HostEvidence,
  Packets,
  PeerTraffic,
  Probe,
  Settings,
} from "../src/doctor/evidence.ts";

const ADDRESSES = ["192.0.2.1", "192.0.2.2", "192.0.2.3"];

const PACKETS: Packets = {
  total: 12,
  pings: 6,
  pongs: 6,
  ports: [5405],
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
    senders: [`02:00:00:00:00:0${nodeId}`],
  };
}

const VOTES: VoteInformation = {
  nodeId: 1,
  state: "member",
  votes: 1,
  expectedVotes: 3,
  highestExpected: 3,
  totalVotes: 3,
  quorum: 2,
  quorate: true,
  twoNode: false,
  waitForAll: false,
  lastManStanding: false,
  autoTieBreaker: false,
  allowDownscale: false,
  device: { name: "", votes: 0, registered: false, alive: false, castsVote: false, masterWins: false },
};

/** The differences from a healthy cluster of three nodes, as seen from node 1. */
export interface Difference {
  readonly settings?: Partial<Settings>;
  readonly file?: Partial<Evidence["file"]>;
  readonly host?: Partial<HostEvidence>;
  readonly daemon?: Partial<DaemonAnswers>;
  readonly silent?: Evidence["daemon"];
  /** The vote information of node 1. */
  readonly votes?: Partial<VoteInformation>;
  /** The nodes that are not in this node's ring. */
  readonly missing?: readonly number[];
  /** The traffic by address. Null means no traffic in either direction. */
  readonly peers?: Readonly<Record<string, PeerTraffic | null>>;
  readonly probes?: Readonly<Record<string, Partial<Probe>>>;
}

export function evidence(difference: Difference = {}): Evidence {
  const { settings, file, host, daemon, silent, votes, missing = [], peers, probes } = difference;
  const others = [2, 3].map((nodeId) => [ADDRESSES[nodeId - 1]!, traffic(nodeId)] as const);
  const heard = Object.entries({ ...Object.fromEntries(others), ...peers }).filter(
    ([, peer]) => peer !== null,
  );
  const answer: Probe = { host: "answers", largePackets: null, isPortClosed: false };
  return {
    file: {
      path: "/etc/corosync/corosync.conf",
      findings: [],
      keyWarning: null,
      notLoaded: [],
      settings: {
        nodeId: 1,
        clusterName: "example",
        transport: "knet",
        cipher: "aes256",
        hash: "sha256",
        tokenMs: 3650,
        configVersion: 1,
        links: [
          {
            link: 0,
            port: 5405,
            localAddress: ADDRESSES[0]!,
            members: ADDRESSES.map((address, index) => ({
              nodeId: index + 1,
              name: `n${index + 1}`,
              address,
            })),
          },
        ],
        quorum: { provider: "corosync_votequorum" },
        votes: { 1: 1, 2: 1, 3: 1 },
        ...settings,
      },
      ...file,
    },
    host: {
      interfaces: [{ name: "eth0", up: true, mtuBytes: 1500, addresses: [ADDRESSES[0]!] }],
      dropRules: [],
      stateDirectoryFault: null,
      clockSynchronised: true,
      ...host,
    },
    daemon: silent ?? {
      state: "answers",
      isC: false,
      localNodeId: 1,
      quorate: true,
      isWithoutRing: false,
      nodes: [1, 2, 3].map((nodeId) => ({
        nodeId,
        name: `n${nodeId}`,
        isMember: !missing.includes(nodeId),
        votes: { ...VOTES, nodeId, ...(nodeId === 1 && votes) },
        links: [{ connected: !missing.includes(nodeId), latencyMs: 1 }],
      })),
      clusterName: "example",
      otherClusterNames: {},
      configVersions: { 1: 1, 2: 1, 3: 1 },
      tokenMs: 3650,
      pausesMs: [],
      ...daemon,
    },
    traffic: { listenedMs: 2500, peers: Object.fromEntries(heard) as Record<string, PeerTraffic> },
    probes: Object.fromEntries(
      [2, 3].map((nodeId) => {
        const address = ADDRESSES[nodeId - 1]!;
        return [address, { ...answer, ...probes?.[address] }];
      }),
    ),
    log: { departures: {}, lastErrors: [] },
    unknown: [],
  };
}
