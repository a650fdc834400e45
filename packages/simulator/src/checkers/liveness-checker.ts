import type { TotemConfig } from "@corosync/totem";
import type { Profile } from "../profile.ts";
import type { Scheduler } from "../runtime/scheduler.ts";
import { Violation } from "./violation.ts";

/** How long an idle ring is watched. */
const IDLE_MS = 2000;
/** Faults that are no longer than this in sum cannot justify a quarantine (spec totem 6.8). */
const HARMLESS_MS = 8000;
/** The length of a self-quarantine, as spec totem 6.8 promises it: this many failovers, each of at least this time. */
const SILENT_FAILOVERS = 3;
const FAILOVER_MIN_MS = 4000;

/** The parts of a cluster that these checks use. */
export interface WatchedCluster {
  readonly ids: readonly number[];
  /** The ring settings of the living nodes. */
  readonly ringConfigs: readonly Pick<
    TotemConfig,
    "tokenTimeoutMs" | "consensusMs" | "joinMs" | "holdMs" | "mergeMs" | "failureTimeoutMs" | "quarantineMs"
  >[];
  readonly nodes: readonly {
    readonly pausedForMs: number;
    readonly stalledForMs?: number;
    readonly clients: readonly WatchedClient[];
  }[];
  node(id: number): {
    readonly totem: {
      readonly separations: ReadonlyMap<number, { readonly kind: string }>;
      readonly state: string;
      readonly ringId: { readonly sequence: number };
    };
  };
  isOneRing(ids: readonly number[]): boolean;
  describeStates(): string;
  /** The time that knet needs to bring a working link up, or 0 without knet. */
  readonly linkUpMs: number;
  readonly context: {
    readonly faultsMs: number;
    readonly scheduler: Pick<Scheduler, "nowMs" | "runUntil">;
    readonly profile: Pick<Profile, "clockSkew" | "delayMs" | "jitterMs">;
    readonly checks: {
      readonly rings: {
        readonly tokens: { readonly passed: number };
        readonly order: { readonly messages: number };
      };
    };
  };
}

interface WatchedClient {
  readonly gone: boolean;
  readonly group: object | null;
  send(bytes: number, count: number): void;
}

/** Whether a node is staying in a ring of its own (spec totem 6.8). */
export function isAnyAlone(cluster: WatchedCluster): boolean {
  return cluster.ids.some((id) => {
    const { separations } = cluster.node(id).totem;
    return separations.size > 0 && [...separations.values()].some(({ kind }) => kind === "alone");
  });
}

/** The time for which the nodes that are kept out now may stay out. The injected faults must justify a quarantine. */
function keptOutMs(cluster: WatchedCluster): number {
  const { ids, ringConfigs, context } = cluster;
  const separations = ids.flatMap((id) => [...cluster.node(id).totem.separations.values()]);
  const failoversMs = ringConfigs.map((config) => config.tokenTimeoutMs + config.consensusMs);
  const failoverMs = Math.max(FAILOVER_MIN_MS, ...failoversMs);
  if (separations.some(({ kind }) => kind === "withdrawn")) return SILENT_FAILOVERS * failoverMs;
  if (isAnyAlone(cluster)) return failoverMs;
  if (separations.length === 0 || context.faultsMs <= HARMLESS_MS) return 0;
  return Math.max(...ringConfigs.map((config) => config.quarantineMs));
}

/** Whether a state is reached by `endMs`. One quarantine, self-quarantine or stay alone extends that time. */
async function reaches(cluster: WatchedCluster, endMs: number, done: () => boolean): Promise<boolean> {
  const { scheduler, profile } = cluster.context;
  const keptOutBeforeMs = keptOutMs(cluster);
  // A stay in a ring of a node's own can begin and end within the wait.
  let stayMs = 0;
  const watch = (): boolean => {
    if (stayMs === 0 && isAnyAlone(cluster)) stayMs = keptOutMs(cluster);
    return done();
  };
  if (done() || (await scheduler.runUntil(endMs, watch))) return true;
  const extraMs = Math.max(keptOutBeforeMs, stayMs, keptOutMs(cluster));
  if (extraMs === 0) return false;
  // The last fault and the end of the quarantine are each noticed at the end of a probe interval (spec totem 6.8).
  const tokenMs = Math.max(...cluster.ringConfigs.map((config) => config.tokenTimeoutMs));
  const probeIntervalMs = Math.max(200, Math.min(500, tokenMs / 10), 40 * cluster.ids.length);
  return scheduler.runUntil(endMs + (extraMs + 2 * probeIntervalMs) * (1 + 2 * profile.clockSkew), done);
}

/** L1: each component becomes one ring within the time that the membership protocol needs at most. */
export async function formed(
  cluster: WatchedCluster,
  components: readonly (readonly number[])[],
): Promise<void> {
  const done = (): boolean => components.every((ids) => cluster.isOneRing(ids));
  const boundMs = formationBoundMs(cluster);
  if (await reaches(cluster, cluster.context.scheduler.nowMs + boundMs, done)) return;
  const wanted = components.map((ids) => ids.join("+")).join(" and ");
  throw new Violation(
    "L1",
    `no ring of ${wanted} after ${Math.round(boundMs)} ms: ${cluster.describeStates()}`,
  );
}

/**
 * Returns the bound for L1 (spec totem 19). It allows a token timeout, a consensus timeout for each node that may be
 * declared failed and for the final agreement, and some join timeouts. It adds time for slow clocks, paused nodes, and
 * the synchronization with the messages that waited for it.
 */
function formationBoundMs({ ids, ringConfigs, nodes, linkUpMs, context }: WatchedCluster): number {
  const most = (name: "tokenTimeoutMs" | "consensusMs" | "joinMs") =>
    Math.max(...ringConfigs.map((config) => config[name]));
  const protocolMs = most("tokenTimeoutMs") + (ids.length + 2) * most("consensusMs") + 10 * most("joinMs");
  const sleepMs = Math.max(0, ...nodes.map((node) => Math.max(node.pausedForMs, node.stalledForMs ?? 0)));
  return protocolMs * (1 + 2 * context.profile.clockSkew) + sleepMs + linkUpMs + 2000;
}

/**
 * L5: once the network is whole, all nodes form one ring within twice the sum of the token, consensus and merge
 * timeouts, whatever their programs send meanwhile.
 * @param wholeSinceMs when the last fault ended
 */
export async function merged(cluster: WatchedCluster, wholeSinceMs: number, limitFactor = 1): Promise<void> {
  const { scheduler, profile } = cluster.context;
  const timeoutsMs = cluster.ringConfigs.map((one) => one.tokenTimeoutMs + one.consensusMs + one.mergeMs);
  const boundMs = limitFactor * 2 * Math.max(...timeoutsMs) * (1 + 2 * profile.clockSkew);
  const done = (): boolean => cluster.isOneRing(cluster.ids);
  const endMs = Math.max(scheduler.nowMs, wholeSinceMs + boundMs);
  if (await reaches(cluster, endMs, done)) return;
  throw new Violation(
    "L5",
    `no ring of all nodes ${Math.round(endMs - wholeSinceMs)} ms after the last fault: ${cluster.describeStates()}`,
  );
}

/** L2: idle rings that can hear each other begin to merge within the hold timeout plus the merge timeout. */
export async function merging(cluster: WatchedCluster, ids: readonly number[]): Promise<void> {
  const { scheduler, profile } = cluster.context;
  const rings = new Map(ids.map((id) => [id, cluster.node(id).totem.ringId.sequence]));
  const moved = (id: number): boolean => {
    const { state, ringId } = cluster.node(id).totem;
    return state !== "operational" || ringId.sequence !== rings.get(id);
  };
  const flightMs = profile.delayMs + profile.jitterMs;
  const boundMs =
    Math.max(...cluster.ringConfigs.map(({ holdMs, mergeMs }) => holdMs + mergeMs)) *
      (1 + 2 * profile.clockSkew) +
    (ids.length + 4) * flightMs +
    cluster.linkUpMs +
    1;
  if (await reaches(cluster, scheduler.nowMs + boundMs, () => ids.some(moved))) return;
  throw new Violation(
    "L2",
    `rings did not begin to merge within ${Math.round(boundMs)} ms: ${cluster.describeStates()}`,
  );
}

/** L3: an idle ring passes its token once in a hold interval. */
export async function staysIdle(cluster: WatchedCluster): Promise<void> {
  const { scheduler, checks, profile } = cluster.context;
  // With a failure timeout, the token goes round five times within it (spec totem 13.6).
  const holdMs = Math.min(
    ...cluster.ringConfigs.flatMap(({ holdMs, failureTimeoutMs }) => [
      holdMs,
      failureTimeoutMs / 5 || holdMs,
    ]),
  );
  const { tokens } = checks.rings;
  const tokensBefore = tokens.passed;
  await scheduler.runUntil(scheduler.nowMs + IDLE_MS);
  const rotations = (tokens.passed - tokensBefore) / cluster.ids.length;
  const most = (IDLE_MS * (1 + 2 * profile.clockSkew)) / holdMs + 2;
  if (rotations > most)
    throw new Violation("L3", `the idle ring makes ${rotations} rotations in ${IDLE_MS} ms, ${most} at most`);
}

/** L3: an idle ring wakes up when a client sends a message. This is skipped if no client is in a group. */
export async function wakesUp(cluster: WatchedCluster): Promise<void> {
  const { scheduler, checks, profile } = cluster.context;
  const { order } = checks.rings;
  const client = cluster.nodes
    .flatMap(({ clients }) => clients)
    .find(({ gone, group }) => !gone && group !== null);
  if (client === undefined) return;
  const messagesBefore = order.messages;
  client.send(100, 3);
  const wakeMs = (cluster.ids.length + 2) * (profile.delayMs + profile.jitterMs) + 1;
  if (await scheduler.runUntil(scheduler.nowMs + wakeMs, () => order.messages > messagesBefore)) return;
  throw new Violation("L3", `the idle ring lets a message wait for more than ${wakeMs} ms`);
}
