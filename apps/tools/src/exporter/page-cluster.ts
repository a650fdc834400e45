import { type NodeStatus, nameOrAddress } from "@corosync/client/internal";
import { MAX_LINKS } from "@corosync/support/defaults";
import { describeQuarantine, keptOutNodes } from "@corosync/virtual-synchrony/internal";
import { ringIdText } from "../quorumtool/report.ts";
import type { PageCluster, PageLink, PageNode, Sample } from "./page-state.ts";

/** Makes the page's view of a cluster. */
export function pageCluster(state: NodeStatus): PageCluster {
  const own = state.nodes.find(({ nodeId }) => nodeId === state.nodeId)?.votes ?? null;
  const { registered, name, votes, castsVote } = own?.device ?? { registered: false };
  return {
    name: state.clusterName,
    transport: state.transport,
    quorate: state.quorate === true,
    ringId: state.ringId === null ? "" : ringIdText(state.ringId),
    nodes: state.nodes.map((node) => ({
      nodeId: node.nodeId,
      name: nameOrAddress(node),
      isLocal: node.nodeId === state.nodeId,
      isMember: node.isMember,
      votes: node.votes?.votes ?? null,
      ...quarantineOf(node.nodeId, state),
      links: node.nodeId === state.nodeId ? [] : linksTo(node, state),
    })),
    services: state.services,
    votes: own && {
      present: own.totalVotes,
      expected: own.expectedVotes,
      needed: own.quorum,
      device: registered ? { name: name!, votes: votes!, casts: castsVote! } : null,
    },
  };
}

function quarantineOf(nodeId: number, state: NodeStatus): Pick<PageNode, "quarantine"> {
  const report = state.quarantines?.find((one) => keptOutNodes(one, state.nodeId).includes(nodeId));
  const names = new Map(state.nodes.map((node) => [node.nodeId, nameOrAddress(node)]));
  const name = (id: number) => names.get(id) || `node ${id}`;
  return report === undefined ? {} : { quarantine: describeQuarantine(report, name, name(state.nodeId)) };
}

function linksTo({ nodeId, addresses }: NodeStatus["nodes"][number], { links }: NodeStatus): PageLink[] {
  return addresses.map(({ link, used, configured }) => {
    const {
      connected = null,
      latencyMs = null,
      roundTripMs = null,
      lossPercent = null,
    } = links.find((one) => one.nodeId === nodeId && one.link === link) ?? {};
    // The daemon keeps the last latency of a link that is down.
    return {
      link,
      address: used ?? configured,
      connected,
      latencyMs: connected === false ? null : (roundTripMs ?? latencyMs),
      lossPercent,
    };
  });
}

/** A reading, and when it was made. */
export interface TimedState {
  readonly timeMs: number;
  readonly state: NodeStatus;
}

/** Computes the ring's activity between two readings. A rate is null if its counter was reset. */
export function sampleBetween(before: TimedState, after: TimedState): Sample {
  const seconds = (after.timeMs - before.timeMs) / 1000;
  const rate = (key: keyof NodeStatus["statistics"]) => {
    const now = after.state.statistics[key] ?? null;
    const then = before.state.statistics[key];
    return now === null || then === undefined || now < then || seconds <= 0 ? null : (now - then) / seconds;
  };
  const others = after.state.nodes.filter(
    ({ nodeId, isMember }) => isMember && nodeId !== after.state.nodeId,
  );
  const links = others.flatMap((node) => linksTo(node, after.state));
  const linkCount = Math.min(MAX_LINKS, Math.max(0, ...links.map(({ link }) => link + 1)));
  return {
    timeMs: after.timeMs,
    sentPerSecond: rate("srp.mcast_tx"),
    receivedPerSecond: rate("srp.mcast_rx"),
    resentPerSecond: rate("srp.mcast_retx"),
    // The daemon's mean rotation time covers the last 100 tokens. That mean climbs for up to a minute after the ring
    // becomes idle, and keeps its last value when the token is lost, so it is misleading in a chart.
    tokensPerSecond: rate("srp.orf_token_rx"),
    latencyMs: Array.from({ length: linkCount }, (_, link) => {
      const latencies = links.filter((one) => one.link === link).flatMap(({ latencyMs }) => latencyMs ?? []);
      return latencies.length === 0 ? null : Math.max(...latencies);
    }),
  };
}
