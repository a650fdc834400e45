import type { Report } from "../protocol/process-messages.ts";
import { ENTRY_EVENT_BYTES_MAX, eventBytesOf } from "../protocol/requests.ts";
import type { Effects, TaskResult } from "../protocol/tasks.ts";

/** The ring's thread reads each report in one step, so a report ends when it has this size. */
const REPORT_BYTES = 1024 * 1024;

/** Divides results into reports that the node can read without delaying its ring. */
export function* reportsOf(results: readonly TaskResult[]): Generator<Report> {
  let collected: TaskResult[] = [];
  let collectedBytes = 0;
  for (let result of results) {
    const { events = [], reply, changes } = (result ?? {}) as Effects;
    const eventBytes = events.reduce((sum, text) => sum + eventBytesOf(text), 0);
    if (collected.length > 0 && collectedBytes + eventBytes > REPORT_BYTES) {
      yield { type: "results", results: collected };
      collected = [];
      collectedBytes = 0;
    }
    if (eventBytes > ENTRY_EVENT_BYTES_MAX) {
      const lostEvent = `A single command emitted more than ${ENTRY_EVENT_BYTES_MAX / 2 ** 20} MiB of events.`;
      result = { ...result, events: [], lostEvent };
    } else if (eventBytes > REPORT_BYTES) {
      yield* eventReports(events);
      result = { ...result, events: [] };
    }
    collected.push(result);
    collectedBytes += eventBytes + (reply?.text.length ?? 0) + (changes?.length ?? 0);
  }
  yield { type: "results", results: collected };
}

function* eventReports(events: readonly string[]): Generator<Report> {
  for (let start = 0, end = 0; start < events.length; start = end) {
    for (let bytes = 0; bytes < REPORT_BYTES && end < events.length; end++)
      bytes += eventBytesOf(events[end]!);
    yield { type: "events", events: events.slice(start, end) };
  }
}
