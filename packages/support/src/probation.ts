/** After so many probes without any answer, loss is an unlikely explanation. */
const UNANSWERED_PROBES = 5;
/** A long path has many probes in flight. */
const PROBES_MAX = 80;

/**
 * Tests whether a network path that has failed is reliable again. The path is a knet link, or the path to a node that
 * was excluded from the ring. The caller sends probes, and records each probe and each answer here.
 *
 * Probes have no timeout. A lost probe remains as a gap between answered probes, so neither high latency nor reordering
 * counts as loss.
 */
export class Probation {
  readonly #probes: { readonly sentMs: number; isAnswered: boolean }[] = [];
  #count = 0;

  /**
   * @param answersInRow how many consecutive probes must be answered
   * @param gapsMax how many of the last 80 probes may be lost. By default there is no limit, so even a lossy path
   *   passes eventually.
   */
  constructor(
    readonly answersInRow: number,
    readonly gapsMax = PROBES_MAX,
  ) {}

  /** Records a probe that is being sent, and returns its number. */
  nextProbe(sentMs: number): number {
    if (this.#probes.push({ sentMs, isAnswered: false }) > PROBES_MAX) this.#probes.shift();
    return ++this.#count;
  }

  /**
   * Records the answer to the probe that was sent at `sentMs`. Returns false if no such probe is waiting for an answer.
   */
  takeAnswer(sentMs: number): boolean {
    const probe = this.#probes.find((one) => one.sentMs === sentMs && !one.isAnswered);
    if (probe !== undefined) probe.isAnswered = true;
    return probe !== undefined;
  }

  /** True if at least five probes have been sent, and none of the last 80 has been answered. */
  get isUnanswered(): boolean {
    return this.#probes.length >= UNANSWERED_PROBES && !this.#probes.some(({ isAnswered }) => isAnswered);
  }

  /**
   * True if `answersInRow` consecutive probes were answered, and at most `gapsMax` probes were lost.
   *
   * A probe counts as lost only if it lies between two answered probes. Probes before the first answer were sent during
   * the outage, and probes after the last answer may still be in flight.
   */
  get isPassed(): boolean {
    const answers = this.#probes.map(({ isAnswered }) => isAnswered);
    let inRow = 0;
    let mostInRow = 0;
    let gaps = 0;
    for (const isAnswered of answers.slice(answers.indexOf(true), answers.lastIndexOf(true) + 1)) {
      if (!isAnswered) gaps++;
      inRow = isAnswered ? inRow + 1 : 0;
      mostInRow = Math.max(mostInRow, inRow);
    }
    return mostInRow >= this.answersInRow && gaps <= this.gapsMax;
  }
}
