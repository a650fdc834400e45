import type { Cluster } from "../src/cluster.ts";
import type { SeededRandom } from "../src/runtime/seeded-random.ts";

/** A replacement has these steps: a second name for the old journal, the new journal, an append, and the record. */
const STEPS = 4;
/** Lets the service recover between two crashes. */
const INTERVAL_MS = 1500;
const RESTART_MS = 200;

/** Crashes one node or all nodes directly after a random step of the replacement of a journal. */
export class StepCrashes {
  count = 0;
  #allowedFromMs = 0;

  constructor(
    private readonly cluster: Cluster,
    private readonly random: SeededRandom,
    private readonly isActive: () => boolean,
  ) {}

  start(): void {
    for (const nodeId of this.cluster.ids) this.#watch(nodeId);
  }

  #watch(nodeId: number): void {
    const { cluster, random } = this;
    const { queue } = cluster.context.scheduler;
    /** The number of steps before the crash, or 0 if no crash is planned. */
    let stepsLeft = 0;
    const step = () => {
      if (stepsLeft > 0 && --stepsLeft === 0) queue.after(0, () => this.#crash(nodeId));
    };
    const firstStep = () => {
      if (stepsLeft === 0 && queue.nowMs >= this.#allowedFromMs && random.chance(0.3)) {
        this.#allowedFromMs = queue.nowMs + INTERVAL_MS;
        stepsLeft = 1 + random.below(STEPS);
      }
      step();
    };
    cluster
      .disk(nodeId)
      .services.watchers.add({ setAside: firstStep, replaced: firstStep, appended: step, saved: step });
  }

  #crash(nodeId: number): void {
    const { cluster, random, isActive } = this;
    if (!isActive()) return;
    this.count++;
    for (const node of random.chance(0.5) ? cluster.nodes : [cluster.node(nodeId)]) {
      if (!node.alive) continue;
      cluster.event(node.nodeId, "fault", 0, () => `crash while node ${nodeId} replaces its journal`);
      node.crash();
      cluster.context.scheduler.queue.after(RESTART_MS * random.next(), () => {
        if (isActive()) cluster.restart(node);
      });
    }
  }
}
