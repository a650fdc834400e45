import { isDeepStrictEqual } from "node:util";
import type { DetailedServiceStatus, QuorumChange } from "@corosync/client";
import { type NodeStatus, nameOrAddress } from "@corosync/client/internal";
import { MAX_LINKS } from "@corosync/support/defaults";
import { describeQuarantine, keptOutNodes } from "@corosync/virtual-synchrony/internal";
import { ringIdText } from "../quorumtool/report.ts";
import type { PageCluster, PageLink, PageNode, Sample } from "./page-state.ts";

/**
 * Whether a status describes one moment. Its members, votes and quorum come from separate requests, and the daemon does
 * not change them all at once. So a status that is read during a change can be quorate with 1 of 3 votes.
 * @param quorum the latest event of the quorum service, taken after the status was read; null if there is no subscription
 */
export function isOneState(state: NodeStatus, quorum: QuorumChange | null): boolean {
  if (state.settings["quorum.provider"] !== "corosync_votequorum") return true;
  const own = ownVotes(state);
  if (own === null) return false;
  const members = state.nodes.filter(({ isMember }) => isMember);
  const deviceVotes = own.device.castsVote ? own.device.votes : 0;
  if (own.totalVotes !== members.reduce((sum, { votes }) => sum + (votes?.votes ?? 0), deviceVotes))
    return false;
  if (quorum === null) return true;
  return (
    quorum.quorate === state.quorate &&
    isDeepStrictEqual(quorum.ringId, state.ringId) &&
    isDeepStrictEqual(new Set(quorum.view), new Set(members.map(({ nodeId }) => nodeId)))
  );
}

function ownVotes({ nodes, nodeId }: NodeStatus): NodeStatus["nodes"][number]["votes"] {
  return nodes.find((node) => node.nodeId === nodeId)?.votes ?? null;
}

/** Makes the page's view of a cluster. */
export function pageCluster(state: NodeStatus): Omit<PageCluster, "services"> {
  const own = ownVotes(state);
  const { registered, name, votes, castsVote } = own?.device ?? { registered: false };
  return {
    name: state.clusterName,
    transport: state.transport,
    quorate: state.quorate,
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
    votes: own && {
      present: own.totalVotes,
      expected: own.expectedVotes,
      needed: own.quorum,
      waitForAll: own.waitForAll,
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
  readonly state: NodeStatus<DetailedServiceStatus>;
}

/** Returns the rate of a counter, or null if the counter is missing or was reset. */
export function ratePerSecond(
  then: number | undefined,
  now: number | undefined,
  elapsedMs: number,
): number | null {
  if (then === undefined || now === undefined || now < then || elapsedMs <= 0) return null;
  return ((now - then) * 1000) / elapsedMs;
}

/** The sample for a time in which the daemon could not be read. The charts show it as a gap. */
export function emptySample(timeMs: number): Sample {
  const rates = {
    sentPerSecond: null,
    receivedPerSecond: null,
    resentPerSecond: null,
    tokensPerSecond: null,
  };
  return { timeMs, nodeId: null, ...rates, latencyMs: [] };
}

/** Computes the ring's activity between two readings. */
export function sampleBetween(before: TimedState, after: TimedState): Sample {
  const rate = (key: keyof NodeStatus["statistics"]) =>
    ratePerSecond(before.state.statistics[key], after.state.statistics[key], after.timeMs - before.timeMs);
  const others = after.state.nodes.filter(
    ({ nodeId, isMember }) => isMember && nodeId !== after.state.nodeId,
  );
  const links = others.flatMap((node) => linksTo(node, after.state));
  const linkCount = Math.min(MAX_LINKS, Math.max(0, ...links.map(({ link }) => link + 1)));
  return {
    timeMs: after.timeMs,
    nodeId: after.state.nodeId,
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
