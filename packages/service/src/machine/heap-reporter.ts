/** Measures the heap of a service's process. */
import { constants, type PerformanceEntry, PerformanceObserver } from "node:perf_hooks";
import { getHeapSpaceStatistics } from "node:v8";
import type { HeapUse } from "../protocol/process-messages.ts";

const PERIOD_MS = 1000;

type Collection = PerformanceEntry & { readonly detail?: { readonly kind: number } };

/**
 * Calls `report` after each full garbage collection. Returns a function that calls `report` unless it has been called
 * within the last second.
 */
export function reportHeap(report: (use: Omit<HeapUse, "limitBytes">) => void): () => void {
  let liveBytes = 0;
  let reportedMs = -PERIOD_MS;
  const measure = (hasCollected: boolean) => {
    // `max_heap_mb` does not limit the young generation.
    const spaces = getHeapSpaceStatistics().filter(({ space_name }) => !space_name.startsWith("new_"));
    const usedBytes = spaces.reduce((sum, space) => sum + space.space_used_size, 0);
    liveBytes = hasCollected ? usedBytes : Math.min(liveBytes, usedBytes);
    reportedMs = performance.now();
    report({ usedBytes, liveBytes });
  };
  const isFull = ({ detail }: Collection) => detail?.kind === constants.NODE_PERFORMANCE_GC_MAJOR;
  if (PerformanceObserver.supportedEntryTypes.includes("gc"))
    new PerformanceObserver((list) => list.getEntries().some(isFull) && measure(true)).observe({
      type: "gc",
    });
  return () => {
    if (performance.now() - reportedMs >= PERIOD_MS) measure(false);
  };
}
