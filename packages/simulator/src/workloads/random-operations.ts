import type { Cluster } from "../cluster.ts";
import { SeededRandom } from "../runtime/seeded-random.ts";

/** Runs the operations of a workload at random moments, until `ended` is set. */
export class RandomOperations {
  ended = false;

  constructor(readonly operate: (random: SeededRandom) => void) {}

  /** @param rate operations a second, on average */
  start(cluster: Cluster, random: SeededRandom, rate: number): void {
    cluster.context.scheduler.queue.after(random.exponential(1000 / rate), () => {
      if (this.ended) return;
      // Each operation has its own random generator, so that its outcome does not affect the next.
      this.operate(new SeededRandom(random.below(0x1_0000_0000)));
      this.start(cluster, random, rate);
    });
  }
}
