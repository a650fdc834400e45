import { inVirtualTime } from "@corosync/support/system";
import type { TotemConfig } from "@corosync/totem";
import { AvailabilityMonitor } from "./checkers/availability-monitor.ts";
import { ClusterChecks } from "./checkers/cluster-checks.ts";
import { settle, settleRing } from "./checkers/convergence.ts";
import { Cluster } from "./cluster.ts";
import { endOf, type Fault } from "./faults/fault.ts";
import { FaultInjector } from "./faults/fault-injector.ts";
import { drawFaults, FIRST_FAULT_MS, sparesALink } from "./faults/fault-schedule.ts";
import { Network } from "./network/network.ts";
import { Separation } from "./network/separation.ts";
import type { Sites } from "./network/sites.ts";
import { type ClusterSettings, configurationText, NO_HEARTBEAT } from "./node/configuration-text.ts";
import { startConfiguration } from "./node/node-configuration.ts";
import {
  describeQuorum,
  drawQuorumSettings,
  PLAIN_QUORUM,
  type QuorumSettings,
} from "./node/quorum-settings.ts";
import type { Profile } from "./profile.ts";
import { Counts } from "./runtime/counts.ts";
import { Scheduler } from "./runtime/scheduler.ts";
import { SeededRandom } from "./runtime/seeded-random.ts";
import { Trace, type TraceEvent, type TraceReader } from "./runtime/trace.ts";
import { CpgWorkload } from "./workloads/cpg-workload.ts";
import { HeartbeatWorkload } from "./workloads/heartbeat-workload.ts";
import { LockWorkload } from "./workloads/lock-workload.ts";
import { ReloadWorkload } from "./workloads/reload-workload.ts";
import { ReplicaWorkload } from "./workloads/replica-workload.ts";
import type { Workload } from "./workloads/workload.ts";

/** The options of a run: the same ones give the same run. */
export interface SimulationOptions {
  readonly seed: number;
  readonly nodeCount: number;
  /** The virtual time during which faults and load occur. Afterwards the cluster has to converge. */
  readonly durationMs: number;
  readonly profile: Profile;
  /** The nodes with the timing of C, instead of the first `profile.cTiming`. */
  readonly cTimingIds?: readonly number[];
  /** The faults to use instead of those drawn from the seed. */
  readonly faults?: readonly Fault[];
  /** Faults in addition to those drawn from the seed. They are ignored if `faults` is set. */
  readonly addedFaults?: readonly Fault[];
  /** The sites of the nodes. By default all are in one. */
  readonly sites?: Sites;
  /** The quorum settings, instead of those of profile and seed. */
  readonly quorum?: QuorumSettings;
  /** Selects different random numbers for the network and the nodes, with the same faults and operations. */
  readonly noise?: number;
  /**
   * What has to recover after `durationMs`: by default the whole cluster, with its services and workloads. With "ring"
   * the run ends as soon as all nodes have one ring.
   */
  readonly settles?: "cluster" | "ring" | "nothing";
  /** Multiplies the time that the nodes have for forming that ring (L5). Default 1. */
  readonly limitFactor?: number | undefined;
  /** The number of events beyond which the run violates "progress". By default there is no limit. */
  readonly maxEvents?: number | undefined;
  /** False if the workload may send for ever, as a service with a repeating timer does. */
  readonly becomesIdle?: boolean;
  /** False keeps the cluster from being split, and from losing a node, once more while it settles. */
  readonly addsFinalFaults?: boolean;
  /** An additional workload, whose services run on all nodes. */
  readonly workload?: Workload;
  readonly reader?: TraceReader;
  /** An additional checker. It is called with every event and throws if it finds a violation. */
  readonly check?: (event: TraceEvent) => void;
}

/** The result of a run. */
export interface SimulationResult {
  readonly traceHash: string;
  /** The violation that ended the run, or null if all properties held. */
  readonly violation: Error | null;
  readonly faults: readonly Fault[];
  /** Those of `faults` that had no effect, because their node was down. */
  readonly skippedFaults: readonly Fault[];
  readonly virtualMs: number;
  /** The number of events that the scheduler ran. */
  readonly events: number;
  /** The number of delivered messages, summed over all nodes. */
  readonly deliveries: number;
  /** Regular configurations that nodes installed. */
  readonly configurations: number;
  /** The fraction of the time after the first minute in which messages flow; null for a run that is shorter. */
  readonly flow: number | null;
  readonly counts: Counts;
}

/** Runs a cluster and checks it; the same options give the same result. */
export function runSimulation(options: SimulationOptions): Promise<SimulationResult> {
  return inVirtualTime(() => simulate(options));
}

async function simulate(options: SimulationOptions): Promise<SimulationResult> {
  const { seed, nodeCount, durationMs, profile, noise = 0, settles = "cluster" } = options;
  const nodeIds = Array.from({ length: nodeCount }, (_, i) => i + 1);
  const { cTimingIds = nodeIds.slice(0, profile.cTiming) } = options;
  const counts = new Counts();
  const scheduler = new Scheduler(nodeCount, options.maxEvents);
  const trace = new Trace(options.reader ?? null, options.check ?? null);
  // Each part has its own random generator, so that leaving out a fault changes as little else as possible.
  const source = (salt: number): SeededRandom => new SeededRandom(seed ^ salt);
  const start = firstSequences(source(0x3a9), profile);
  const drawn = drawQuorum(source(0x907), profile, nodeIds);
  const quorum = options.quorum ?? drawn;
  const { tokenTimeoutMs, failureTimeoutMs, sendJoinMs } = profile;
  const settings: ClusterSettings = {
    version: 1,
    nodeIds,
    ...drawLinks(source(0x11e7), profile),
    quorum,
    tokenTimeoutMs,
    failureTimeoutMs,
    trustPortUnreachable: profile.trustPortUnreachable > 0,
    sendJoinMs,
    heartbeat: NO_HEARTBEAT,
    resources: [],
  };
  const config = ringConfig(settings, start.sequenceBase);
  const checks = new ClusterChecks(config, nodeIds, quorum);
  const faults = options.faults ?? [
    ...drawFaults(source(0x5eed), profile, nodeIds, durationMs, config.tokenTimeoutMs),
    ...(options.addedFaults ?? []),
  ];
  // Only knet finds the MTU of a path, and none below the minimum of IPv4.
  const hasBlackHole = faults.some(
    (fault) => "passesBytes" in fault && (profile.links === 0 || fault.passesBytes! < 548),
  );
  if (isSteady(profile) && options.sites === undefined && sparesALink(faults) && !hasBlackHole)
    checks.rings.tokenCopiesMin =
      faults.length === 0 ? config.tokenRetransmitsBeforeLossConst : Number.MAX_SAFE_INTEGER;
  const separation = new Separation();
  const network = new Network(
    scheduler.queue,
    source(0x4e7 ^ (noise << 12)),
    profile,
    separation,
    counts,
    trace,
    options.sites,
  );
  const { firstRingSequence } = start;
  const cluster = new Cluster({
    seed: seed ^ (noise << 8),
    scheduler,
    network,
    checks,
    trace,
    counts,
    nodeIds,
    cTimingIds,
    faultsMs: hasPermanentFault(profile) ? durationMs : faults.reduce((sum, { forMs }) => sum + forMs, 0),
    config,
    profile,
    settings,
    firstRingSequence,
    moreEngines: (nodeId) => workloads.flatMap((workload) => workload.engines(nodeId)),
    rollout: (node) => options.workload?.rollout?.(node),
  });
  if (profile.voting > 0) cluster.event(0, "settings", 0, () => describeQuorum(quorum));
  // The caller's workload ends first: a workload of reloads ends with partitions in which nodes die.
  const workloads = [
    ...(options.workload === undefined ? [] : [options.workload]),
    ...workloadsOf(seed, profile, nodeCount),
  ];
  const injector = new FaultInjector(cluster);
  const flow = new AvailabilityMonitor(cluster);
  const cpg = new CpgWorkload(cluster, profile, source(0));
  let violation: Error | null = null;
  try {
    for (const id of nodeIds) await cluster.start(id);
    injector.start(faults);
    scheduler.queue.after(FIRST_FAULT_MS, () => cutPermanently(separation, nodeIds, profile));
    flow.start();
    cpg.start();
    for (const workload of workloads) workload.start(cluster);
    await scheduler.runUntil(durationMs);
    injector.end();
    cpg.end();
    flow.end();
    for (const workload of workloads) workload.end();
    if (settles === "cluster")
      await settle(cluster, options.becomesIdle, options.addsFinalFaults, () =>
        options.workload?.recover?.(cluster),
      );
    if (settles === "ring") await settleRing(cluster, Math.max(0, ...faults.map(endOf)), options.limitFactor);
    if (settles !== "nothing") for (const workload of workloads) await workload.settled(cluster);
  } catch (error) {
    violation = error as Error;
  }
  return {
    traceHash: trace.hash,
    violation,
    faults,
    skippedFaults: injector.skipped,
    virtualMs: scheduler.nowMs,
    events: scheduler.queue.events,
    deliveries: checks.deliveries,
    configurations: checks.configurations,
    flow: flow.fraction,
    counts,
  };
}

function hasPermanentFault({ oneWayNodes, cutPairs, loss }: Profile): boolean {
  return oneWayNodes + cutPairs + loss > 0;
}

/** Makes the cuts of `oneWayNodes` and `cutPairs`, which last to the end of the run. */
function cutPermanently(
  separation: Separation,
  ids: readonly number[],
  { oneWayNodes, cutPairs }: Profile,
): void {
  for (const id of ids.slice(ids.length - oneWayNodes))
    separation.cut(
      ids.filter((other) => other !== id),
      [id],
    );
  for (let i = 0; i < cutPairs; i++) {
    const [one, other] = [ids.slice(2 * i, 2 * i + 1), ids.slice(2 * i + 1, 2 * i + 2)];
    separation.cut(one, other);
    separation.cut(other, one);
  }
}

/** Draws any quorum settings for a run with `voting`. With reloads, it draws only those that all files share. */
function drawQuorum(random: SeededRandom, profile: Profile, nodeIds: readonly number[]): QuorumSettings {
  if (profile.reloads > 0 && random.chance(0.5))
    return { ...PLAIN_QUORUM, switches: new Set(["wait_for_all"]) };
  return profile.voting > 0 && profile.reloads === 0 ? drawQuorumSettings(random, nodeIds) : PLAIN_QUORUM;
}

/** The links of knet, if there are any, and which of them are used; and whether packets are encrypted. */
function drawLinks(
  random: SeededRandom,
  { links, encryption }: Profile,
): Pick<ClusterSettings, "links" | "linkMode" | "encrypted"> {
  const linkMode = random.pick(["passive", "passive", "passive", "active", "rr"] as const);
  return { links, linkMode, encrypted: random.chance(encryption) };
}

/** Returns the initial sequence numbers of all nodes: 0, or values so close to 2^32 that they all pass it. */
function firstSequences(random: SeededRandom, { wrapWithin }: Profile) {
  if (wrapWithin === 0) return { sequenceBase: 0, firstRingSequence: 0 };
  return {
    sequenceBase: 2 ** 32 - 1 - random.below(wrapWithin),
    // Each ring adds 4.
    firstRingSequence: 2 ** 32 - 1 - random.below(Math.min(wrapWithin, 60)),
  };
}

/** Returns the initial ring settings of all nodes. @throws ConfigError if the settings are invalid */
function ringConfig(settings: ClusterSettings, sequenceBase: number): TotemConfig {
  const { totem } = startConfiguration(configurationText(settings), settings.nodeIds[0]!);
  return { ...totem, sequenceBase };
}

/** The workloads that a profile asks for beside processes of CPG. */
function workloadsOf(
  seed: number,
  { heartbeats, locks, reloads, replicas, diskMs }: Profile,
  nodeCount: number,
): readonly Workload[] {
  return [
    ...(heartbeats > 0 ? [new HeartbeatWorkload(seed, (1000 * nodeCount) / heartbeats)] : []),
    ...(locks > 0 ? [new LockWorkload(seed, nodeCount, locks)] : []),
    ...(replicas > 0 ? [new ReplicaWorkload(seed, replicas, { diskMs })] : []),
    ...(reloads > 0 ? [new ReloadWorkload(seed, reloads)] : []),
  ];
}

/** Whether the profile disturbs only single packets. In that case only a lost token may end a ring (L4). */
function isSteady(profile: Profile): boolean {
  const { partitions, cuts, degradations, pauses, slowdowns, clockChanges, fullQueues, crashes, leaves } =
    profile;
  const lasting =
    profile.oneWayNodes + profile.cutPairs + profile.blackouts + profile.kills + profile.rejections;
  const sum =
    partitions +
    cuts +
    degradations +
    pauses +
    slowdowns +
    profile.diskStalls +
    clockChanges +
    fullQueues +
    crashes +
    leaves +
    lasting;
  return sum === 0 && profile.packetMs === 0 && profile.reloads === 0;
}
