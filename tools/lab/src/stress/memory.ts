import { resolve } from "node:path";
import { fitTrend } from "./trend.ts";

/** Makes a daemon report its memory. Compiled code grows for thousands of changes without being a leak, so the JIT is off. */
export const MEMORY_REPORT_ARGS = [
  "--expose-gc",
  "--jitless",
  "--import",
  resolve(import.meta.dirname, "../../dist/stress/memory-report.js"),
];

/** These changes fill the membership history, which keeps 1000 entries. */
export const WARM_UP_CHANGES = 1050;
/** Memory also grows in steps of about 20 kB, which would look like a leak over fewer changes. */
const MIN_MEASURED_CHANGES = 700;
/** A leak would cost more than 100 bytes: an object and its table entry. */
const MAX_BYTES_PER_CHANGE = 60;
/** 1.1 times the 142 MB of a C daemon whose memory is locked. */
const MAX_IDLE_BYTES = 156e6;

interface MemorySample {
  /** The membership changes before the sample. */
  readonly changes: number;
  readonly liveBytes: number;
  readonly residentBytes: number;
}

/** Judges the log of a daemon that has reported its memory through many membership changes, and is idle now. */
export function checkMemory(log: readonly string[]): { readonly passed: boolean; readonly text: string } {
  const samples = readSamples(log);
  const idle = samples.at(-1);
  if (idle === undefined || idle.changes < WARM_UP_CHANGES + MIN_MEASURED_CHANGES)
    return { passed: false, text: `${idle?.changes ?? 0} membership changes are too few to find a leak` };

  // The idle daemon has fewer clients, which would hide some growth.
  const measured = samples.filter(({ changes }) => changes > WARM_UP_CHANGES && changes < idle.changes);
  const { mean, slope, slopeError } = fitTrend(
    measured.map(({ changes, liveBytes }) => ({ step: changes, value: liveBytes })),
  );
  const figures = [
    `${megabytes(mean)} in use`,
    `${slope.toFixed(0)} ± ${slopeError.toFixed(0)} bytes more with each change (limit ${MAX_BYTES_PER_CHANGE})`,
    `${megabytes(idle.residentBytes)} resident when idle (limit ${megabytes(MAX_IDLE_BYTES)})`,
  ];
  return {
    passed: slope <= MAX_BYTES_PER_CHANGE && idle.residentBytes <= MAX_IDLE_BYTES,
    text: figures.join(", "),
  };
}

function readSamples(log: readonly string[]): MemorySample[] {
  const samples: MemorySample[] = [];
  let changes = 0;
  for (const line of log) {
    if (line.includes("A new membership")) changes++;
    const report = /^memory (\d+) (\d+)$/.exec(line);
    if (report !== null)
      samples.push({ changes, liveBytes: Number(report[1]), residentBytes: Number(report[2]) });
  }
  return samples;
}

function megabytes(bytes: number): string {
  return `${(bytes / 1e6).toFixed(1)} MB`;
}
