import type { Configuration } from "@corosync/config";
import { C_CPG_BEHAVIOUR, CPG_BEHAVIOUR } from "@corosync/cpg/internal";
import type { PacketEnvelope } from "@corosync/crypto";
import { withoutLabels } from "@corosync/crypto/internal";
import type { CsError, LogLevel, QuorumState, ServiceEngine, ServiceStorage } from "@corosync/engine";
import type { Executive } from "@corosync/executive";
import {
  type ClusterNode,
  createNode,
  type NodePlatform,
  nodeConfiguration,
  type StopReason,
} from "@corosync/executive/internal";
import { type ClientConnection, type MemoryTransport, memoryTransport } from "@corosync/ipc";
import {
  C_TOTEM_BEHAVIOUR,
  type EventLoop,
  type Totem,
  type TotemDriverOptions,
  type TotemObservation,
} from "@corosync/totem/internal";
import { C_VOTEQUORUM_BEHAVIOUR } from "@corosync/votequorum/internal";
import type { RingState } from "../checkers/incarnation.ts";
import type { RingChecks } from "../checkers/ring-checks.ts";
import { RingLog } from "../checkers/ring-log.ts";
import type { Network } from "../network/network.ts";
import type { SendQueue } from "../network/send-queue.ts";
import type { Counts } from "../runtime/counts.ts";
import type { EventQueue } from "../runtime/event-queue.ts";
import type { SeededRandom } from "../runtime/seeded-random.ts";
import type { NodeClock } from "./node-clock.ts";
import { machineOf, readFile, readKeyFile, startConfiguration } from "./node-configuration.ts";
import type { NodeDisk } from "./node-disk.ts";
import { NodeDriver } from "./node-driver.ts";
import { NodeKnet } from "./node-knet.ts";
import type { TransportOwner } from "./node-receiver.ts";
import { NodeTransport } from "./node-transport.ts";
import { type ClientContext, SimulatedClient } from "./simulated-client.ts";

/** The IPC name of the CPG service. */
const CPG_NAME = "cpg";
/** The length of a turn of a node's event loop. */
const TURN_MS = 0.001;
const MEMORY_BYTES = 2 ** 30;
/** The behaviour of each kind of node. "cTiming" lacks the defects of C that would end a run with a violation. */
const BEHAVIOURS = {
  ours: null,
  c: { totem: C_TOTEM_BEHAVIOUR, cpg: C_CPG_BEHAVIOUR, votequorum: C_VOTEQUORUM_BEHAVIOUR },
  cTiming: {
    totem: { ...C_TOTEM_BEHAVIOUR, judgeAcceptedTokensOnly: true },
    cpg: CPG_BEHAVIOUR,
    votequorum: C_VOTEQUORUM_BEHAVIOUR,
  },
};

/** A process that is, or was, in one CPG group. */
interface GroupProcess {
  readonly groupName: string;
  readonly gone: boolean;
}

/** The parts that the nodes of a cluster share. */
export interface NodeContext {
  readonly queue: EventQueue;
  readonly network: Network;
  readonly counts: Counts;
  readonly nodeIds: readonly number[];
  /** Engines beside Corosync's own. */
  moreEngines(nodeId: number): readonly ServiceEngine[];
  rollout(node: SimulatedNode): NodePlatform["rollout"];
  /** The value at which the sequence numbers of each ring start. */
  readonly sequenceBase: number;
  /** Called when a node has stopped at the request of a service. */
  stopped(node: SimulatedNode): void;
  /** Called when a node has reloaded its file. The configuration is null if the file was invalid. */
  reloaded(node: SimulatedNode, configuration: Configuration | null): void;
  /** Watches the quorum decisions of a new incarnation. */
  watchVotes(nodeId: number, quorum: QuorumState): void;
  /** Creates the checks for a new incarnation. */
  checks(nodeId: number, storedSequence: number): RingChecks;
  clientContext(nodeId: number): ClientContext;
  /** Lets pending promise callbacks run before the next event. */
  turned(): void;
  log(nodeId: number, text: string): void;
}

/** The parts that belong to one incarnation of a node. */
export interface NodeParts {
  readonly clock: NodeClock;
  readonly sends: SendQueue;
  readonly random: SeededRandom;
  readonly disk: NodeDisk;
  /** The time that a write of the ring id takes without a fault. At 0 it is synchronous. */
  readonly ringIdWriteMs: number;
  /** A node of the kind "c" has every switch set as in corosync 3.1.7, defects included. */
  readonly kind: keyof typeof BEHAVIOURS;
}

/** One incarnation of a node. It is the platform for `createNode`, which assembles the daemon too. */
export class SimulatedNode implements TransportOwner {
  /** The configuration that the node started with. */
  readonly started: Configuration;
  readonly ringLog: RingLog;
  readonly disk: NodeDisk;
  // These are set by `start`.
  daemon!: ClusterNode;
  totem!: Totem;
  executive!: Executive;
  #driver!: NodeDriver;
  #transport!: NodeTransport | NodeKnet;
  /** The processes of this incarnation. Ended ones are removed when a new one connects. */
  clients: readonly SimulatedClient[] = [];
  /** Processes of a workload that are in groups, too. */
  workloadProcesses: readonly GroupProcess[] = [];
  alive = true;
  /** The text that reloads read instead of the file, once the rollout service has loaded one. */
  loadedText: string | null = null;
  #isReady = false;
  #pausedUntilMs = 0;
  #slowDisk = { writeMs: 0, untilMs: 0 };
  #writeEndMs = 0;
  /** The IPC transports by the name of their service. */
  readonly #transports = new Map<string, MemoryTransport>();

  /** @throws ConfigError when the node cannot start with the file on its disk */
  constructor(
    readonly nodeId: number,
    readonly context: NodeContext,
    readonly parts: NodeParts,
  ) {
    this.disk = parts.disk;
    this.started = startConfiguration(this.disk.configuration, nodeId);
    this.ringLog = new RingLog(nodeId, context.checks(nodeId, this.disk.ringSequence));
  }

  async start(): Promise<void> {
    const { context, started } = this;
    const behaviour = BEHAVIOURS[this.parts.kind];
    const configuration = {
      ...nodeConfiguration(started, readKeyFile, (text) => this.#log("MAIN", "warning", text)),
      totem: { ...started.totem, sequenceBase: context.sequenceBase },
      ...(behaviour && { behaviour }),
    };
    this.daemon = await createNode(configuration, this.#platform());
    this.executive = this.daemon.executive;
    void this.executive.ready.then(() => {
      this.#isReady = true;
    });
    context.watchVotes(this.nodeId, this.executive.quorum);
  }

  /** Connects a process to the service with this IPC name. */
  open(service: string): Promise<ClientConnection> {
    return this.#transports.get(service)!.connect();
  }

  /** Like `open`, but resolves with null if the node refuses because it has not synchronized yet. */
  openIfReady(service: string): Promise<ClientConnection | null> {
    const wasReady = this.#isReady;
    return this.open(service).catch((error: CsError) => {
      if (!wasReady && error.code === "CS_ERR_TRY_AGAIN") return null;
      throw error;
    });
  }

  /** Starts a process that joins a group. */
  connect(pid: number, group: string): void {
    const client = new SimulatedClient(
      this.nodeId,
      pid,
      group,
      this.context.clientContext(this.nodeId),
      this.ringLog.checks,
    );
    this.clients = [...this.clients.filter(({ gone }) => !gone), client];
    client.start(this.openIfReady(CPG_NAME));
  }

  /** Suspends the node for a while. Afterwards it handles the due timers and then the waiting packets. */
  pause(forMs: number): void {
    const { queue } = this.context;
    this.#pausedUntilMs = Math.max(this.#pausedUntilMs, queue.nowMs + forMs);
    queue.schedule(this.#pausedUntilMs, { run: () => this.#resume() });
  }

  get paused(): boolean {
    return this.context.queue.nowMs < this.#pausedUntilMs;
  }

  /** The remaining time of the pause, in milliseconds. */
  get pausedForMs(): number {
    return Math.max(0, this.#pausedUntilMs - this.context.queue.nowMs);
  }

  /** Makes each write of the ring id, and each disk operation of a service, take `writeMs`, for a while. */
  slowDisk(writeMs: number, forMs: number): void {
    this.#slowDisk = { writeMs, untilMs: this.context.queue.nowMs + forMs };
  }

  /** The remaining time in which the disk may hold the ring up, in milliseconds. */
  get stalledForMs(): number {
    return Math.max(0, Math.max(this.#slowDisk.untilMs, this.#writeEndMs) - this.context.queue.nowMs);
  }

  /** Checks that all links are up. Call it only when the network has no faults. */
  checkLinks(): void {
    if (this.#transport instanceof NodeKnet) this.#transport.checks.checkQuiescent(this.#transport.core);
  }

  /** Milliseconds that each packet keeps this node busy. */
  set packetMs(packetMs: number) {
    this.#transport.nodeReceiver.packetMs = packetMs;
  }

  /** The node's clock runs at another rate from now on. */
  set clockRate(rate: number) {
    this.parts.clock.rate = rate;
    // Timers of this clock are now due at another moment.
    if (this.alive && !this.paused) this.#driver.wake();
  }

  /**
   * Kills the node. Its clients lose their connections and are no longer checked.
   * @param losesCache whether the kernel's cache is lost. Defaults to a random choice.
   */
  crash(losesCache?: boolean): void {
    if (this.alive) this.disk.services.crash(losesCache);
    this.alive = false;
    this.ringLog.end();
    for (const client of this.clients) client.depart();
    void this.#driver.close();
  }

  /** Sends a leave message and stops the node. */
  leave(): void {
    this.totem.leave();
    this.crash();
  }

  nowMs(): number {
    return this.parts.clock.nowMs();
  }

  #platform(): NodePlatform {
    const { nodeId, context, disk, ringLog } = this;
    const { clock, random } = this.parts;
    const loop = this.#makeServiceLoop();
    const rollout = context.rollout(this);
    let connections = 1;
    return {
      log: (subsystem, level, text) => this.#log(subsystem, level, text),
      loop,
      time: () => new Date(context.queue.nowMs + disk.timeOfDayOffsetMs).toISOString(),
      crypto: {
        fillRandom: (bytes) => {
          for (let i = 0; i < bytes.length; i++) bytes[i] = random.below(256);
        },
      },
      openRing: (options, envelope) => this.#openRing(options, envelope),
      ringIds: () => ({
        load: () => disk.ringSequence,
        store: (sequence) => this.#storeRingSequence(sequence),
      }),
      expectedVotes: {
        load: () => disk.expectedVotes,
        save: (votes) => {
          disk.expectedVotes = votes;
        },
      },
      serviceStorage: (service) => this.#serviceStorage(service),
      listen: (service, handler) => {
        const transport = memoryTransport(handler, { service, loop, nextConnectionId: () => connections++ });
        this.#transports.set(service, transport);
        return transport.server;
      },
      processName: () => "",
      machine: {
        memory: () => ({ total: MEMORY_BYTES, free: MEMORY_BYTES / 2 }),
        load15: () => 0.5,
        monotonicNs: () => BigInt(Math.trunc(clock.nowMs() * 1e6)),
      },
      services: () => context.moreEngines(this.nodeId),
      reload: {
        readConfiguration: () => ({
          files: readFile(this.loadedText ?? disk.configuration),
          environment: machineOf(nodeId),
        }),
        readKeyFile,
        applyLogging: () => null,
        reloaded: (configuration) => context.reloaded(this, configuration),
      },
      ...(rollout && { rollout }),
      stop: (reason) => this.#stop(reason),
      observeGroups: (groups) => ringLog.watch(groups),
    };
  }

  #serviceStorage(service: string): ServiceStorage {
    const { queue } = this.context;
    return this.disk.services.open(service, {
      nowMs: () => queue.nowMs,
      at: (timeMs, work) => queue.schedule(timeMs, { run: () => this.#turn(work) }),
      slowWriteMs: () => this.#slowWriteMs,
    });
  }

  get #slowWriteMs(): number {
    const { writeMs, untilMs } = this.#slowDisk;
    return Math.min(writeMs, untilMs - this.context.queue.nowMs);
  }

  /** A write that is unfinished when the node dies is lost. */
  #storeRingSequence(sequence: number): void | Promise<void> {
    const { context, disk } = this;
    const delayMs = Math.max(this.parts.ringIdWriteMs, this.#slowWriteMs);
    const write = (): void => {
      if (disk.ringSequence <= 0xffffffff && sequence > 0xffffffff) context.counts.ringSequenceWraps++;
      disk.ringSequence = sequence;
      this.ringLog.committed(this.totem.ringId);
    };
    if (delayMs === 0) return write();
    this.#writeEndMs = context.queue.nowMs + delayMs;
    return new Promise((resolve) => context.queue.after(delayMs, () => this.#turn(() => resolve(write()))));
  }

  /** Traces what the ring and knet log, and the warnings and errors of the services. */
  #log(subsystem: string, level: LogLevel, text: string): void {
    if (subsystem === "TOTEM" || subsystem === "KNET") {
      if (level !== "debug" && level !== "trace") this.context.log(this.nodeId, text);
    } else if (level === "warning" || level === "error")
      this.context.log(this.nodeId, `${subsystem}: ${text}`);
  }

  #stop(reason: StopReason): void {
    if (reason instanceof Error) throw reason;
    this.context.queue.after(0, () => {
      if (!this.alive) return;
      if (reason === "shutdown") this.leave();
      else this.crash();
      this.context.stopped(this);
    });
  }

  #openRing(options: TotemDriverOptions, envelope: PacketEnvelope | null): NodeDriver {
    const { started, ringLog } = this;
    const { network } = this.context;
    const { sends, kind } = this.parts;
    const loop = this.#makeRingLoop();
    const log = (level: LogLevel, text: string): void => this.#log("KNET", level, text);
    const order = kind === "ours" ? "byHost" : "byPacket";
    const sealing = envelope && (kind === "ours" ? envelope : withoutLabels(envelope));
    const encryption = sealing && { envelope: sealing, now: () => loop.now(), log: options.log };
    this.#transport =
      started.transport === "knet"
        ? new NodeKnet(this, started, sealing!, loop, network, sends, ringLog, log, kind === "ours")
        : new NodeTransport(
            this,
            options.members,
            options.config.netMtuBytes,
            network,
            sends,
            ringLog,
            order,
            encryption,
          );
    this.#driver = new NodeDriver({ ...options, loop }, this.#transport, ringLog);
    this.totem = this.#driver.totem;
    ringLog.checks.incarnation.ringState = new TotemRingState(this.totem);
    return this.#driver;
  }

  /** The event loop of services and clients. Promises settle after each of its turns. */
  #makeServiceLoop(): EventLoop {
    const { queue } = this.context;
    const { clock, random } = this.parts;
    return {
      now: () => clock.nowMs(),
      schedule: (task) => queue.after(0, () => this.#turn(task)),
      setTimer: (delayMs, task) => {
        let cancelled = false;
        queue.after(delayMs / clock.rate, () => {
          if (!cancelled) this.#turn(task);
        });
        return () => {
          cancelled = true;
        };
      },
      random: (limit) => random.below(limit),
    };
  }

  /** The event loop of ring and transport. */
  #makeRingLoop(): EventLoop {
    const { clock, random } = this.parts;
    const later = (delayMs: number, task: () => void): void =>
      this.context.queue.after(delayMs, () => this.#whenRunning(task));
    return {
      now: () => clock.nowMs(),
      schedule: (task) => later(TURN_MS, task),
      setTimer: (delayMs, task) => {
        let cancelled = false;
        // The timer fires slightly late, so that rounding cannot make it fire too early over and over.
        later(delayMs / clock.rate + TURN_MS, () => {
          if (!cancelled) task();
        });
        return () => {
          cancelled = true;
        };
      },
      random: (limit) => random.below(limit),
    };
  }

  #resume(): void {
    if (this.paused || !this.alive) return;
    this.#driver.wake();
    this.#transport.nodeReceiver.resume();
  }

  #turn(task: () => void): void {
    this.#whenRunning(() => {
      task();
      this.context.turned();
    });
  }

  #whenRunning(task: () => void): void {
    if (!this.alive) return;
    if (this.paused) this.context.queue.schedule(this.#pausedUntilMs, { run: () => this.#whenRunning(task) });
    else task();
  }
}

/** This is a class so that all nodes have the same object shape, which keeps the checks on every token fast. */
class TotemRingState implements RingState {
  readonly observation: TotemObservation;
  readonly #totem: Totem;

  constructor(totem: Totem) {
    this.#totem = totem;
    this.observation = totem.observe();
  }

  get counters(): RingState["counters"] {
    return this.#totem.counters;
  }

  get state(): string {
    return this.#totem.state;
  }
}
