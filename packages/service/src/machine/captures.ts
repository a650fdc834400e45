import { compressSlice } from "../protocol/compression.ts";
import type { SizeStep, TaskResult, Write } from "../protocol/tasks.ts";
import type { Capture } from "../values/capture.ts";

/** The captures that a state machine has begun and not finished. Each task takes one slice; see values/capture.ts. */
export class Captures {
  readonly #byId = new Map<number, Capture>();
  #measuring: Capture | null = null;

  /**
   * @param begin returns the capture, if the task begins one
   * @throws TypeError for a value that cannot be serialized
   */
  write({ id, begins }: Write, begin: (start: NonNullable<Write["begins"]>) => Capture): TaskResult<Write> {
    const capture = begins === undefined ? this.#byId.get(id) : begin(begins);
    if (capture === undefined) return { failure: "the node has replaced its copy of the state" };
    // A capture that throws is not resumed.
    this.#byId.delete(id);
    // The ring takes longer to carry a state than the nodes take to compress it.
    const line = compressSlice(capture.nextSlice());
    if (!capture.isComplete) this.#byId.set(id, capture);
    return { line, isLast: capture.isComplete };
  }

  /** Takes the next slice of the capture that measures the state, or begins such a capture. */
  measure(begin: () => Capture): SizeStep {
    const capture = this.#measuring ?? begin();
    this.#measuring = null;
    capture.nextSlice();
    if (!capture.isComplete) this.#measuring = capture;
    return { bytes: capture.size, isLast: capture.isComplete };
  }

  release(id: number): void {
    this.#byId.get(id)?.end();
    this.#byId.delete(id);
  }

  endMeasuring(): void {
    this.#measuring?.end();
    this.#measuring = null;
  }

  releaseAll(): void {
    for (const id of this.#byId.keys()) this.release(id);
    this.endMeasuring();
  }
}
