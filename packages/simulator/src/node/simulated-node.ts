import { type Configuration, ringMembers, storeConfiguration } from "@corosync/config";
import { createExecutive, type Executive } from "@corosync/executive";
import { Icmap } from "@corosync/icmap";
import {
  type ClientConnection,
  type EventLoop as ClientLoop,
  type MemoryTransport,
  memoryTransport,
} from "@corosync/ipc";
import type { QuorumState, ServiceEngine } from "@corosync/service";
import {
  C_TOTEM_BEHAVIOUR,
  type EventLoop,
  TOTEM_BEHAVIOUR,
  type Totem,
  type TotemConfig,
  type TotemObservation,
} from "@corosync/totem";
import type { RingState } from "../checkers/incarnation.ts";
import type { RingChecks } from "../checkers/ring-checks.ts";
import { RingLog } from "../checkers/ring-log.ts";
import type { Network } from "../network/network.ts";
import type { SendQueue } from "../network/send-queue.ts";
import type { Counts } from "../runtime/counts.ts";
import type { EventQueue } from "../runtime/event-queue.ts";
import type { SeededRandom } from "../runtime/seeded-random.ts";
import type { NodeClock } from "./node-clock.ts";
import { startConfiguration } from "./node-configuration.ts";
import type { NodeDisk } from "./node-disk.ts";
import { NodeDriver } from "./node-driver.ts";
import { NodeKnet } from "./node-knet.ts";
import { type MachineOwner, NodeMachine } from "./node-machine.ts";
import type { TransportOwner } from "./node-receiver.ts";
import { type NodeServices, nodeServices } from "./node-services.ts";
import { NodeTransport } from "./node-transport.ts";
import { type ClientContext, SimulatedClient } from "./simulated-client.ts";

/** The IPC name of the CPG service. */
const CPG_NAME = "cpg";
/** The length of a turn of a node's event loop. */
const TURN_MS = 0.001;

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
  moreEngines(): readonly ServiceEngine[];
  /** The value at which the sequence numbers of each ring start. */
  readonly sequenceOrigin: number;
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
  /** The node behaves as corosync 3.1.7 does, defects included. */
  readonly asC: boolean;
}

/** One incarnation of a node. Its ring, executive, service engines and clients are the real classes. */
export class SimulatedNode implements TransportOwner, MachineOwner {
  readonly totem: Totem;
  readonly executive: Executive;
  readonly started: Configuration;
  readonly map = new Icmap();
  readonly machine: NodeMachine;
  /** The settings of the ring. */
  ringConfig: TotemConfig;
  readonly services: NodeServices;
  readonly ringLog: RingLog;
  readonly #ringLoop: EventLoop;
  readonly #driver: NodeDriver;
  readonly #transport: NodeTransport | NodeKnet;
  /** The processes of this incarnation. Ended ones are removed when a new one connects. */
  clients: readonly SimulatedClient[] = [];
  /** Processes of a workload that are in groups, too. */
  visitors: readonly GroupProcess[] = [];
  alive = true;
  readonly disk: NodeDisk;
  #pausedUntilMs = 0;
  /** The transports by the IPC name of their service. */
  readonly #transports = new Map<string, MemoryTransport>();
  readonly #loop: ClientLoop;

  constructor(
    readonly nodeId: number,
    readonly context: NodeContext,
    readonly parts: NodeParts,
  ) {
    const { queue } = context;
    const { clock, disk, random, asC } = parts;
    this.disk = disk;
    this.started = startConfiguration(disk.configuration, nodeId);
    storeConfiguration(this.map, this.started.cmap);
    this.machine = new NodeMachine(this);
    this.ringConfig = this.#ringConfigOf(this.started);
    this.services = nodeServices(this.machine, asC);
    this.ringLog = new RingLog(nodeId, context.checks(nodeId, disk.ringSequence));
    this.#ringLoop = this.#makeRingLoop();
    this.#transport = this.#makeTransport();
    this.#driver = this.#makeDriver();
    this.totem = this.#driver.totem;
    this.ringLog.checks.incarnation.ringState = new TotemRingState(this.totem);
    this.#loop = {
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
    };
    this.executive = createExecutive({
      totem: this.ringLog.watch(this.totem.groups),
      services: [...this.services.engines, ...context.moreEngines()],
      map: this.map,
      log: (subsystem, level, text) => {
        if (level === "warning" || level === "error") context.log(nodeId, `${subsystem}: ${text}`);
      },
      random: () => random.below(0x1_0000_0000),
      nowMs: () => clock.nowMs(),
      setTimer: (ms, expired) => this.#loop.setTimer(ms, expired),
    });
    context.watchVotes(nodeId, this.executive.quorum);
  }

  async start(): Promise<void> {
    let connections = 1;
    await this.executive.serve((service, handler) => {
      const nextConnectionId = () => connections++;
      const transport = memoryTransport(handler, { service, loop: this.#loop, nextConnectionId });
      this.#transports.set(service, transport);
      return transport.server;
    });
    this.#driver.start();
  }

  /** Connects a process to the service with this IPC name. */
  open(service: string): Promise<ClientConnection> {
    return this.#transports.get(service)!.connect();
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
    client.start(this.#transports.get(CPG_NAME)!.connect());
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

  /** Checks that all links are up. Call it only when the network has no faults. */
  checkLinks(): void {
    if (this.#transport instanceof NodeKnet) this.#transport.checks.atRest(this.#transport.core);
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

  /** Kills the node. Its clients lose their connections and are no longer checked. */
  crash(): void {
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

  processors(): readonly number[] {
    return this.totem.processors;
  }

  /** Defers the new ring settings, because a reload runs inside a delivery that must finish with the old ones. */
  reconfigure(configuration: Configuration): void {
    if (this.#transport instanceof NodeKnet) this.#transport.configuration = configuration;
    this.#driver
      .setMemberList(ringMembers(configuration))
      .catch((error: Error) => this.log(`The member list could not be applied: ${error.message}`));
    const config = this.#ringConfigOf(configuration);
    this.context.queue.after(0, () => {
      if (!this.alive) return;
      this.ringConfig = config;
      this.totem.reconfigure(config);
    });
  }

  reloaded(configuration: Configuration | null): void {
    this.context.reloaded(this, configuration);
  }

  log(text: string): void {
    this.context.log(this.nodeId, text);
  }

  stop(how: "leaves" | "dies"): void {
    this.context.queue.after(0, () => {
      if (!this.alive) return;
      if (how === "leaves") this.leave();
      else this.crash();
      this.context.stopped(this);
    });
  }

  #makeTransport(): NodeTransport | NodeKnet {
    const { context, started, parts, ringLog } = this;
    const { network } = context;
    const { netMtuBytes } = this.ringConfig;
    if (started.transport !== "knet")
      return new NodeTransport(this, ringMembers(started), netMtuBytes, network, parts.sends, ringLog);
    const log = (text: string): void => this.log(text);
    return new NodeKnet(this, started, this.#ringLoop, network, parts.sends, ringLog, log);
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

  #makeDriver(): NodeDriver {
    const { nodeId, context, disk, ringLog } = this;
    return new NodeDriver(
      {
        nodeId,
        members: ringMembers(this.started),
        config: this.ringConfig,
        behaviour: this.parts.asC ? C_TOTEM_BEHAVIOUR : TOTEM_BEHAVIOUR,
        ringIds: {
          load: () => disk.ringSequence,
          store: (sequence) => {
            if (disk.ringSequence <= 0xffffffff && sequence > 0xffffffff) context.counts.ringSequenceWraps++;
            disk.ringSequence = sequence;
            ringLog.committed(this.totem.ringId);
          },
        },
        log: (level, text) => {
          if (level !== "debug" && level !== "trace") this.log(text);
        },
        onFatal: (error) => {
          throw error;
        },
        loop: this.#ringLoop,
      },
      this.#transport,
      ringLog,
    );
  }

  #ringConfigOf({ totem }: Configuration): TotemConfig {
    return { ...totem, sequenceOrigin: this.context.sequenceOrigin };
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

  constructor(private readonly totem: Totem) {
    this.observation = totem.observe();
  }

  get state(): string {
    return this.totem.state;
  }
}
