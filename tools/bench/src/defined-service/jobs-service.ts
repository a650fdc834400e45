import { randomBytes } from "node:crypto";
import { createRequire } from "node:module";
import { join } from "node:path";
import { constants, type PerformanceEntry, PerformanceObserver } from "node:perf_hooks";
import { pathToFileURL } from "node:url";

// The query of this module's URL names the checkout whose packages are measured.
const checkout = new URL(import.meta.url).searchParams.get("checkout") ?? "";
const file = createRequire(join(checkout, "package.json")).resolve("@corosync/service");
const { defineService }: typeof import("@corosync/service") = await import(pathToFileURL(file).href);

interface Job {
  owner: string;
  tries: number;
  due: number;
  note: string;
}

/** The beginning and the end of a pause, in ms since 1970. */
export type Span = readonly [startMs: number, endMs: number];

type Collection = PerformanceEntry & { readonly detail?: { readonly kind: number } };

const collections: Span[] = [];
/**
 * When the current full collection began to mark objects. Node reports only the collection's last pause, but the marking
 * steps before that pause can delay a call as much.
 */
let markingSinceMs: number | null = null;
new PerformanceObserver((list) => {
  for (const { startTime, duration, detail } of list.getEntries() as Collection[]) {
    const startMs = performance.timeOrigin + startTime;
    if (detail?.kind === constants.NODE_PERFORMANCE_GC_INCREMENTAL) markingSinceMs ??= startMs;
    else if (detail?.kind === constants.NODE_PERFORMANCE_GC_MAJOR) {
      collections.push([markingSinceMs ?? startMs, startMs + duration]);
      markingSinceMs = null;
    } else if (markingSinceMs === null && duration > 5) collections.push([startMs, startMs + duration]);
  }
}).observe({ type: "gc" });

/** A state of records. With a short note, each takes about 130 bytes, and such records are the slowest to serialize. */
export const service = defineService({
  name: "jobs",
  id: 20,
  requireQuorum: true,
  initial: () => new Map<string, Job>(),
  commands: {
    add(jobs, { count, noteLength }: { count: number; noteLength: number }) {
      for (let i = 0; i < count; i++)
        jobs.set(`job-${jobs.size}`, {
          owner: `worker-${i % 50}`,
          tries: i % 3,
          due: 1.7e12 + i,
          note: randomBytes(0.75 * noteLength).toString("base64"),
        });
    },
    /** Changes both a record and the map, so that a snapshot has to copy both. */
    retry(jobs, index: number) {
      jobs.set("last", jobs.get(`job-${index}`)!);
      return ++jobs.get("last")!.tries;
    },
    /** The journal stores the argument, so this command brings the next snapshot nearer. */
    ignore: (_jobs, _text: string) => undefined,
  },
  queries: {
    collections: (): Span[] =>
      markingSinceMs === null
        ? collections.splice(0)
        : [...collections.splice(0), [markingSinceMs, Number.MAX_SAFE_INTEGER]],
    usage: () => process.resourceUsage(),
  },
});
