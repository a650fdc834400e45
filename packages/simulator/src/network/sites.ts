import type { Counts } from "../runtime/counts.ts";
import type { SeededRandom } from "../runtime/seeded-random.ts";

/** The bytes of the Ethernet, IP and UDP headers. */
const HEADER_BYTES = 42;

/** A line between two sites. Both directions have the same values, and a queue of their own. */
export interface Line {
  /** The positions of the two sites in `Sites.nodes`. */
  readonly between: readonly [number, number];
  /** The link of knet that takes this line. Default: all. */
  readonly link?: number;
  /** The delay in each direction. */
  readonly delayMs: number;
  /** The probability that a datagram is lost. Default 0. */
  readonly loss?: number;
  /** The bandwidth. Default: unlimited. */
  readonly megabitsPerSecond?: number;
  /** A datagram that would wait in the queue for longer is dropped. Default: none is. */
  readonly queueMs?: number;
}

/** Where the nodes are. Packets within a site, and between sites without a line, meet only the profile's conditions. */
export interface Sites {
  /** The node ids of each site. */
  readonly nodes: readonly (readonly number[])[];
  readonly lines: readonly Line[];
}

/** The lines of a running network. */
export class Lines {
  /** The site of each node, indexed by id. */
  readonly #siteOf: number[] = [];
  readonly #directions: readonly Direction[];

  constructor({ nodes, lines }: Sites, random: SeededRandom, counts: Counts) {
    for (const [site, ids] of nodes.entries()) for (const id of ids) this.#siteOf[id] = site;
    this.#directions = lines.flatMap((line) => {
      const [one, other] = line.between;
      return [
        new Direction(line, one, other, random, counts),
        new Direction(line, other, one, random, counts),
      ];
    });
  }

  /** The direction of the line that a packet takes, if it takes one. */
  between(from: number, to: number, link: number): Direction | undefined {
    const [fromSite, toSite] = [this.#siteOf[from], this.#siteOf[to]];
    if (fromSite === toSite) return undefined;
    return this.#directions.find(
      (one) => one.fromSite === fromSite && one.toSite === toSite && (one.line.link ?? link) === link,
    );
  }
}

/** One direction of a line: a drop-tail queue, and a delay. */
class Direction {
  /** When the last datagram has left the queue. */
  #freeMs = 0;

  constructor(
    readonly line: Line,
    readonly fromSite: number,
    readonly toSite: number,
    readonly random: SeededRandom,
    readonly counts: Counts,
  ) {}

  /**
   * Returns when a datagram arrives, or null if it is lost.
   * @param localMs the time that it takes within the sites
   */
  carry(lengthBytes: number, nowMs: number, localMs: number): number | null {
    const { delayMs, loss = 0, megabitsPerSecond = Infinity, queueMs = Infinity } = this.line;
    if (this.#freeMs - nowMs > queueMs) {
      this.counts.overflowed++;
      return null;
    }
    this.#freeMs =
      Math.max(this.#freeMs, nowMs) + (8 * (lengthBytes + HEADER_BYTES)) / (1000 * megabitsPerSecond);
    if (!this.random.chance(loss)) return this.#freeMs + delayMs + localMs;
    this.counts.lost++;
    return null;
  }
}
