import { ConfigError } from "@corosync/config";
import { knetLinks } from "@corosync/config/internal";
import type { ServiceEngine } from "@corosync/engine";
import { TICK_MS } from "@corosync/knet/internal";
import type { TotemConfig } from "@corosync/totem";
import type { ClusterChecks } from "./checkers/cluster-checks.ts";
import { SentMessages } from "./checkers/sent-messages.ts";
import type { Network } from "./network/network.ts";
import { SendQueue } from "./network/send-queue.ts";
import { type ClusterSettings, configurationText } from "./node/configuration-text.ts";
import { NodeClock } from "./node/node-clock.ts";
import { NodeDisk } from "./node/node-disk.ts";
import { ServiceDisk } from "./node/service-disk.ts";
import { type NodeContext, SimulatedNode } from "./node/simulated-node.ts";
import type { Profile } from "./profile.ts";
import type { Counts } from "./runtime/counts.ts";
import type { Scheduler } from "./runtime/scheduler.ts";
import { SeededRandom } from "./runtime/seeded-random.ts";
import type { EventFacts, Trace } from "./runtime/trace.ts";

/** How long the messages of a process may still arrive after it has ended. */
const LATE_MESSAGES_MS = 600_000;

/** The delay before a node restarts after it was shut down or killed. */
const RESTART_MS = 700;

/** The context in which a cluster runs. */
export interface ClusterContext {
  readonly seed: number;
  readonly scheduler: Scheduler;
  readonly network: Network;
  readonly checks: ClusterChecks;
  readonly trace: Trace;
  readonly counts: Counts;
  readonly nodeIds: readonly number[];
  /** The nodes with the timing of C. */
  readonly cTimingIds: readonly number[];
  /** For how long the injected faults last, in sum. */
  readonly faultsMs: number;
  /** The settings with which the rings start. */
  readonly config: TotemConfig;
  readonly profile: Profile;
  /** The initial settings in the files of all nodes. */
  readonly settings: ClusterSettings;
  /** The ring sequence on a node's disk before its first start. */
  readonly firstRingSequence: number;
  /** The engines that a node runs beside Corosync's own. */
  moreEngines(nodeId: number): readonly ServiceEngine[];
  readonly rollout?: NodeContext["rollout"];
}

/**
 * The nodes and their disks. An incarnation of a node is one run of its daemon; the disk persists between incarnations.
 */
export class Cluster {
  readonly ids: readonly number[];
  readonly #nodes = new Map<number, SimulatedNode>();
  readonly #disks: ReadonlyMap<number, NodeDisk>;
  readonly #context: NodeContext;
  #incarnations = 0;

  constructor(readonly context: ClusterContext) {
    this.ids = context.nodeIds;
    const text = configurationText(context.settings);
    this.#disks = new Map(
      this.ids.map((id) => {
        const random = new SeededRandom(Math.imul(context.seed ^ (id << 16) ^ 0xd15c, 0x9e3779b1));
        return [id, new NodeDisk(text, context.firstRingSequence, new ServiceDisk(random))];
      }),
    );
    this.#context = this.#makeContext();
  }

  /** All nodes, including dead ones in their last state. */
  get nodes(): SimulatedNode[] {
    return [...this.#nodes.values()];
  }

  node(id: number): SimulatedNode {
    return this.#nodes.get(id)!;
  }

  /** Begins an incarnation of a node. */
  async start(id: number): Promise<void> {
    const { seed, profile, cTimingIds, network, counts, scheduler } = this.context;
    // Each incarnation has its own random generator, so that one incarnation does not affect the numbers of another.
    const random = new SeededRandom(Math.imul(seed ^ (id << 16) ^ this.#incarnations++, 0x9e3779b1));
    const rate = 1 + (random.next() * 2 - 1) * profile.clockSkew;
    const offsetMs = random.next() * profile.clockOffsetMs;
    if (rate !== 1 || offsetMs !== 0) counts.wrongClocks++;
    const node = new SimulatedNode(id, this.#context, {
      clock: new NodeClock(scheduler.queue, rate, offsetMs),
      sends: new SendQueue(id, network, random, profile.sendFailures, counts),
      random,
      kind: id <= profile.cNodes ? "c" : cTimingIds.includes(id) ? "cTiming" : "ours",
      disk: this.disk(id),
      ringIdWriteMs: profile.ringIdWriteMs,
    });
    this.event(id, "start", node.disk.ringSequence, () => `ring sequence ${node.disk.ringSequence}`);
    await scheduler.hold(async () => {
      await node.start();
      node.packetMs = profile.packetMs;
      this.#nodes.set(id, node);
    });
  }

  /** Restarts a dead node, unless it has been restarted already. */
  restart(node: SimulatedNode): void {
    const { scheduler, counts } = this.context;
    if (this.#nodes.get(node.nodeId) !== node) return;
    counts.restarts++;
    scheduler.settlePromises();
    this.start(node.nodeId).catch((error: unknown) => {
      // The node cannot start until its file is repaired, so try again later.
      if (error instanceof ConfigError) scheduler.queue.after(RESTART_MS, () => this.restart(node));
      else scheduler.fail(error);
    });
  }

  disk(id: number): NodeDisk {
    return this.#disks.get(id)!;
  }

  /** Deletes a node's ring-id file and the files of its services before its next incarnation. */
  forgetRing(id: number): void {
    this.context.counts.amnesias++;
    const disk = this.disk(id);
    disk.ringSequence = 0;
    disk.services = new ServiceDisk(disk.services.random);
  }

  /** Whether these nodes, and no others, are members of one ring and synchronized. */
  isOneRing(ids: readonly number[] = this.ids): boolean {
    const first = this.node(ids[0]!).totem;
    for (const id of ids) {
      const { totem, executive, alive } = this.node(id);
      if (!alive || totem.state !== "operational" || executive.synchronizing) return false;
      if (totem.members.join() !== ids.join()) return false;
      if (totem.ringId.sequence !== first.ringId.sequence) return false;
    }
    return true;
  }

  /** The settings of the living nodes' rings, which differ while some have not heard of a reload. */
  get ringConfigs(): readonly TotemConfig[] {
    return this.nodes.filter(({ alive }) => alive).map(({ daemon }) => daemon.ringConfig);
  }

  /** The longest time that a link needs to come up: the required pongs, plus one that an earlier fault may lose. */
  get linkUpMs(): number {
    const times = this.nodes.flatMap(({ daemon }) => knetLinks(daemon.file!).links);
    if (this.context.settings.links === 0) return 0;
    return Math.max(
      ...times.map((link) => (link === null ? 0 : (link.pongCount + 2) * (link.pingIntervalMs + TICK_MS))),
    );
  }

  /** Describes the state and the ring of each node, for error messages. */
  describeStates(): string {
    return this.nodes
      .map(({ nodeId, totem, executive }) => {
        const phase = executive.synchronizing ? " synchronizing" : "";
        return `${nodeId} ${totem.state}${phase} in ${totem.members.join("+")}`;
      })
      .join(", ");
  }

  /** Records an event of a node. Node 0 stands for the cluster. */
  event(nodeId: number, kind: string, value: number, text: () => string, facts?: EventFacts): void {
    const { trace, scheduler } = this.context;
    trace.add(scheduler.nowMs, nodeId, kind, value, text, facts);
  }

  #makeContext(): NodeContext {
    const { scheduler, network, checks, counts, nodeIds, config } = this.context;
    const sent = new SentMessages();
    return {
      queue: scheduler.queue,
      network,
      counts,
      nodeIds,
      moreEngines: (nodeId) => this.context.moreEngines(nodeId),
      rollout: (node) => this.context.rollout?.(node),
      sequenceBase: config.sequenceBase ?? 0,
      stopped: (node) => scheduler.queue.after(RESTART_MS, () => this.restart(node)),
      reloaded: (node, configuration) => {
        counts.reloads++;
        if (configuration === null) counts.refusedReloads++;
        const text = configuration === null ? "refused" : `version ${configuration.configVersion}`;
        this.event(node.nodeId, "reload", Number(configuration?.configVersion ?? 0), () => text);
        checks.reloads.reloaded(node, configuration !== null);
      },
      watchVotes: (nodeId, state) => {
        checks.votes.begin(nodeId);
        state.subscribe(() => {
          const { view, quorate } = state;
          this.event(
            nodeId,
            "quorum",
            quorate ? 1 : 0,
            () => `${quorate ? "" : "not "}quorate: ${view.join(" ")}`,
            { type: "quorum", quorate, members: view },
          );
          // A suspended node is like a paused one: its votes have not changed.
          if (!state.suspended) checks.votes.reported(nodeId, view, quorate);
        });
      },
      checks: (nodeId, storedSequence) =>
        checks.begin(nodeId, storedSequence, (...event) => this.event(...event)),
      clientContext: (nodeId) => ({
        checker: checks.groups,
        counts,
        sent,
        event: (kind, value, text, facts) => this.event(nodeId, kind, value, text, facts),
        failed: (error) => scheduler.fail(error),
        departed: (...process) => scheduler.queue.after(LATE_MESSAGES_MS, () => sent.forget(...process)),
      }),
      turned: () => scheduler.settlePromises(),
      log: (nodeId, text) => this.event(nodeId, "log", 0, () => text),
    };
  }
}
