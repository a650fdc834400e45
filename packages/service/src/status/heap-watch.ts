import type { HeapUse } from "../protocol/process-messages.ts";
import type { ServiceStatus } from "./service-status.ts";

/**
 * The shares of the heap from which the problem is reported, and below which the report ends. V8 collects garbage at the
 * latest when half of the remaining room is used, so a heap that grows is noticed before it is 88 % full.
 */
const REPORTED = { from: 0.75, until: 0.7 };
/** A capture copies the list of a container's entries, which can take a tenth of the state's memory. */
const NO_CAPTURES_FROM = 0.9;

/** Follows the heap of the service's process, and reports a problem well before that heap is full. */
export class HeapWatch {
  /** All values are 0 if the service has no process of its own. */
  use: HeapUse = { usedBytes: 0, liveBytes: 0, limitBytes: 0 };
  /** True while the problem is reported. */
  #isHigh = false;

  constructor(private readonly status: Pick<ServiceStatus, "setProblem">) {}

  /** True if a capture of the state might exhaust the heap. */
  get isNearlyFull(): boolean {
    return this.use.liveBytes > NO_CAPTURES_FROM * this.use.limitBytes;
  }

  get freeBytes(): number {
    const { liveBytes, limitBytes } = this.use;
    return limitBytes === 0 ? Number.POSITIVE_INFINITY : limitBytes - liveBytes;
  }

  measured(use: HeapUse): void {
    const { liveBytes, limitBytes } = use;
    this.use = use;
    const isHigh = liveBytes > (this.#isHigh ? REPORTED.until : REPORTED.from) * limitBytes;
    if (isHigh === this.#isHigh) return;
    this.#isHigh = isHigh;
    const text = `The service's process uses more than ${100 * REPORTED.until} % of its heap of ${limitBytes / 2 ** 20} MB. When the heap is full, commands fail and the state may not load. Raise max_heap_mb and restart the nodes one by one, or remove data from the state.`;
    this.status.setProblem("heap", isHigh ? text : null);
  }
}
