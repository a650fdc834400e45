import type { RingId } from "@corosync/totem";
import { type Incarnation, RingInstance } from "./incarnation.ts";

/** The number of rings that are remembered. */
const RINGS_MAX = 400;

/** The rings of a run. Rings with the same id are told apart by the incarnation that founded them. */
export class RingInstances {
  readonly #latest = new Map<string, RingInstance>();
  readonly #numbers = new Map<string, number>();
  /** The number of rings whose id was still in use when they were created. */
  ambiguous = 0;

  /** @param incarnations returns the incarnations that may still be in a ring */
  constructor(readonly incarnations: () => Iterable<Incarnation>) {}

  /** Records that an incarnation enters COMMIT for a ring. The ring is created when its representative does so. */
  committed(incarnation: Incarnation, { representative, sequence }: RingId): RingInstance {
    const name = `${representative}.${sequence}`;
    let ring = this.#latest.get(name);
    if (ring === undefined || (representative === incarnation.nodeId && ring.founder !== incarnation))
      ring = this.#make(name, sequence, incarnation);
    ring.committed.add(incarnation);
    incarnation.committing = ring;
    return ring;
  }

  #make(name: string, sequence: number, founder: Incarnation): RingInstance {
    const number = (this.#numbers.get(name) ?? 0) + 1;
    this.#numbers.set(name, number);
    const ring = new RingInstance(name, sequence, founder, number);
    for (const incarnation of this.incarnations()) {
      if (incarnation === founder || !incarnation.alive) continue;
      for (const held of [incarnation.ring, incarnation.committing]) {
        if (held?.ringName !== name) continue;
        held.ambiguous = true;
        if (!ring.ambiguous) this.ambiguous++;
        ring.ambiguous = true;
      }
    }
    this.#latest.delete(name);
    this.#latest.set(name, ring);
    if (this.#latest.size > RINGS_MAX) this.#latest.delete(this.#latest.keys().next().value!);
    return ring;
  }
}
