import { median } from "../sample-table.ts";
import type { UnstableRun } from "./unstable-node.ts";

type Measured = NonNullable<UnstableRun["figures"]>;

const sum = (values: readonly number[]) => values.reduce((total, value) => total + value, 0);
const seconds = (ms: number) => (ms === Infinity ? "never" : `${(ms / 1000).toFixed(1)} s`);

/** Returns the cells of four tables: the time without delivery, the longest pause, the return, and wrong exclusions. */
export function unstableTables(runs: readonly UnstableRun[]): string[][][] {
  if (runs.length === 0) return [];
  const faults = [...new Set(runs.map(({ fault }) => fault))];
  const rings = [...new Set(runs.map(({ ring }) => ring))];
  /** A failed run yields NaN, so that no sum looks better for it. */
  const figureOf = (fault: string, ring: string, read: (one: Measured) => number, combine = median) => {
    const found = runs
      .filter((run) => run.fault === fault && run.ring === ring)
      .map(({ figures }) => figures);
    return found.every((one) => one !== null) ? combine(found.map(read)) : Number.NaN;
  };
  const row = (title: string, value: (ring: string) => number, format = seconds) => [
    title,
    ...rings.map(value).map((one) => (Number.isNaN(one) ? "failed" : format(one))),
  ];
  const table = (title: string, read: (one: Measured) => number, format = seconds, combine = median) => [
    [`${title}, when one node`, ...rings],
    ...faults.map((fault) => row(fault, (ring) => figureOf(fault, ring, read, combine), format)),
  ];
  const outageMs = ({ unstable }: Measured) => unstable.outageMs;
  const totalMs = (ring: string) => sum(faults.map((fault) => figureOf(fault, ring, outageMs)));
  const outages = [...table("time without delivery", outageMs), row("sum", totalMs)];
  if (rings.includes("C") && totalMs("C") > 0)
    outages.push(
      row(
        "sum / C",
        (ring) => totalMs(ring) / totalMs("C"),
        (ratio) => ratio.toFixed(2),
      ),
    );
  return [
    outages,
    table("longest pause", ({ pauseMs }) => pauseMs),
    table("return after the repair", ({ mergeMs }) => mergeMs),
    table(
      "a healthy node was excluded",
      ({ unstable }) => Number(unstable.excludesHealthy),
      (count) => (count > 0 ? "yes" : "no"),
      sum,
    ),
  ];
}
