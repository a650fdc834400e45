import type { SeededRandom } from "../runtime/seeded-random.ts";

interface Cut {
  readonly from: readonly number[];
  readonly to: readonly number[];
  readonly loss: number;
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
  cut(from: readonly number[], to: readonly number[], loss = 1): () => void {
    const cut = { from, to, loss };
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

  allows(from: number, to: number, random: SeededRandom): boolean {
    if (this.#sides !== null && this.#sides.get(from) !== this.#sides.get(to)) return false;
    for (const cut of this.#cuts)
      if (cut.from.includes(from) && cut.to.includes(to) && (cut.loss === 1 || random.chance(cut.loss)))
        return false;
    return true;
  }

  #update(): void {
    this.active = this.#sides !== null || this.#cuts.size > 0;
  }
}
