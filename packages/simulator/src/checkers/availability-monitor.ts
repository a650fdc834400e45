import type { Cluster } from "../cluster.ts";

const EVERY_MS = 100;
/** Measuring starts at this time, so that the nodes can first find a stable ring. */
const FROM_MS = 60_000;

/** Measures the fraction of time in which messages flow, that is, most nodes are in one synchronized ring. */
export class AvailabilityMonitor {
  #samples = 0;
  #flowing = 0;
  #ended = false;

  constructor(readonly cluster: Cluster) {}

  start(): void {
    const { queue } = this.cluster.context.scheduler;
    queue.schedule(FROM_MS, { run: () => this.#sample() });
  }

  end(): void {
    this.#ended = true;
  }

  /** The measured fraction, or null if the run was too short. */
  get fraction(): number | null {
    return this.#samples === 0 ? null : this.#flowing / this.#samples;
  }

  #sample(): void {
    if (this.#ended) return;
    const { ids, context } = this.cluster;
    this.#samples++;
    const rings = ids.map((id) => this.cluster.node(id).totem.members);
    if (rings.some((members) => 2 * members.length > ids.length && this.cluster.isOneRing(members)))
      this.#flowing++;
    context.scheduler.queue.after(EVERY_MS, () => this.#sample());
  }
}
