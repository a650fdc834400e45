/**
 * Deletes the files of a service under running nodes, and decides when such a purge counts as a lost disk.
 *
 * After a purge, a node has its state only in memory. The node has one second to notice that, and to write its files
 * again. If the node or the service's process dies within that second, the disk counts as lost. So it does if the node was
 * paused, or its disk was slow, stalled or failing, and the files are still missing. Any other death must lose nothing.
 * A node that nothing hinders must have its files again soon after that second.
 *
 * Some purges happen while a node is loading a state. That loading then takes so long that the node notices the purge in
 * the middle of it, and the second begins when the loading continues. A node that is still reading its own journal has the
 * state nowhere else, so its disk counts as lost at once.
 */
import type { Task } from "@corosync/service/internal";
import { Violation } from "../src/checkers/violation.ts";
import type { Cluster } from "../src/cluster.ts";
import type { ServiceDisk } from "../src/node/service-disk.ts";
import type { SimulatedNode } from "../src/node/simulated-node.ts";
import { SeededRandom } from "../src/runtime/seeded-random.ts";
import type { ServiceFaults } from "./service-faults.ts";

const MEAN_INTERVAL_MS = 1500;
const REPAIR_MS = 1000;
/** Leaves room for the few operations of a healthy disk that are slow. */
const REPAIR_LIMIT_MS = 1500;
const POLL_MS = 5;
/** The chance of a purge before a task that loads a state. */
const LOADING_CHANCE: Partial<Record<Task["type"], number>> = { read: 0.03, prepare: 0.15 };
/** Longer than the time between two checks of the files. */
const LOADING_MS = 600;

export class ServicePurges {
  readonly counts = { serving: 0, loading: 0 };
  readonly #random: SeededRandom;
  /** For each node that has been purged, the virtual time by which its files must be back. */
  readonly #deadlinesMs = new Map<SimulatedNode, number>();

  /** @param lost called when a disk counts as lost */
  constructor(
    private readonly cluster: Cluster,
    private readonly faults: ServiceFaults,
    private readonly lost: (disk: ServiceDisk) => void,
  ) {
    this.#random = new SeededRandom(faults.run.seed ^ 0x9e76);
  }

  /** @param isServing tells whether a node is serving, and so has the state in memory */
  start(isServing: (node: SimulatedNode) => boolean): void {
    this.faults.onProcessFailure = (nodeId) => this.#memoryLost(this.cluster.node(nodeId));
    this.faults.taskDelay = (...task) => (this.#purgesBefore(...task) ? LOADING_MS : 0);
    this.#purgeLater(isServing);
  }

  /** Decides whether a node is purged before this task, and purges it if so. */
  #purgesBefore({ type }: Task, nodeId: number, hasState: boolean): boolean {
    const node = this.cluster.node(nodeId);
    const chance = LOADING_CHANCE[type];
    const { isEmpty, isPurged } = node.disk.services;
    if (chance === undefined || this.faults.hasEnded || isEmpty || isPurged) return false;
    if (!this.#random.chance(chance)) return false;
    this.counts.loading++;
    this.#purge(node, LOADING_MS);
    if (!hasState) this.#memoryLost(node);
    return true;
  }

  #purgeLater(isServing: (node: SimulatedNode) => boolean): void {
    const { cluster } = this;
    const random = this.#random;
    cluster.context.scheduler.queue.after(random.exponential(MEAN_INTERVAL_MS), () => {
      if (this.faults.hasEnded) return;
      const nodes = random.chance(0.7) ? cluster.nodes : [random.pick(cluster.nodes)];
      for (const node of nodes) {
        if (!node.alive || !isServing(node) || node.disk.services.isPurged) continue;
        this.counts.serving++;
        this.#purge(node, 0);
      }
      this.#purgeLater(isServing);
    });
  }

  /** @param busyMs how long the node's state machine cannot help with the repair */
  #purge(node: SimulatedNode, busyMs: number): void {
    const { queue } = this.cluster.context.scheduler;
    const disk = node.disk.services;
    this.cluster.event(node.nodeId, "fault", 0, () => "deleted files");
    disk.purge();
    if (!this.#deadlinesMs.has(node)) {
      const watcher = {
        crashed: () => {
          disk.watchers.delete(watcher);
          this.#memoryLost(node);
        },
      };
      disk.watchers.add(watcher);
    }
    this.#deadlinesMs.set(node, queue.nowMs + busyMs + REPAIR_MS);
    this.#awaitRepair(node, queue.nowMs + busyMs);
  }

  #awaitRepair(node: SimulatedNode, fromMs: number): void {
    const { queue } = this.cluster.context.scheduler;
    const disk = node.disk.services;
    const deadlineMs = fromMs + REPAIR_MS;
    if (!node.alive || !disk.isPurged || this.#deadlinesMs.get(node) !== deadlineMs) return;
    if (isHindered(node, queue.nowMs)) {
      if (queue.nowMs <= deadlineMs) this.#deadlinesMs.set(node, Number.POSITIVE_INFINITY);
    } else if (queue.nowMs < fromMs + REPAIR_LIMIT_MS)
      queue.after(POLL_MS, () => this.#awaitRepair(node, fromMs));
    else if (disk.lacksFiles)
      throw new Violation("durability", `node ${node.nodeId} has not written its deleted files again`);
  }

  #memoryLost(node: SimulatedNode): void {
    const { scheduler, counts } = this.cluster.context;
    const disk = node.disk.services;
    if (!disk.isPurged || scheduler.nowMs > (this.#deadlinesMs.get(node) ?? 0)) return;
    this.#deadlinesMs.set(node, Number.POSITIVE_INFINITY);
    counts.amnesias++;
    this.lost(disk);
  }
}

function isHindered({ paused, stalledForMs, disk: { services } }: SimulatedNode, nowMs: number): boolean {
  const { stalledUntilMs, fullUntilMs, onFailedSync } = services;
  return paused || stalledForMs > 0 || nowMs < Math.max(stalledUntilMs, fullUntilMs) || onFailedSync !== null;
}
