/** A walk over the state that takes one step for each task, and begins again after its last step. */
export class Walk<Step extends { readonly isLast: boolean }> {
  #steps: Iterator<Step> | null = null;

  constructor(readonly begin: (state: object) => Iterator<Step>) {}

  step(state: object): Step {
    const steps = this.#steps ?? this.begin(state);
    // Clear the walk first, so that a walk that throws is not resumed.
    this.#steps = null;
    const step: Step = steps.next().value;
    if (!step.isLast) this.#steps = steps;
    return step;
  }

  reset(): void {
    this.#steps = null;
  }
}
