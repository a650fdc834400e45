import type { ChurnResult } from "./churn-run.ts";
import { type MemorySample, megabytes, type NodeMemory } from "./memory-watch.ts";
import { fitTrend } from "./trend.ts";

/** The limits on memory use. */
export interface Bounds {
  /** The memory of an idle daemon, before and after the changes. */
  readonly idleBytes: number;
  /** The growth of live memory, for daemons that collect garbage before each sample. */
  readonly usedBytesPerChange: number;
  /** The growth of resident memory, for the other daemons. */
  readonly residentBytesPerHour: number;
}

export interface Verdict {
  /** A readable report of the measurements and their bounds. */
  readonly lines: readonly string[];
  /** The values that went beyond a bound. */
  readonly findings: readonly string[];
}

/** The shortest run over which resident growth can be measured, given the sawtooth of garbage collection. */
const RESIDENT_SECONDS = 2000;
/** The fraction of the changes that must be observed. Some follow each other too closely to be seen. */
const SEEN = 0.9;
const SECONDS_PER_HOUR = 3600;

/** A number that has a bound. */
interface Measurement {
  readonly text: string;
  readonly value: number;
  readonly bound: number;
  readonly boundText: string;
}

/** Checks the measurements of a run against the bounds. */
export function checkChurn(result: ChurnResult, bounds: Bounds): Verdict {
  const { changes, caused, clients, nodes } = result;
  const lines = [`${caused} membership changes caused, ${changes} seen; ${clients} clients came and went`];
  const findings: string[] = [];
  if (changes < caused * SEEN) findings.push(`only ${changes} of ${caused} membership changes were seen`);
  for (const node of nodes) {
    lines.push(levels(node));
    for (const measured of [idleMemory(node, bounds), growth(node, changes, bounds)]) {
      if (measured === null) continue;
      const beyond = !(measured.value <= measured.bound);
      const line = `node ${node.nodeId} ${measured.text}: ${beyond ? "exceeds" : "within"} ${measured.boundText}`;
      lines.push(line);
      if (beyond) findings.push(line);
    }
  }
  return { lines, findings };
}

function levels({ nodeId, before, changes, after }: NodeMemory): string {
  const during = changes.map(({ residentBytes }) => residentBytes);
  const mean = during.reduce((sum, bytes) => sum + bytes, 0) / during.length;
  return [
    `node ${nodeId}: resident when idle ${megabytes(settled(before))} MB`,
    `during the changes ${megabytes(mean)} MB, at most ${megabytes(Math.max(...during))} MB`,
    `idle again ${megabytes(settled(after))} MB`,
    `file-backed ${megabytes(after.at(-1)!.fileBytes)} MB`,
  ].join("; ");
}

function idleMemory({ before, after }: NodeMemory, { idleBytes }: Bounds): Measurement {
  const value = Math.max(settled(before), settled(after));
  return {
    text: `when idle ${megabytes(value)} MB`,
    value,
    bound: idleBytes,
    boundText: `${megabytes(idleBytes)} MB`,
  };
}

/** The peak resident memory in the second half of an idle phase. */
function settled(samples: readonly MemorySample[]): number {
  const second = samples.slice(Math.floor(samples.length / 2));
  return Math.max(...second.map(({ residentBytes }) => residentBytes));
}

/** The slope of the line through the samples, or null when they are too few. */
function growth(
  { changes: samples, collected }: NodeMemory,
  changes: number,
  bounds: Bounds,
): Measurement | null {
  const seconds = samples.at(-1)!.seconds - samples[0]!.seconds;
  if (collected) {
    const perChange = seconds / changes;
    const trend = fitTrend(samples.map((sample) => ({ ...sample, value: sample.usedBytes })));
    const [value, error] = [trend.slope * perChange, trend.slopeError * perChange];
    return {
      text: `in use ${megabytes(trend.mean)} MB, ${value.toFixed(0)} ± ${error.toFixed(0)} bytes more with each change`,
      value,
      bound: bounds.usedBytesPerChange,
      boundText: `${bounds.usedBytesPerChange} bytes`,
    };
  }
  if (seconds < RESIDENT_SECONDS) return null;
  const trend = fitTrend(samples.map((sample) => ({ ...sample, value: sample.residentBytes })));
  const [value, error] = [trend.slope * SECONDS_PER_HOUR, trend.slopeError * SECONDS_PER_HOUR];
  return {
    text: `resident ${megabytes(trend.mean)} MB, ${megabytes(value)} ± ${megabytes(error)} MB more with each hour`,
    value,
    bound: bounds.residentBytesPerHour,
    boundText: `${megabytes(bounds.residentBytesPerHour)} MB`,
  };
}
