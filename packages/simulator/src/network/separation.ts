import type { SeededRandom } from "../runtime/seeded-random.ts";

/** Selects the packets that are lost in a `cut` fault. By default, all packets are lost. */
export interface CutFilter {
  /** The probability that a packet is lost, from 0 to 1. Defaults to 1. */
  readonly loss?: number;
  /** The number of the only knet link that is affected. By default, all links are affected. */
  readonly link?: number;
  /** If set, datagrams of up to this many bytes are not affected. The size does not include the IP and UDP headers. */
  readonly passesBytes?: number;
}

interface Cut extends CutFilter {
  readonly from: readonly number[];
  readonly to: readonly number[];
}

/** Which nodes cannot reach which others, because of a partition or because one direction is cut. */
export class Separation {
  /** Whether a partition or a cut is in effect. */
  active = false;
  /** The side of each node; nodes without one are on a side together. */
  #sides: ReadonlyMap<number, number> | null = null;
  readonly #cuts = new Set<Cut>();

  /** Partitions the nodes, replacing any earlier partition. Returns a function that heals it. */
  split(sides: readonly (readonly number[])[]): () => void {
    const map = new Map(sides.flatMap((side, index) => side.map((id) => [id, index] as const)));
    this.#sides = map;
    this.active = true;
    return () => {
      if (this.#sides === map) this.#sides = null;
      this.#update();
    };
  }

  /** Loses packets in one direction, by default all. Returns a function that ends this. */
  cut(from: readonly number[], to: readonly number[], filter: CutFilter = {}): () => void {
    const cut = { ...filter, from, to };
    this.#cuts.add(cut);
    this.active = true;
    return () => {
      this.#cuts.delete(cut);
      this.#update();
    };
  }

  end(): void {
    this.#sides = null;
    this.#cuts.clear();
    this.active = false;
  }

  allows(from: number, to: number, link: number, bytes: number, random: SeededRandom): boolean {
    if (this.#sides !== null && this.#sides.get(from) !== this.#sides.get(to)) return false;
    for (const cut of this.#cuts) {
      if (!cut.from.includes(from) || !cut.to.includes(to) || (cut.link ?? link) !== link) continue;
      const { loss = 1, passesBytes = -1 } = cut;
      if (bytes > passesBytes && (loss === 1 || random.chance(loss))) return false;
    }
    return true;
  }

  #update(): void {
    this.active = this.#sides !== null || this.#cuts.size > 0;
  }
}
