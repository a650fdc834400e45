import type { ServiceHost } from "@corosync/engine";
import type { LocalReplica } from "../journal/local-replica.ts";
import type { TaskQueue } from "../process/task-queue.ts";
import type { HeapWatch } from "../status/heap-watch.ts";
import { NOT_MEASURED, type ServiceStatus } from "../status/service-status.ts";

/** The supported size of a serialized state. A larger state is reported, but is still stored and transferred. */
export const STATE_BYTES_MAX = 256 * 1024 * 1024;
const TOO_LARGE = `The state is larger than its limit of ${STATE_BYTES_MAX / 2 ** 20} MiB. No data is lost, but snapshots and restarts are slow, and a command that exceeds max_heap_mb is undone. Remove data from the state.`;
/** A step takes about 2 ms. */
const STEP_PAUSE_MS = 40;
/** The pause before a walk is `PAUSE_PER_STEP_MS` for each step of the previous walk, within these limits. */
const WALK_PAUSE_MS = { min: 1000, max: 10_000 };
const PAUSE_PER_STEP_MS = 200;

export interface SizeParts {
  readonly host: Pick<ServiceHost, "setTimer">;
  readonly tasks: Pick<TaskQueue, "run">;
  readonly heap: Pick<HeapWatch, "isNearlyFull" | "freeBytes">;
  readonly replica: Pick<LocalReplica, "journal">;
  readonly status: Pick<ServiceStatus, "summary" | "setProblem" | "setNumber">;
}

/** Measures the state while entries change it, publishes the size, and reports a state that has outgrown its limit. */
export class SizeWatch {
  #pauseMs: number;
  /** True if an entry has been applied since the last walk began. */
  #isChanged = false;
  #state: "idle" | "walking" | "ended" = "idle";
  #cancelTimer: (() => void) | null = null;

  constructor(private readonly parts: SizeParts) {
    this.#pauseMs = parts.status.summary.bytes === NOT_MEASURED ? 0 : WALK_PAUSE_MS.min;
  }

  stateChanged(): void {
    this.#isChanged = true;
    if (this.#state !== "idle") return;
    this.#state = "walking";
    this.#cancelTimer = this.parts.host.setTimer(this.#pauseMs, () => {
      this.#isChanged = false;
      if (this.parts.heap.isNearlyFull) this.#state = "idle";
      else this.#step(1);
    });
  }

  end(): void {
    this.#state = "ended";
    this.#cancelTimer?.();
  }

  #step(count: number): void {
    const { tasks, status, host, replica } = this.parts;
    tasks.run({ type: "measure" }, (step) => {
      if (this.#state === "ended") return;
      const isTooLarge = "bytes" in step && step.bytes > STATE_BYTES_MAX;
      if ("bytes" in step && (step.isLast || isTooLarge))
        status.setProblem("size", isTooLarge ? TOO_LARGE : null);
      if ("bytes" in step && !step.isLast) {
        this.#cancelTimer = host.setTimer(STEP_PAUSE_MS, () => this.#step(count + 1));
        return;
      }
      if ("bytes" in step) {
        status.setNumber("bytes", step.bytes);
        replica.journal.stateBytes = step.bytes;
      }
      this.#pauseMs = Math.min(Math.max(count * PAUSE_PER_STEP_MS, WALK_PAUSE_MS.min), WALK_PAUSE_MS.max);
      this.#state = "idle";
      if (this.#isChanged) this.stateChanged();
    });
  }
}
