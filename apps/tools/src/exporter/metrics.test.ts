import { readFileSync } from "node:fs";
import type { DetailedServiceStatus } from "@corosync/client";
import type { NodeStatus } from "@corosync/client/internal";
import { STATUS_KEYS, statusFromMaps } from "@corosync/cmap/internal";
import { describe, expect, it } from "vitest";
import { link, node, serviceStatus, status, VOTES } from "../../test/node-status.ts";
import { metricsText } from "./metrics.ts";

const OWN = node(1, {}, ["10.0.0.1", "10.0.1.1"]);

type Status = NodeStatus<DetailedServiceStatus>;

function cluster(more: Partial<Status>): Status {
  const ringId = { representative: 1, sequence: 0x1c };
  return { ...status({ ringId, nodes: [OWN, node(2)] }), services: [], ...more };
}

const latency = { count: 7, sumMs: 40, buckets: [{ upToMs: 2.5, count: 6 }] };
const JOBS = serviceStatus({
  operations: [{ name: "add", kind: "command", calls: 7, errors: 2, latency }],
  journalSyncs: { count: 3, sumMs: 6, buckets: [] },
  ...{ heapBytes: 700, heapLimitBytes: 800, journalBytes: 900, pendingTimers: 4, unknownCalls: 5 },
  consumers: [{ name: "mail", nodeId: null, events: 7, bytes: 25, limitBytes: 100, oldestMs: 1, missed: 0 }],
});

/** Returns the sample lines whose names have the given prefix. */
async function samples(state: Status | null, prefix: string): Promise<string[]> {
  return (await metricsText(state)).split("\n").filter((line) => line.startsWith(prefix));
}

describe("the metrics of a cluster", () => {
  it("have the names and labels of ha_cluster_exporter where it has them", async () => {
    const device = { ...VOTES.device, registered: true, castsVote: true, votes: 2 };
    const state = cluster({ nodes: [{ ...OWN, votes: { ...VOTES, device } }, node(2)] });
    expect(await samples(state, "ha_cluster_corosync_")).toEqual([
      "ha_cluster_corosync_quorate 1",
      'ha_cluster_corosync_quorum_votes{type="expected_votes"} 3',
      'ha_cluster_corosync_quorum_votes{type="highest_expected"} 3',
      'ha_cluster_corosync_quorum_votes{type="total_votes"} 3',
      'ha_cluster_corosync_quorum_votes{type="quorum"} 2',
      'ha_cluster_corosync_member_votes{node_id="1",node="n1",local="true"} 1',
      'ha_cluster_corosync_member_votes{node_id="0",node="Qdevice",local="false"} 2',
      'ha_cluster_corosync_member_votes{node_id="2",node="n2",local="false"} 1',
      'ha_cluster_corosync_rings{ring_id="1/1c",node_id="1",number="0",address="10.0.0.1"} 1',
      'ha_cluster_corosync_rings{ring_id="1/1c",node_id="1",number="1",address="10.0.1.1"} 1',
      "ha_cluster_corosync_ring_errors 0",
    ]);
  });

  it("count a link on which a member is unreachable, but not the links of a non-member", async () => {
    const nodes = [OWN, node(2), node(3, { isMember: false })];
    const errors = (connected: boolean) => {
      const links = [link(2), link(2, { link: 1, connected }), link(3, { connected: false })];
      return samples(cluster({ nodes, links }), "ha_cluster_corosync_ring_errors ");
    };
    expect(await errors(true)).toEqual(["ha_cluster_corosync_ring_errors 0"]);
    expect(await errors(false)).toEqual(["ha_cluster_corosync_ring_errors 1"]);
  });

  it("convert milliseconds to seconds", async () => {
    const state = cluster({ links: [link(2, { latencyMs: 0.25 })], statistics: { "srp.mtt_rx_token": 12 } });
    expect(await samples(state, "corosync_link_latency")).toEqual([
      'corosync_link_latency_seconds{node_id="2",node="n2",link="0"} 0.00025',
    ]);
    expect(await samples(state, "corosync_token_rotation")).toEqual([
      "corosync_token_rotation_seconds 0.012",
    ]);
  });

  it("have the loss of a link as a ratio", async () => {
    const state = cluster({ links: [link(2, { lossPercent: 36 })] });
    expect(await samples(state, "corosync_link_loss")).toEqual([
      'corosync_link_loss_ratio{node_id="2",node="n2",link="0"} 0.36',
    ]);
  });

  it("have the delay of a slow link in seconds, where the daemon measures it", async () => {
    const state = cluster({ links: [link(2, { queueDelayMs: 600 }), link(2, { link: 1 })] });
    expect(await samples(state, "corosync_link_queue")).toEqual([
      'corosync_link_queue_delay_seconds{node_id="2",node="n2",link="0"} 0.6',
    ]);
  });

  it("have the latest round trip of a link in seconds, where the daemon measures it", async () => {
    const maps = new Map(STATUS_KEYS.ofLink(2, 0).map((key) => [key, key.endsWith("_last") ? 468_000 : 1]));
    const { links } = statusFromMaps(1, maps.set("stats.knet.node2.link1.connected", 1), 0);
    expect(await samples(cluster({ links }), "corosync_link_round_trip")).toEqual([
      'corosync_link_round_trip_seconds{node_id="2",node="n2",link="0"} 0.468',
    ]);
  });

  it("have the calls of a service by operation, with a histogram in seconds", async () => {
    const labels = 'service_name="jobs",operation="add"';
    expect(await samples(cluster({ services: [JOBS] }), "corosync_service_call")).toEqual([
      `corosync_service_calls_total{${labels}} 7`,
      `corosync_service_call_errors_total{${labels}} 2`,
      `corosync_service_call_duration_seconds_bucket{${labels},le="0.0025"} 6`,
      `corosync_service_call_duration_seconds_bucket{${labels},le="+Inf"} 7`,
      `corosync_service_call_duration_seconds_sum{${labels}} 0.04`,
      `corosync_service_call_duration_seconds_count{${labels}} 7`,
    ]);
  });

  it("have the journal, the timers and the unknown calls of a service", async () => {
    expect(await samples(cluster({ services: [JOBS] }), "corosync_service_")).toEqual(
      expect.arrayContaining([
        'corosync_service_heap_bytes{service_name="jobs"} 700',
        'corosync_service_heap_limit_bytes{service_name="jobs"} 800',
        'corosync_service_journal_size_bytes{service_name="jobs"} 900',
        'corosync_service_journal_sync_duration_seconds_sum{service_name="jobs"} 0.006',
        'corosync_service_pending_timers{service_name="jobs"} 4',
        'corosync_service_consumer_backlog_events{service_name="jobs",consumer="mail"} 7',
        'corosync_service_consumer_backlog_ratio{service_name="jobs",consumer="mail"} 0.25',
        'corosync_service_unknown_calls_total{service_name="jobs"} 5',
        'corosync_service_size_limit_bytes{service_name="jobs"} 268435456',
      ]),
    );
  });

  it.each([
    ["loss", 1],
    ["restart", 0],
  ] as const)("give a service's problem of the kind %s the loss flag %i", async (kind, flag) => {
    const services = [serviceStatus({ problems: [{ kind, text: "The newest state may be lost." }] })];
    expect(await samples(cluster({ services }), "corosync_service_loss")).toEqual([
      `corosync_service_loss_reported{service_name="jobs"} ${flag}`,
    ]);
  });

  it("do not count a restore as a problem", async () => {
    const services = [serviceStatus({ problem: "A backup was restored.", isInformation: true })];
    expect(await samples(cluster({ services }), "corosync_service_problem")).toEqual([
      'corosync_service_problem{service_name="jobs"} 0',
    ]);
  });

  it.each(["grafana/corosync.json", "prometheus/corosync-alerts.yml"])(
    "include all that %s names",
    async (file) => {
      const text = readFileSync(new URL(`../../${file}`, import.meta.url), "utf8");
      const shown = [...text.matchAll(/\b(?:ha_cluster_)?corosync_[a-z_]+/g)].map(([name]) => name);
      const keys = [...STATUS_KEYS.single, ...STATUS_KEYS.ofLink(2, 0)];
      const { links, statistics, pauses } = statusFromMaps(1, new Map(keys.map((key) => [key, 1])), 1);
      const quarantines = [{ kind: "quarantined", harm: "stalls", nodeIds: [2], ms: 5000 }];
      const state = cluster({ links, statistics, pauses, quarantines, services: [JOBS] });
      const reported = (await metricsText(state)).matchAll(/^(\w+)/gm);
      expect(shown.length).toBeGreaterThan(10);
      expect([...reported].map(([, name]) => name)).toEqual(expect.arrayContaining(shown));
    },
  );

  it("contain only corosync_up 0 when the daemon does not respond", async () => {
    expect((await metricsText(null)).split("\n").filter((line) => !line.startsWith("#"))).toEqual([
      "corosync_up 0",
      "",
    ]);
  });
});
