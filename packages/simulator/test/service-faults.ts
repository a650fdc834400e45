import { CsError, type ServiceHost } from "@corosync/engine";
import type { DefinedService } from "@corosync/service";
import { type Activity, InlineRunner, type Machine, type Task } from "@corosync/service/internal";
import type { Cluster } from "../src/cluster.ts";
import type { Fault } from "../src/faults/fault.ts";
import { FaultInjector } from "../src/faults/fault-injector.ts";
import { powerCut } from "../src/faults/fault-schedule.ts";
import type { SimulatedNode } from "../src/node/simulated-node.ts";
import { SeededRandom } from "../src/runtime/seeded-random.ts";
import { type ServiceSimulation, ServiceWorkload } from "../src/workloads/service-workload.ts";
import { slowDownTasks, type TaskDelay } from "./slow-tasks.ts";

const MEAN_PROCESS_LIFE_MS = 12_000;
/** The share of the commands and of the timers that hang on some or all nodes. */
const HANGING_SHARE = { command: 0.01, timer: 0.1 };
const MEAN_DISK_FAULT_INTERVAL_MS = 2500;
/** Longer than a node waits for its disk before it withdraws. */
const LONG_STALL_MS = 17_000;
/** Long enough for the other nodes to form a ring and acknowledge commands. */
const PAUSE_MS = 1200;
const PAUSE_INTERVAL_MS = 4000;
/** Long enough for the other nodes to restart and to acknowledge commands. */
const WITNESS_ABSENCE_MS = 1200;
const WITNESS_INTERVAL_MS = 2000;
/** Shorter than the delay after which a node repeats a failed write. */
const DEATH_AFTER_FAILED_SYNC_MS = 100;
const POLL_MS = 5;
const INJECTED_CAUSES = /cannot write to the state directory|has exceeded command_timeout|process was killed/;

/** The faults of a service itself: killed processes, hanging commands and timers, bad disks, and stops of all nodes. */
export class ServiceFaults {
  readonly counts = { kills: 0, hangs: 0, diskFaults: 0, cleanStops: 0 };
  /** Called when the process of a node's service has died or hung. */
  onProcessFailure: (nodeId: number) => void = () => undefined;
  taskDelay: TaskDelay = () => 0;
  readonly #random: SeededRandom;
  /** For each command and timer that has run, the chance that it hangs on a node. */
  readonly #hangChances = new Map<string, number>();
  readonly #stopping = new Set<SimulatedNode>();
  #injector!: FaultInjector;
  /** The time from which the next answer causes a power cut. */
  #powerCutFromMs: number;
  #pauseFromMs = 0;
  #witnessFromMs = 0;
  #hasEnded = false;

  constructor(readonly run: { readonly seed: number; readonly durationMs: number }) {
    this.#random = new SeededRandom(run.seed ^ 0xfa17);
    this.#powerCutFromMs = run.durationMs * (0.1 + 0.4 * this.#random.next());
  }

  get hasEnded(): boolean {
    return this.#hasEnded;
  }

  /** Returns a runner whose state machine is killed from time to time. */
  runner(...parameters: ConstructorParameters<typeof InlineRunner>): InlineRunner {
    const runner = new InlineRunner(...parameters);
    const start = runner.start.bind(runner);
    const fail = runner.fail.bind(runner);
    const killLater = (host: ServiceHost) =>
      host.setTimer(this.#random.exponential(MEAN_PROCESS_LIFE_MS), () => {
        if (this.#hasEnded) return;
        this.counts.kills++;
        runner.fail("The service's process was killed.");
        killLater(host);
      });
    runner.start = (listener, host) => {
      runner.fail = (...cause) => {
        this.onProcessFailure(host.nodeId);
        fail(...cause);
      };
      slowDownTasks(runner, host, (...task) => this.taskDelay(...task));
      start(listener, host);
      killLater(host);
    };
    return runner;
  }

  /** A function that hangs on all nodes still hangs after the faults, so the service has to get rid of that function. */
  hangs(task: Task, activity: Activity): boolean {
    if (activity.type !== "command" && activity.type !== "timer") return false;
    const random = this.#random;
    const key =
      activity.type === "command" && "text" in task ? task.text.slice(0, 100) : JSON.stringify(activity);
    if (!this.#hangChances.has(key)) {
      const isHanging = !this.#hasEnded && random.chance(HANGING_SHARE[activity.type]);
      this.#hangChances.set(key, isHanging ? random.pick([0.5, 1]) : 0);
    }
    if (!random.chance(this.#hangChances.get(key)!)) return false;
    this.counts.hangs++;
    return true;
  }

  /** Call it for each acknowledged command. A power cut at a random time would often find no node serving. */
  answered(): void {
    const { ids, context } = this.#injector.cluster;
    const { nowMs } = context.scheduler;
    if (nowMs < this.#powerCutFromMs) return;
    this.#powerCutFromMs = nowMs + this.run.durationMs / 2;
    this.#injector.start(powerCut(this.#random, ids.length, nowMs));
  }

  /**
   * Call it when a node has answered a command that differs between nodes. That node then disappears for a while, so the
   * other nodes may be left with two versions, and without the copy that shows which version was acknowledged.
   */
  removeWitnessIfDue({ nodeId }: SimulatedNode): void {
    const { ids, context } = this.#injector.cluster;
    const { nowMs: atMs } = context.scheduler;
    const random = this.#random;
    if (atMs < this.#witnessFromMs) return;
    this.#witnessFromMs = atMs + WITNESS_INTERVAL_MS;
    const crash = (node: number, forMs: number): Fault => ({
      kind: "crash",
      node,
      forgets: false,
      atMs,
      forMs,
    });
    const absence: Fault = random.chance(0.7)
      ? crash(nodeId, WITNESS_ABSENCE_MS)
      : { kind: "partition", sides: [[nodeId]], atMs, forMs: WITNESS_ABSENCE_MS };
    // A node that crashes forgets that the command is committed.
    const others = random.chance(0.8) ? ids.filter((id) => id !== nodeId) : [];
    this.#injector.start([absence, ...others.map((id) => crash(id, 100 * random.next()))]);
  }

  /** Pauses a node that has just answered, unless the last such pause is recent. Returns true if it has done so. */
  pauseIfDue({ nodeId, alive }: SimulatedNode): boolean {
    const { nowMs } = this.#injector.cluster.context.scheduler;
    if (!alive || nowMs < this.#pauseFromMs || nowMs + PAUSE_MS >= this.run.durationMs) return false;
    this.#pauseFromMs = nowMs + PAUSE_INTERVAL_MS;
    this.#injector.start([{ kind: "pause", node: nodeId, atMs: nowMs, forMs: PAUSE_MS }]);
    return true;
  }

  /** All nodes stop in a random order, at once or one by one, and then start in another. */
  start(cluster: Cluster): void {
    const { queue } = cluster.context.scheduler;
    const random = this.#random;
    const beginMs = this.run.durationMs * (0.2 + 0.2 * random.next());
    const spreadMs = random.pick([0, 20, 1000]);
    for (const nodeId of cluster.ids) {
      const restartAtMs = beginMs + spreadMs + 1000 * random.next();
      queue.after(beginMs + spreadMs * random.next(), () => this.#stop(cluster, nodeId, restartAtMs));
    }
    this.#injector = new FaultInjector(cluster);
    this.#poll(cluster);
    this.#disturbDiskLater(cluster);
  }

  end(): void {
    this.#hasEnded = true;
    this.#injector.end();
    for (const { disk } of this.#injector.cluster.nodes) disk.services.onFailedSync = null;
    for (const node of this.#stopping) if (node.alive) node.crash();
  }

  #disturbDiskLater(cluster: Cluster): void {
    const { queue } = cluster.context.scheduler;
    const random = this.#random;
    queue.after(random.exponential(MEAN_DISK_FAULT_INTERVAL_MS), () => {
      if (this.#hasEnded) return;
      const node = cluster.node(random.pick(cluster.ids));
      const { services } = node.disk;
      const forMs = random.exponential(700);
      const kind = random.pick(["slow", "stalled", "full", "failing"]);
      if (kind === "slow") for (const each of cluster.nodes) each.slowDisk(100 * random.next(), forMs);
      else if (kind === "failing") services.onFailedSync = () => this.#syncFailed(cluster, node.nodeId);
      else if (kind === "full") services.fullUntilMs = queue.nowMs + forMs;
      else services.stalledUntilMs = queue.nowMs + (random.chance(0.15) ? LONG_STALL_MS : forMs);
      cluster.event(node.nodeId, "fault", 0, () => `${kind} disk`);
      this.counts.diskFaults++;
      this.#disturbDiskLater(cluster);
    });
  }

  /**
   * Usually kills the daemon, which then reads the failed write from the kernel's cache. The other nodes often die too,
   * because they would otherwise continue, and replace that node's journal.
   */
  #syncFailed(cluster: Cluster, nodeId: number): void {
    const { queue } = cluster.context.scheduler;
    const random = this.#random;
    if (random.chance(0.2)) return;
    const hasOtherDeaths = random.chance(0.7);
    const victims = hasOtherDeaths ? cluster.ids : [nodeId];
    queue.after(DEATH_AFTER_FAILED_SYNC_MS * random.next() ** 4, () => {
      for (const node of victims.map((id) => cluster.node(id))) {
        if (this.#hasEnded || !node.alive) continue;
        cluster.event(node.nodeId, "fault", 0, () => "killed after a failed sync");
        node.crash(node.nodeId !== nodeId);
        queue.after(100 * random.next(), () => {
          if (!this.#hasEnded) cluster.restart(node);
        });
      }
    });
  }

  /** A clean stop takes more promises than the scheduler lets settle after one event. */
  #poll(cluster: Cluster): void {
    const { scheduler } = cluster.context;
    scheduler.settlePromises();
    scheduler.queue.after(POLL_MS, () => this.#poll(cluster));
  }

  #stop(cluster: Cluster, nodeId: number, restartAtMs: number): void {
    const { queue } = cluster.context.scheduler;
    const node = cluster.node(nodeId);
    if (!node.alive || this.#hasEnded) return;
    if (node.paused) {
      queue.after(node.pausedForMs + POLL_MS, () => this.#stop(cluster, nodeId, restartAtMs));
      return;
    }
    const leave = () => {
      if (!node.alive) return;
      if (node.paused) node.crash();
      else node.leave();
      this.counts.cleanStops++;
      queue.after(Math.max(POLL_MS, restartAtMs - queue.nowMs), () => {
        if (!this.#hasEnded) cluster.restart(node);
      });
    };
    this.#stopping.add(node);
    void node.executive.prepareClose().then(() => queue.after(0, leave));
  }
}

/** Runs a service and its callers under `ServiceFaults`. */
export class FaultyWorkload<State, Client, Told> extends ServiceWorkload<State, Client, Told> {
  constructor(
    service: DefinedService<State, Client>,
    options: ServiceSimulation<State, Client, Told>,
    readonly faults: ServiceFaults,
  ) {
    super(service, options, faults.run);
  }

  protected override runner(createMachine: () => Machine, delayMs: () => number): InlineRunner {
    return this.faults.runner(createMachine, delayMs);
  }

  protected override hangs(task: Task, activity: Activity): boolean {
    return this.faults.hangs(task, activity);
  }

  /** A node refuses calls while its disk is full or stalled, and fails its queries when its process has ended. */
  protected override isExpected(error: unknown): boolean {
    const isInjected = error instanceof CsError && INJECTED_CAUSES.test(error.message);
    return isInjected || super.isExpected(error);
  }

  override start(cluster: Cluster): void {
    super.start(cluster);
    this.faults.start(cluster);
  }

  override end(): void {
    super.end();
    this.faults.end();
  }
}
