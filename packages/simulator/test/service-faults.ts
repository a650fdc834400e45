import type { ServiceHost } from "@corosync/service";
import { InlineRunner, type Task } from "@corosync/service/internal";
import { Violation } from "../src/checkers/violation.ts";
import type { Cluster } from "../src/cluster.ts";
import type { SimulatedNode } from "../src/node/simulated-node.ts";
import { SeededRandom } from "../src/runtime/seeded-random.ts";

const MEAN_PROCESS_LIFE_MS = 12_000;
/** The share of the commands that are slow, and the chance that a node interrupts one of them. */
const SLOW_SHARE = 0.02;
const INTERRUPTION_CHANCE = 0.7;
const POLL_MS = 5;

/** The faults of a service itself: killed processes, interrupted commands, and a clean stop of all nodes. */
export class ServiceFaults {
  readonly counts = { kills: 0, interruptions: 0, cleanStops: 0 };
  readonly #random: SeededRandom;
  readonly #isSlow = new Map<string, boolean>();
  readonly #incarnations = new Set<SimulatedNode>();
  readonly #stopping = new Set<SimulatedNode>();
  readonly #stoppedCleanly = new Set<SimulatedNode>();
  #hasEnded = false;

  constructor(
    readonly run: { readonly seed: number; readonly durationMs: number },
    readonly killsProcesses: boolean,
  ) {
    this.#random = new SeededRandom(run.seed ^ 0xfa17);
  }

  /** Returns a runner whose state machine is killed from time to time. */
  runner(...parameters: ConstructorParameters<typeof InlineRunner>): InlineRunner {
    const runner = new InlineRunner(...parameters);
    const start = runner.start.bind(runner);
    const killLater = (host: ServiceHost) =>
      host.setTimer(this.#random.exponential(MEAN_PROCESS_LIFE_MS), () => {
        if (this.#hasEnded) return;
        this.counts.kills++;
        runner.fail("The service's process was killed.");
        killLater(host);
      });
    runner.start = (listener, host) => {
      start(listener, host);
      if (this.killsProcesses) killLater(host);
    };
    return runner;
  }

  interrupts(task: Task): boolean {
    if (task.type !== "command" || this.#hasEnded) return false;
    const isSlow = this.#isSlow.get(task.text) ?? this.#random.chance(SLOW_SHARE);
    this.#isSlow.set(task.text, isSlow);
    if (!isSlow || !this.#random.chance(INTERRUPTION_CHANCE)) return false;
    this.counts.interruptions++;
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
    this.#poll(cluster);
  }

  end(): void {
    this.#hasEnded = true;
    for (const node of this.#stopping) if (node.alive) node.crash();
  }

  /** @throws Violation unless a node or a process has crashed */
  checkLossIsPossible(text: string): void {
    const hasCrashed = (node: SimulatedNode) => !node.alive && !this.#stoppedCleanly.has(node);
    if (this.counts.kills > 0 || [...this.#incarnations].some(hasCrashed)) return;
    throw new Violation("service", `nothing has crashed, but a node reports: ${text}`);
  }

  /** Saving and restoring a copy take more promises than the scheduler lets settle after one event. */
  #poll(cluster: Cluster): void {
    const { scheduler } = cluster.context;
    for (const node of cluster.nodes) this.#incarnations.add(node);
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
      this.#stoppedCleanly.add(node);
      queue.after(Math.max(POLL_MS, restartAtMs - queue.nowMs), () => {
        if (!this.#hasEnded) cluster.restart(node);
      });
    };
    this.#stopping.add(node);
    void node.executive.prepareClose().then(() => queue.after(0, leave));
  }
}
