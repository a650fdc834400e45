import type { Sizes } from "../protocol/sizes.ts";
import type { Write } from "../protocol/tasks.ts";
import type { TaskQueue } from "./task-queue.ts";

type Start = NonNullable<Write["begins"]>;

/** The most by which the journal grows during a capture, as a multiple of the state's size. */
const GROWTH_MAX = 2;

export interface CaptureParts {
  readonly tasks: Pick<TaskQueue, "run" | "takeCaptureId">;
  readonly journal: { readonly appendedBytes: number; readonly sizes: Sizes };
}

export interface CaptureListener {
  /** Called at the moment that the capture shows, between the results of the entries before and after that moment. */
  begun(): void;
  /** Call `next` for further lines. */
  lines(lines: string[], isLast: boolean): void;
  failed(cause: string): void;
}

/**
 * Reads a capture of the state (values/capture.ts) in steps, between which the state machine applies entries. The
 * listener is not called after the state machine has been lost.
 *
 * A step waits behind all entries that are queued. So the more the journal has grown since the previous step, the more
 * slices a step takes, and the capture finishes however busy the service is.
 */
export class CaptureReader {
  readonly #id: number;
  #appendedBytes: number;
  #hasEnded = false;

  constructor(
    private readonly parts: CaptureParts,
    start: Start,
    private readonly listener: CaptureListener,
  ) {
    const { tasks, journal } = parts;
    this.#id = tasks.takeCaptureId();
    this.#appendedBytes = journal.appendedBytes;
    this.#read(1, { ...start, sliceCharacters: journal.sizes.sliceCharacters });
  }

  next(): void {
    const { appendedBytes, sizes } = this.parts.journal;
    const extra = Math.floor((appendedBytes - this.#appendedBytes) / (GROWTH_MAX * sizes.sliceCharacters));
    this.#appendedBytes = appendedBytes;
    this.#read(1 + extra);
  }

  release(): void {
    if (!this.#hasEnded) this.parts.tasks.run({ type: "release", id: this.#id });
    this.#hasEnded = true;
  }

  #read(count: number, begins?: Start): void {
    const lines: string[] = [];
    for (let left = count; left > 0 && !this.#hasEnded; left--)
      this.parts.tasks.run({ type: "write", id: this.#id, ...(begins && { begins }) }, (result) => {
        if (begins !== undefined && !this.#hasEnded) this.listener.begun();
        if (this.#hasEnded) return;
        this.#hasEnded = "failure" in result || result.isLast;
        if ("failure" in result) this.listener.failed(result.failure);
        else if (lines.push(result.line) === count || result.isLast)
          this.listener.lines(lines, result.isLast);
      });
  }
}

/** Reads a whole capture, and calls `done` with its lines or the cause of a failure. Later tasks wait meanwhile. */
export function readAtOnce(
  tasks: Pick<TaskQueue, "repeat" | "takeCaptureId">,
  begins: Start,
  done: (result: string[] | { readonly failure: string }) => void,
): void {
  const task: Write = { type: "write", id: tasks.takeCaptureId() };
  const lines: string[] = [];
  tasks.repeat<Write>({ ...task, begins }, (result) => {
    if (!("failure" in result) && lines.push(result.line) > 0 && !result.isLast) return task;
    done("failure" in result ? result : lines);
    return null;
  });
}
