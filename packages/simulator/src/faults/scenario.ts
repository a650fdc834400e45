import { QUORUM_DEFAULTS } from "@corosync/support/defaults";
import { Violation } from "../checkers/violation.ts";
import type { Cluster } from "../cluster.ts";
import type { Sites } from "../network/sites.ts";
import type { QuorumSettings } from "../node/quorum-settings.ts";
import type { SimulatedNode } from "../node/simulated-node.ts";
import { PROFILES, type Profile } from "../profile.ts";
import type { TraceEvent, TraceReader } from "../runtime/trace.ts";
import { runSimulation } from "../simulation.ts";
import type { Workload } from "../workloads/workload.ts";
import type { Fault } from "./fault.ts";
import { QuorumArbiter } from "./quorum-arbiter.ts";

/** When the faults of a scenario begin. By then the ring has formed and all links are up. */
export const FAULT_MS = 15_000;
const JOIN_MS = 10_000;
const SEND_INTERVAL_MS = 10;
const OUTAGE_MS = 1000;
/** The interval at which the nodes' quorum is compared. */
const SAMPLE_MS = 10;
/** What the bound on an excluded node's quorum allows for the drift of clocks, and for forming its ring. */
const BOUND_ALLOWANCE = 1.1;

/** A cluster with Corosync's default timeouts, in which programs watch what faults do to their messages. */
export interface Scenario {
  /** The number of nodes. Default 3. */
  readonly nodeCount?: number;
  /** The differences from a calm network without load. */
  readonly profile?: Partial<Profile>;
  /** The nodes with the timing of C, instead of the first `profile.cTiming`. */
  readonly cTimingIds?: readonly number[];
  readonly sites?: Sites;
  /** With `deviceVotes`, each node has a quorum device that decides like `ffsplit`. */
  readonly quorum?: QuorumSettings;
  /** How long that device takes to answer after a membership change. Default 0. */
  readonly deviceDelayMs?: number;
  readonly faults: readonly Fault[];
  /** How long the run goes on after `FAULT_MS`, in seconds. */
  readonly seconds: number;
  /** The nodes on which a program sends. Default: node 1. */
  readonly senders?: readonly number[];
  /** The nodes on which a program only receives. Default: none. */
  readonly receivers?: readonly number[];
  /** The time between a program's messages, and their length. Default 10 ms and 8 bytes. */
  readonly sendIntervalMs?: number;
  readonly messageBytes?: number;
  /** The time within which all programs send, by default the interval. The ring is idle for the rest, and runs faster. */
  readonly sendSpreadMs?: number;
  /** The seed, which also selects the link mode of knet. The default selects "passive". */
  readonly seed?: number;
  /** Selects another timing of the same scenario: other random numbers, and another phase of the senders. */
  readonly noise?: number;
  /** Multiplies the time limits L5, U1 and U2, so that a case that is known to be slow runs to its end. Default 1. */
  readonly limitFactor?: number;
  /** As in `SimulationOptions`. */
  readonly maxEvents?: number;
}

/** What happened from `FAULT_MS` on. Times count from then, in milliseconds. */
export interface ScenarioOutcome {
  /** The longest time for which a program had sent a message and got none of its own back. */
  readonly stallMs: number;
  /** The same, counting only the time for which its node had a ring of one. */
  readonly aloneStallMs: number;
  /** The periods of more than a second in which programs sent, but none got its own message back with quorum. */
  readonly outages: readonly { readonly atMs: number; readonly ms: number }[];
  /** The nodes that lost quorum, or that a quorate ring excluded, while their daemon ran. Pacemaker fences those. */
  readonly lostQuorum: ReadonlySet<number>;
  /** For each sender, the longest time in which it got none of its messages back with quorum. A watchdog limits it. */
  readonly withoutServiceMs: ReadonlyMap<number, number>;
  /** For each sender, the sum of such times, less its interval. Only those of more than a second count. */
  readonly downtimeMs: ReadonlyMap<number, number>;
  /** The median time after which a program got its own message back. */
  readonly medianDelayMs: number;
  /** The messages that the programs received, summed over all programs. */
  readonly deliveries: number;
  /** Whether a message was delivered before `FAULT_MS`. A program that has yet to join its group measures no pauses. */
  readonly hadStarted: boolean;
  /** For how long a running node was quorate although a later quorate ring had excluded it. */
  readonly bothQuorateMs: number;
  /** The C nodes for which that time exceeded the bound F6. For one of our nodes, that is a violation. */
  readonly staleCNodes: readonly number[];
  /** The rings that nodes installed, in order. */
  readonly rings: readonly { readonly atMs: number; readonly nodeId: number; readonly members: string }[];
  readonly log: readonly { readonly atMs: number; readonly nodeId: number; readonly text: string }[];
  /** The packets that one node sent, on average. */
  readonly packetsPerNode: number;
  /** The tokens that nodes received, and those that they sent again. */
  readonly tokens: number;
  readonly tokenRetransmissions: number;
  /** How long after the end of the scenario, which ends all faults, the nodes had one ring. */
  readonly mergeMs: number;
}

/**
 * Runs a scenario under all checkers of the simulator. Then it ends all faults, and checks that the nodes form one ring
 * while the programs continue to send.
 * @throws Violation when a checker finds one
 */
export async function runScenario(scenario: Scenario, reader?: TraceReader): Promise<ScenarioOutcome> {
  const { nodeCount = 3, faults, seconds, seed = 1, noise = 0, sites, quorum, cTimingIds } = scenario;
  const observer = new Observer(scenario);
  const { violation } = await runSimulation({
    seed,
    noise,
    nodeCount,
    durationMs: FAULT_MS + seconds * 1000,
    profile: { ...PROFILES.calm, load: 0, ...scenario.profile },
    faults,
    // A ring of C nodes alone is only a reference, and its merge is not ours to check.
    settles: (cTimingIds?.length ?? scenario.profile?.cTiming) === nodeCount ? "nothing" : "ring",
    limitFactor: scenario.limitFactor,
    maxEvents: scenario.maxEvents,
    workload: observer,
    check: (event) => observer.record(event),
    ...(cTimingIds && { cTimingIds }),
    ...(sites && { sites }),
    ...(quorum && { quorum }),
    ...(reader && { reader }),
  });
  // This comes first, because callers excuse some other violations in a ring with C nodes.
  const staleCNodes = observer.checkStaleQuorum();
  if (violation !== null) throw violation;
  return { ...observer.outcome, staleCNodes };
}

/** The program on one incarnation of a node. */
interface Program {
  readonly node: SimulatedNode;
  readonly pid: number;
  /** When it sent the messages that it has not got back, the oldest first. */
  readonly sentMs: number[];
  waitsSinceMs: number;
}

class Observer implements Workload {
  readonly outcome = {
    stallMs: 0,
    aloneStallMs: 0,
    outages: [] as ScenarioOutcome["outages"][number][],
    lostQuorum: new Set<number>(),
    withoutServiceMs: new Map<number, number>(),
    downtimeMs: new Map<number, number>(),
    packetsPerNode: 0,
    medianDelayMs: 0,
    deliveries: 0,
    hadStarted: false as boolean,
    bothQuorateMs: 0,
    rings: [] as ScenarioOutcome["rings"][number][],
    log: [] as ScenarioOutcome["log"][number][],
    tokens: 0,
    tokenRetransmissions: 0,
    mergeMs: 0,
  } satisfies Omit<ScenarioOutcome, "staleCNodes">;
  /** For how long each node has been quorate since its exclusion, and the longest such time of each node. */
  #excludedMs = new Map<number, number>();
  readonly #longestExcludedMs = new Map<number, number>();
  readonly #programs = new Map<number, Program>();
  readonly #delaysMs: number[] = [];
  /** Since when each node that has left the others has had a ring of one. */
  readonly #aloneSinceMs = new Map<number, number>();
  /** The nodes whose present daemon has had quorum. */
  readonly #hadQuorum = new Set<number>();
  /** When each sender last got a message back with quorum. */
  readonly #servedMs = new Map<number, number>();
  #packetsBeforeFaults = 0;
  #pids = 0;
  /** When the first message was sent since one came back on a node with quorum. */
  #outageSinceMs: number | null = null;
  /** When the scenario ended. What happens later does not count for the outcome. */
  #endedMs: number | null = null;
  #cluster!: Cluster;
  readonly #scenario: Scenario;

  constructor(scenario: Scenario) {
    this.#scenario = scenario;
  }

  /**
   * Checks the bound on an excluded node's quorum, and returns the C nodes that exceeded it.
   * @throws Violation if one of our nodes did
   */
  checkStaleQuorum(): readonly number[] {
    const { quorum } = this.#scenario;
    // With two_node, both sides of a partition are meant to be quorate.
    if (quorum?.switches.has("two_node") || this.#longestExcludedMs.size === 0) return [];
    const { ringConfigs, context } = this.#cluster;
    const deviceMs = quorum?.deviceVotes === undefined ? 0 : QUORUM_DEFAULTS.device.sync_timeout;
    const boundMs =
      deviceMs + Math.max(...ringConfigs.map((one) => 2 * one.tokenTimeoutMs + one.consensusMs));
    const stale = [...this.#longestExcludedMs].filter(([, ms]) => ms > BOUND_ALLOWANCE * boundMs);
    for (const [nodeId, ms] of stale)
      if (nodeId > context.profile.cNodes && !context.cTimingIds.includes(nodeId))
        throw new Violation(
          "F6",
          `node ${nodeId} is quorate for ${ms} ms after its exclusion, but the bound is ${boundMs} ms`,
        );
    return stale.map(([nodeId]) => nodeId);
  }

  engines(): [] {
    return [];
  }

  start(cluster: Cluster): void {
    const {
      senders = [1],
      receivers = [],
      sendIntervalMs = SEND_INTERVAL_MS,
      sendSpreadMs = sendIntervalMs,
      messageBytes = 8,
      noise = 0,
    } = this.#scenario;
    const { scheduler } = cluster.context;
    this.#cluster = cluster;
    const every = (firstMs: number, intervalMs: number, work: () => void): void =>
      scheduler.queue.after(firstMs, () => {
        scheduler.settlePromises();
        work();
        every(intervalMs, intervalMs, work);
      });
    for (const [i, nodeId] of senders.entries()) {
      // Multiples of the golden ratio spread evenly.
      const phaseMs = (((i + noise) * 0.618) % 1) * sendSpreadMs;
      every(JOIN_MS + phaseMs, sendIntervalMs, () => this.#clientOf(nodeId)?.send(messageBytes, 1));
    }
    for (const nodeId of receivers) every(JOIN_MS, 500, () => this.#clientOf(nodeId));
    if (this.#scenario.quorum?.deviceVotes !== undefined) {
      const arbiter = new QuorumArbiter(cluster, this.#scenario.deviceDelayMs ?? 0);
      every(JOIN_MS, 1000, () => arbiter.tick());
    }
    scheduler.queue.after(FAULT_MS, () => {
      for (const { totem } of cluster.nodes) totem.clearCounters();
      this.#packetsBeforeFaults = cluster.context.counts.packets;
      this.#sampleQuorum();
    });
  }

  /** Returns the client of a node's program, and starts the program if the node has restarted. */
  #clientOf(nodeId: number): SimulatedNode["clients"][number] | undefined {
    const node = this.#cluster.node(nodeId);
    const program = this.#programs.get(nodeId);
    // A program is paused with its node, and does not wait meanwhile.
    if (node.paused && program !== undefined) program.waitsSinceMs = this.#cluster.context.scheduler.nowMs;
    if (!node.alive || node.paused) return undefined;
    if (program?.node !== node) {
      this.#programs.set(nodeId, { node, pid: ++this.#pids, sentMs: [], waitsSinceMs: 0 });
      node.connect(this.#pids, "observer");
    }
    return node.clients.find(({ pid }) => pid === this.#programs.get(nodeId)!.pid);
  }

  #sampleQuorum(): void {
    if (this.#endedMs !== null) return;
    const { nodes, context } = this.#cluster;
    const quorate = nodes.filter(
      ({ alive, paused, executive }) => alive && !paused && executive.quorum.quorate,
    );
    const excludes = ({ executive: { quorum } }: SimulatedNode, other: SimulatedNode): boolean =>
      quorum.ringId.sequence > other.executive.quorum.ringId.sequence && !quorum.view.includes(other.nodeId);
    const excluded = quorate.filter((other) => quorate.some((one) => excludes(one, other)));
    if (excluded.length > 0) this.outcome.bothQuorateMs += SAMPLE_MS;
    this.#excludedMs = new Map(
      excluded.map(({ nodeId }) => [nodeId, (this.#excludedMs.get(nodeId) ?? 0) + SAMPLE_MS]),
    );
    for (const [nodeId, ms] of this.#excludedMs)
      this.#longestExcludedMs.set(nodeId, Math.max(ms, this.#longestExcludedMs.get(nodeId) ?? 0));
    context.scheduler.queue.after(SAMPLE_MS, () => this.#sampleQuorum());
  }

  record({ nowMs, nodeId, kind, text, facts }: TraceEvent): void {
    if (this.#endedMs !== null) return;
    const atMs = nowMs - FAULT_MS;
    const program = this.#programs.get(nodeId);
    if (kind === "send" && program !== undefined) {
      if (atMs >= 0) this.#outageSinceMs ??= nowMs;
      if (program.sentMs.push(nowMs) === 1) program.waitsSinceMs = nowMs;
    } else if (facts?.type === "delivery" && program !== undefined) {
      if (atMs >= 0) this.outcome.deliveries++;
      else this.outcome.hadStarted = true;
      const isOwn = facts.senderNodeId === nodeId && facts.senderPid === program.pid;
      if (isOwn) this.#noteOwnMessage(program, nowMs);
    } else if (kind === "start") this.#hadQuorum.delete(nodeId);
    else if (facts?.type === "quorum") this.#noteQuorum(nodeId, facts.quorate, facts.members, atMs);
    else if (atMs >= 0 && facts?.type === "ring") this.#noteRing(nodeId, facts.members, nowMs);
    else if (atMs >= 0 && kind === "log") this.outcome.log.push({ atMs, nodeId, text });
  }

  #noteOwnMessage(program: Program, nowMs: number): void {
    const sentMs = program.sentMs.shift()!;
    this.#noteWait(program, nowMs);
    if (nowMs < FAULT_MS) return;
    this.#delaysMs.push(nowMs - sentMs);
    if (!program.node.executive.quorum.quorate) return;
    this.#endOutage(nowMs);
    this.#noteService(program.node.nodeId, nowMs);
  }

  #noteRing(nodeId: number, members: readonly number[], nowMs: number): void {
    this.outcome.rings.push({ atMs: nowMs - FAULT_MS, nodeId, members: members.join(" ") });
    if (members.length > 1) this.#aloneSinceMs.delete(nodeId);
    else if (!this.#aloneSinceMs.has(nodeId)) this.#aloneSinceMs.set(nodeId, nowMs);
  }

  #noteQuorum(nodeId: number, quorate: boolean, members: readonly number[], atMs: number): void {
    if (quorate) this.#hadQuorum.add(nodeId);
    if (atMs < 0) return;
    for (const id of this.#hadQuorum) {
      const isLost = quorate ? !members.includes(id) : id === nodeId;
      if (isLost && this.#cluster.node(id).alive) this.outcome.lostQuorum.add(id);
    }
  }

  #noteService(nodeId: number, nowMs: number): void {
    const { withoutServiceMs, downtimeMs } = this.outcome;
    const ms = nowMs - (this.#servedMs.get(nodeId) ?? FAULT_MS);
    withoutServiceMs.set(nodeId, Math.max(ms, withoutServiceMs.get(nodeId) ?? 0));
    const lateMs = ms - (this.#scenario.sendIntervalMs ?? SEND_INTERVAL_MS);
    downtimeMs.set(nodeId, (downtimeMs.get(nodeId) ?? 0) + (lateMs > OUTAGE_MS ? lateMs : 0));
    this.#servedMs.set(nodeId, nowMs);
  }

  #endOutage(nowMs: number): void {
    const sinceMs = this.#outageSinceMs ?? nowMs;
    const ms = nowMs - sinceMs;
    if (ms > OUTAGE_MS) this.outcome.outages.push({ atMs: sinceMs - FAULT_MS, ms });
    this.#outageSinceMs = null;
  }

  #noteWait(program: Program, nowMs: number): void {
    const { outcome } = this;
    if (nowMs >= FAULT_MS) outcome.stallMs = Math.max(outcome.stallMs, nowMs - program.waitsSinceMs);
    const aloneSinceMs = this.#aloneSinceMs.get(program.node.nodeId) ?? nowMs;
    const aloneMs = nowMs - Math.max(program.waitsSinceMs, aloneSinceMs);
    outcome.aloneStallMs = Math.max(outcome.aloneStallMs, aloneMs);
    program.waitsSinceMs = nowMs;
  }

  end(): void {
    const { outcome } = this;
    const { nowMs } = this.#cluster.context.scheduler;
    this.#endedMs = nowMs;
    this.#endOutage(nowMs);
    for (const nodeId of this.#scenario.senders ?? [1]) this.#noteService(nodeId, nowMs);
    for (const program of this.#programs.values()) {
      if (!program.node.alive || program.sentMs.length === 0) continue;
      this.#noteWait(program, nowMs);
      for (const sentMs of program.sentMs) this.#delaysMs.push(nowMs - sentMs);
    }
    outcome.medianDelayMs = this.#delaysMs.sort((a, b) => a - b)[this.#delaysMs.length >> 1] ?? 0;
    const { context, nodes } = this.#cluster;
    outcome.packetsPerNode = (context.counts.packets - this.#packetsBeforeFaults) / nodes.length;
    for (const { totem } of nodes) {
      outcome.tokens += totem.counters.orf_token_rx;
      outcome.tokenRetransmissions += totem.counters.token_retx;
    }
  }

  async settled({ context: { scheduler } }: Cluster): Promise<void> {
    this.outcome.mergeMs = scheduler.nowMs - (this.#endedMs ?? scheduler.nowMs);
  }
}
