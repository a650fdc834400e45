/** A path that loses 20 % answers so many probes in a row in one attempt of 90; one that loses 40 %, in one of 27,000. */
const PROOF_ANSWERS = 20;
/** The hellos bring so many probes in about a second. */
const UNANSWERED_PROBES = 5;
/** A long path has many probes in flight. */
const PROBES_MAX = 4 * PROOF_ANSWERS;

/**
 * The proof that a returning suspect answers reliably (spec totem 6.8). Retransmissions could complete a merge with a
 * lossy node, but the programs above would then stall in their own state transfer, and sbd resets healthy hosts for that.
 * No probe has a timeout: a lost one remains as a gap, so neither distance nor reordering counts as loss.
 */
export class Probation {
  readonly #probes: { readonly sentMs: number; isAnswered: boolean }[] = [];
  #count = 0;

  /** Records a probe that is being sent, and returns its number. */
  nextProbe(sentMs: number): number {
    if (this.#probes.push({ sentMs, isAnswered: false }) > PROBES_MAX) this.#probes.shift();
    return ++this.#count;
  }

  /** Records an answer, and returns whether one of these probes was waiting for it. */
  takeAnswer(sentMs: number): boolean {
    const probe = this.#probes.find((one) => one.sentMs === sentMs && !one.isAnswered);
    if (probe !== undefined) probe.isAnswered = true;
    return probe !== undefined;
  }

  /** Whether several probes have been sent, and none has an answer. */
  get isUnanswered(): boolean {
    return this.#probes.length >= UNANSWERED_PROBES && !this.#probes.some(({ isAnswered }) => isAnswered);
  }

  get isPassed(): boolean {
    let inRow = 0;
    for (const { isAnswered } of this.#probes) {
      inRow = isAnswered ? inRow + 1 : 0;
      if (inRow === PROOF_ANSWERS) return true;
    }
    return false;
  }
}
