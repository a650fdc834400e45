import type { NodeStatus } from "@corosync/cmap/internal";
import { keptOutNodes, quarantinedUntil } from "@corosync/virtual-synchrony/internal";
import {
  type Labels,
  type Metric,
  type MetricDefinition,
  type MetricSample,
  MS_PER_SECOND,
  sample,
} from "./metric.ts";
import { nameOrAddress } from "./read-status.ts";
import { SERVICE_METRICS } from "./service-metrics.ts";

type Link = NodeStatus["links"][number];
/** The fields of a link that can be the value of a sample. */
type LinkStatistic = keyof {
  [Key in keyof Link as NonNullable<Link[Key]> extends number | boolean ? Key : never]: Link[Key];
};

const PERCENT_PER_WHOLE = 100;
const QUORUM_DEVICE_NODE_ID = 0;

/**
 * The metrics of a cluster. The first five have the names, labels and meanings that ClusterLabs' ha_cluster_exporter
 * gives them, so that its dashboards and alerts keep working.
 */
const METRICS: readonly Metric[] = [
  {
    type: "gauge",
    name: "ha_cluster_corosync_quorate",
    help: "Whether this node is quorate",
    read: (status) => [sample(flag(status.quorate))],
  },
  {
    type: "gauge",
    name: "ha_cluster_corosync_quorum_votes",
    help: "Cluster votes by type: expected_votes, highest_expected, total_votes, and quorum (the votes needed)",
    read: (status) => {
      const own = ownNode(status)?.votes;
      if (!own) return [];
      return [
        sample(own.expectedVotes, { type: "expected_votes" }),
        sample(own.highestExpected, { type: "highest_expected" }),
        sample(own.totalVotes, { type: "total_votes" }),
        sample(own.quorum, { type: "quorum" }),
      ];
    },
  },
  {
    type: "gauge",
    name: "ha_cluster_corosync_member_votes",
    help: "Votes of each member; node 0 is the quorum device",
    read: (status) => {
      const samples: MetricSample[] = [];
      for (const node of status.nodes) {
        const { isMember, votes } = node;
        const isLocal = node.nodeId === status.nodeId;
        if (!isMember || votes === null) continue;
        samples.push(sample(votes.votes, { ...nodeLabels(node), local: String(isLocal) }));
        const { registered, castsVote, votes: deviceVotes } = votes.device;
        if (isLocal && registered)
          samples.push(
            sample(castsVote ? deviceVotes : 0, {
              node_id: QUORUM_DEVICE_NODE_ID,
              node: "Qdevice",
              local: "false",
            }),
          );
      }
      return samples;
    },
  },
  {
    type: "gauge",
    name: "ha_cluster_corosync_rings",
    help: "Whether all members are reachable on each link of this node",
    read: (status) =>
      ownLinks(status).map(({ number, address, isHealthy }) =>
        sample(flag(isHealthy), {
          ring_id: `${status.ringId?.representative}/${status.ringId?.sequence.toString(16)}`,
          node_id: status.nodeId,
          number,
          address,
        }),
      ),
  },
  {
    type: "gauge",
    name: "ha_cluster_corosync_ring_errors",
    help: "Number of links on which a member is unreachable",
    read: (status) => {
      const faulty = ownLinks(status).filter(({ isHealthy }) => !isHealthy);
      return [sample(faulty.length)];
    },
  },

  {
    type: "gauge",
    name: "corosync_info",
    help: "Always 1; the labels name the cluster and its transport",
    read: ({ clusterName, transport }) => [sample(1, { cluster: clusterName, transport })],
  },
  {
    type: "gauge",
    name: "corosync_node_member",
    help: "Whether each node of the nodelist is a member of this node's ring",
    read: ({ nodes }) => nodes.map((node) => sample(flag(node.isMember), nodeLabels(node))),
  },
  {
    type: "gauge",
    name: "corosync_node_quarantined",
    help: "1 for each node that is kept out of the ring as unstable; the labels say how, why and until when",
    read: quarantineSamples,
  },
  {
    type: "gauge",
    name: "corosync_ring_sequence",
    help: "Ring sequence number, which increases with each membership change",
    read: ({ ringId }) => (ringId === null ? [] : [sample(ringId.sequence)]),
  },
  {
    type: "counter",
    name: "corosync_config_reloads_total",
    help: "Configuration reloads requested, successful or not",
    read: ({ reloads }) => [sample(reloads.count)],
  },
  {
    type: "gauge",
    name: "corosync_config_last_reload_successful",
    help: "Whether the last reload succeeded on this node; 1 before the first",
    read: ({ reloads }) => [sample(flag(reloads.lastSucceeded))],
  },
  {
    type: "gauge",
    name: "corosync_crypto_change_blocked",
    help: "1 for each member that has not loaded a new key, cipher or hash; in_use names the cipher and hash that are still in use",
    read: ({ nodes, blockedCrypto }) =>
      nodes.flatMap((node) =>
        blockedCrypto?.nodeIds.includes(node.nodeId)
          ? sample(1, { ...nodeLabels(node), in_use: blockedCrypto.inUse })
          : [],
      ),
  },
  {
    type: "gauge",
    name: "corosync_link_connected",
    help: "Whether a link to a node is connected (knet)",
    read: (status) => linkSamples(status, "connected"),
  },
  {
    type: "gauge",
    name: "corosync_link_mtu_bytes",
    help: "Largest payload of a packet on a link (knet)",
    read: (status) => linkSamples(status, "mtuBytes"),
  },
  {
    type: "gauge",
    name: "corosync_link_latency_seconds",
    help: "Mean time from ping to pong on a link (knet)",
    read: (status) => linkSamples(status, "latencyMs", MS_PER_SECOND),
  },
  {
    type: "gauge",
    name: "corosync_link_round_trip_seconds",
    help: "Round-trip time of the latest answered ping on a link (knet; not on a C daemon)",
    read: (status) => linkSamples(status, "roundTripMs", MS_PER_SECOND),
  },
  {
    type: "gauge",
    name: "corosync_link_loss_ratio",
    help: "Fraction of the last 64 pings on a link that were lost (knet; not on a C daemon)",
    read: (status) => linkSamples(status, "lossPercent", PERCENT_PER_WHOLE),
  },
  {
    type: "gauge",
    name: "corosync_link_queue_delay_seconds",
    help: "Queueing delay of a link if the link counts as slow, otherwise 0 (knet; not on a C daemon)",
    read: (status) => linkSamples(status, "queueDelayMs", MS_PER_SECOND),
  },
  {
    type: "counter",
    name: "corosync_link_downs_total",
    help: "Times that a link went down (knet)",
    read: (status) => linkSamples(status, "downs"),
  },
  {
    type: "counter",
    name: "corosync_link_sent_bytes_total",
    help: "Bytes sent on a link (knet)",
    read: (status) => linkSamples(status, "sentBytes"),
  },
  {
    type: "counter",
    name: "corosync_link_received_bytes_total",
    help: "Bytes received on a link (knet)",
    read: (status) => linkSamples(status, "receivedBytes"),
  },
  {
    type: "counter",
    name: "corosync_link_send_errors_total",
    help: "Packets that could not be sent on a link (knet)",
    read: (status) => linkSamples(status, "sendErrors"),
  },

  {
    type: "gauge",
    name: "corosync_token_rotation_seconds",
    help: "Mean token rotation time",
    read: statistic("srp.mtt_rx_token", MS_PER_SECOND),
  },
  {
    type: "gauge",
    name: "corosync_token_work_seconds",
    help: "Mean time that the token is held",
    read: statistic("srp.avg_token_workload", MS_PER_SECOND),
  },
  {
    type: "gauge",
    name: "corosync_backlog_messages",
    help: "Mean number of messages waiting for the token",
    read: statistic("srp.avg_backlog_calc"),
  },
  {
    type: "gauge",
    name: "corosync_queue_free_packets",
    help: "Free slots in the send queue",
    read: statistic("pg.msg_queue_avail"),
  },
  {
    type: "gauge",
    name: "corosync_queue_waiting_packets",
    help: "Packets in the send queue",
    read: statistic("pg.msg_reserved"),
  },
  {
    type: "counter",
    name: "corosync_packets_sent_total",
    help: "Multicast packets sent",
    read: statistic("srp.mcast_tx"),
  },
  {
    type: "counter",
    name: "corosync_packets_received_total",
    help: "Multicast packets received",
    read: statistic("srp.mcast_rx"),
  },
  {
    type: "counter",
    name: "corosync_retransmits_total",
    help: "Multicast packets retransmitted",
    read: statistic("srp.mcast_retx"),
  },
  {
    type: "counter",
    name: "corosync_tokens_resent_total",
    help: "Tokens retransmitted",
    read: statistic("srp.token_retx"),
  },
  {
    type: "counter",
    name: "corosync_replay_refused_packets_total",
    help: "Packets refused by replay protection",
    read: statistic("replay.rx_refused"),
  },
  {
    type: "counter",
    name: "corosync_assembly_dropped_packets_total",
    help: "Packets that could not be reassembled, and whose messages this node has lost (not on a C daemon)",
    read: statistic("srp.assembly_dropped"),
  },
  {
    type: "counter",
    name: "corosync_tokens_received_total",
    help: "Tokens received",
    read: statistic("srp.orf_token_rx"),
  },
  {
    type: "counter",
    name: "corosync_tokens_lost_total",
    help: "Token losses in the operational state",
    read: statistic("srp.operational_token_lost"),
  },
  {
    type: "counter",
    name: "corosync_rings_formed_total",
    help: "Number of rings that this node has been a member of",
    read: statistic("srp.operational_entered"),
  },
  {
    type: "counter",
    name: "corosync_ring_searches_total",
    help: "Times that this node entered the gather state",
    read: statistic("srp.gather_entered"),
  },
  {
    type: "counter",
    name: "corosync_consensus_timeouts_total",
    help: "Consensus timeouts",
    read: statistic("srp.consensus_timeouts"),
  },
  {
    type: "gauge",
    name: "corosync_firewall_suspected",
    help: "Whether this node cannot form a ring, as when a firewall or a broken network card stops its packets",
    read: statistic("srp.firewall_enabled_or_nic_failure"),
  },
  {
    type: "gauge",
    name: "corosync_last_pause_age_seconds",
    help: "Time since this node was last paused for most of a token timeout; absent before the first pause",
    read: ({ pauses: [latest] }) => (latest === undefined ? [] : [sample(latest.agoMs / MS_PER_SECOND)]),
  },
  {
    type: "gauge",
    name: "corosync_unclean_restart_age_seconds",
    help: "Time since this daemon started, if the previous daemon was not shut down cleanly; otherwise absent (not on a C daemon)",
    read: statistic("unclean_restart_age", MS_PER_SECOND),
  },
  {
    type: "gauge",
    name: "corosync_clients",
    help: "Open client connections",
    read: statistic("ipcs.global.active"),
  },
  {
    type: "counter",
    name: "corosync_clients_closed_total",
    help: "Closed client connections",
    read: statistic("ipcs.global.closed"),
  },
  ...SERVICE_METRICS,
];

/** The metrics that `corosync-exporter` serves and `registerMetrics` registers. */
export const CLUSTER_METRICS: readonly MetricDefinition[] = [
  {
    type: "gauge",
    name: "corosync_up",
    help: "Whether this node's daemon responds",
    samples: (status) => [{ value: flag(status !== null), labels: {} }],
  },
  ...METRICS.map(
    ({ read, ...metric }): MetricDefinition => ({
      ...metric,
      samples: (status) => (status === null ? [] : read(status)),
    }),
  ),
];

/**
 * Reads a metric from a statistics key. It has no sample if the daemon lacks the key.
 * @param divisor converts the unit of the statistic to that of the metric
 */
function statistic(key: keyof NodeStatus["statistics"], divisor = 1): Metric["read"] {
  return ({ statistics }) => {
    const value = statistics[key];
    return value === undefined ? [] : [sample(value / divisor)];
  };
}

function quarantineSamples({ nodeId, nodes, quarantines = [] }: NodeStatus): MetricSample[] {
  return quarantines.flatMap((report) => {
    const labels = { kind: report.kind, harm: report.harm, until: quarantinedUntil(report) };
    const keptOut = nodes.filter((node) => keptOutNodes(report, nodeId).includes(node.nodeId));
    return keptOut.map((node) => sample(1, { ...nodeLabels(node), ...labels }));
  });
}

/** Returns one sample of a statistic for each link to another node. */
function linkSamples({ nodes, links }: NodeStatus, key: LinkStatistic, divisor = 1): MetricSample[] {
  const samples: MetricSample[] = [];
  for (const node of nodes) {
    for (const link of links) {
      if (link.nodeId !== node.nodeId || link[key] === null || link[key] === undefined) continue;
      const labels = { ...nodeLabels(node), link: link.link };
      samples.push(sample(Number(link[key]) / divisor, labels));
    }
  }
  return samples;
}

/** The links of this node. A link is healthy when all members answer there; other nodes need not. */
function ownLinks(status: NodeStatus) {
  const isMember = (id: number) => status.nodes.some((node) => node.nodeId === id && node.isMember);
  const broken = status.links.filter(({ connected, nodeId }) => !connected && isMember(nodeId));
  const addresses = ownNode(status)?.addresses ?? [];
  return addresses.map(({ link, used, configured }) => ({
    number: link,
    address: used ?? configured,
    isHealthy: !broken.some((one) => one.link === link),
  }));
}

function ownNode({ nodes, nodeId }: NodeStatus) {
  return nodes.find((node) => node.nodeId === nodeId);
}

function nodeLabels(node: NodeStatus["nodes"][number]): Labels {
  return { node_id: node.nodeId, node: nameOrAddress(node) };
}

function flag(value: boolean | null): number {
  return value ? 1 : 0;
}
