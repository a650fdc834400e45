import { type NodeStatus, SERVICE_STATES, type ServiceStatus } from "@corosync/cmap/internal";
import { nameOrAddress } from "./read-status.ts";

/** One value of a metric. */
export interface MetricSample {
  readonly value: number;
  readonly labels: Readonly<Record<string, string | number>>;
}

/** A Prometheus metric, and how it is computed. */
export interface MetricDefinition {
  readonly type: "gauge" | "counter";
  readonly name: string;
  readonly help: string;
  /** Computes the samples, of which there may be none. `state` is null when the node does not answer. */
  samples(state: NodeStatus | null): MetricSample[];
}

type Labels = MetricSample["labels"];
type Sample = readonly [value: number, labels: Labels];
type Metric = readonly [
  type: MetricDefinition["type"],
  name: string,
  help: string,
  (state: NodeStatus) => Iterable<Sample>,
];

/**
 * The metrics of a cluster. The first five have the names, labels and meanings that ClusterLabs' ha_cluster_exporter
 * gives them, so that its dashboards and alerts keep working.
 */
const METRICS: readonly Metric[] = [
  [
    "gauge",
    "ha_cluster_corosync_quorate",
    "Whether this node is quorate",
    (state) => [[flag(state.quorate), {}]],
  ],
  [
    "gauge",
    "ha_cluster_corosync_quorum_votes",
    "Cluster votes by type: expected_votes, highest_expected, total_votes, and quorum (the votes needed)",
    (state) => {
      const own = ownNode(state)?.votes;
      if (!own) return [];
      return [
        [own.expectedVotes, { type: "expected_votes" }],
        [own.highestExpected, { type: "highest_expected" }],
        [own.totalVotes, { type: "total_votes" }],
        [own.quorum, { type: "quorum" }],
      ];
    },
  ],
  [
    "gauge",
    "ha_cluster_corosync_member_votes",
    "Votes of each member; node 0 is the quorum device",
    (state) => {
      const samples: Sample[] = [];
      for (const node of state.nodes) {
        const { isMember, votes } = node;
        const isLocal = node.nodeId === state.nodeId;
        if (!isMember || votes === null) continue;
        samples.push([votes.votes, { ...nodeLabels(node), local: String(isLocal) }]);
        const { registered, castsVote, votes: deviceVotes } = votes.device;
        if (isLocal && registered)
          samples.push([castsVote ? deviceVotes : 0, { node_id: 0, node: "Qdevice", local: "false" }]);
      }
      return samples;
    },
  ],
  [
    "gauge",
    "ha_cluster_corosync_rings",
    "Whether all members are reachable on each link of this node",
    (state) =>
      ownLinks(state).map(({ number, address, isHealthy }) => [
        flag(isHealthy),
        {
          ring_id: `${state.ringId?.representative}/${state.ringId?.sequence.toString(16)}`,
          node_id: state.nodeId,
          number,
          address,
        },
      ]),
  ],
  [
    "gauge",
    "ha_cluster_corosync_ring_errors",
    "Number of links on which a member is unreachable",
    (state) => [[ownLinks(state).filter(({ isHealthy }) => !isHealthy).length, {}]],
  ],

  [
    "gauge",
    "corosync_info",
    "Always 1; the labels name the cluster and its transport",
    ({ clusterName, transport }) => [[1, { cluster: clusterName, transport }]],
  ],
  [
    "gauge",
    "corosync_node_member",
    "Whether each node of the nodelist is a member of this node's ring",
    ({ nodes }) => nodes.map((node) => [flag(node.isMember), nodeLabels(node)]),
  ],
  [
    "gauge",
    "corosync_ring_sequence",
    "Ring sequence number, which increases with each membership change",
    ({ ringId }) => (ringId === null ? [] : [[ringId.sequence, {}]]),
  ],
  [
    "counter",
    "corosync_config_reloads_total",
    "Configuration reloads requested, successful or not",
    ({ reloads }) => [[reloads.count, {}]],
  ],
  [
    "gauge",
    "corosync_config_last_reload_successful",
    "Whether the last reload succeeded on this node; 1 before the first",
    ({ reloads }) => [[flag(reloads.lastSucceeded), {}]],
  ],
  [
    "gauge",
    "corosync_link_connected",
    "Whether a link to a node is connected (knet)",
    (state) => linkSamples(state, "connected"),
  ],
  [
    "gauge",
    "corosync_link_mtu_bytes",
    "Largest payload of a packet on a link (knet)",
    (state) => linkSamples(state, "mtuBytes"),
  ],
  [
    "gauge",
    "corosync_link_latency_seconds",
    "Mean time from ping to pong on a link (knet)",
    (state) => linkSamples(state, "latencyMs", 1000),
  ],
  [
    "gauge",
    "corosync_link_loss_ratio",
    "Fraction of the last 64 pings on a link that were lost (knet; not on a C daemon)",
    (state) => linkSamples(state, "lossPercent", 100),
  ],
  ...(
    [
      ["downs", "downs", "Times that a link went down"],
      ["sentBytes", "sent_bytes", "Bytes sent on a link"],
      ["receivedBytes", "received_bytes", "Bytes received on a link"],
      ["sendErrors", "send_errors", "Packets that could not be sent on a link"],
    ] as const
  ).map(
    ([key, name, help]): Metric => [
      "counter",
      `corosync_link_${name}_total`,
      `${help} (knet)`,
      (state) => linkSamples(state, key),
    ],
  ),

  statistic("gauge", "token_rotation_seconds", "srp.mtt_rx_token", "Mean token rotation time", 1e-3),
  statistic(
    "gauge",
    "token_work_seconds",
    "srp.avg_token_workload",
    "Mean time that the token is held",
    1e-3,
  ),
  statistic(
    "gauge",
    "backlog_messages",
    "srp.avg_backlog_calc",
    "Mean number of messages waiting for the token",
  ),
  statistic("gauge", "queue_free_packets", "pg.msg_queue_avail", "Free slots in the send queue"),
  statistic("gauge", "queue_waiting_packets", "pg.msg_reserved", "Packets in the send queue"),
  statistic("counter", "packets_sent_total", "srp.mcast_tx", "Multicast packets sent"),
  statistic("counter", "packets_received_total", "srp.mcast_rx", "Multicast packets received"),
  statistic("counter", "retransmits_total", "srp.mcast_retx", "Multicast packets retransmitted"),
  statistic("counter", "tokens_resent_total", "srp.token_retx", "Tokens retransmitted"),
  statistic("counter", "tokens_received_total", "srp.orf_token_rx", "Tokens received"),
  statistic(
    "counter",
    "tokens_lost_total",
    "srp.operational_token_lost",
    "Token losses in the operational state",
  ),
  statistic("counter", "rings_formed_total", "srp.operational_entered", "Rings that this node has been in"),
  statistic(
    "counter",
    "ring_searches_total",
    "srp.gather_entered",
    "Times that this node entered the gather state",
  ),
  statistic("counter", "consensus_timeouts_total", "srp.consensus_timeouts", "Consensus timeouts"),
  statistic(
    "gauge",
    "firewall_suspected",
    "srp.firewall_enabled_or_nic_failure",
    "Whether this node cannot form a ring, as when a firewall or a broken network card stops its packets",
  ),
  statistic("gauge", "clients", "ipcs.global.active", "Open client connections"),
  statistic("counter", "clients_closed_total", "ipcs.global.closed", "Closed client connections"),

  [
    "gauge",
    "corosync_service_state",
    "Whether a defined service is in each state on this node",
    ({ services }) =>
      services.flatMap((service) =>
        SERVICE_STATES.map(
          (state): Sample => [flag(state === service.state), { service_name: service.name, state }],
        ),
      ),
  ],
  serviceGauge("version", "Version at which the ring runs a service", ({ version }) => version),
  serviceGauge(
    "declared_version",
    "Version of a service's code on this node",
    ({ declaredVersion }) => declaredVersion,
  ),
  serviceGauge("size_bytes", "Serialized size of a service's state when last measured", ({ bytes }) => bytes),
  serviceGauge("problem", "Whether a service reports a problem", ({ problem }) => flag(problem !== null)),
];

/** The metrics that `corosync-exporter` serves and `registerMetrics` registers. */
export const CLUSTER_METRICS: readonly MetricDefinition[] = [
  {
    type: "gauge",
    name: "corosync_up",
    help: "Whether this node's daemon responds",
    samples: (state) => [{ value: flag(state !== null), labels: {} }],
  },
  ...METRICS.map(
    ([type, name, help, read]): MetricDefinition => ({
      type,
      name,
      help,
      samples: (state) =>
        state === null ? [] : [...read(state)].map(([value, labels]) => ({ value, labels })),
    }),
  ),
];

/** Defines a metric from a statistics key. It has no sample if the daemon lacks the key. */
function statistic(
  type: Metric[0],
  name: string,
  key: keyof NodeStatus["statistics"],
  help: string,
  factor = 1,
): Metric {
  return [
    type,
    `corosync_${name}`,
    help,
    ({ statistics }) => {
      const value = statistics[key];
      return value === undefined ? [] : [[value * factor, {}]];
    },
  ];
}

/** Defines a gauge for each defined service. The label is not `service`, which the Prometheus Operator sets itself. */
function serviceGauge(name: string, help: string, read: (service: ServiceStatus) => number): Metric {
  return [
    "gauge",
    `corosync_service_${name}`,
    help,
    ({ services }) => services.map((service) => [read(service), { service_name: service.name }]),
  ];
}

/** Returns one sample of a statistic for each link to another node. */
function linkSamples(
  { nodes, links }: NodeStatus,
  key: keyof NodeStatus["links"][number],
  divisor = 1,
): Sample[] {
  return nodes.flatMap((node) =>
    links
      .filter((one) => one.nodeId === node.nodeId && one[key] !== null)
      .map((one): Sample => [Number(one[key]) / divisor, { ...nodeLabels(node), link: one.link }]),
  );
}

/** The links of this node. A link is healthy when all members answer there; other nodes need not. */
function ownLinks(state: NodeStatus) {
  const isMember = (id: number) => state.nodes.some((node) => node.nodeId === id && node.isMember);
  return (ownNode(state)?.addresses ?? []).map(({ link, used, configured }) => ({
    number: link,
    address: used ?? configured,
    isHealthy: !state.links.some((one) => one.link === link && !one.connected && isMember(one.nodeId)),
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
