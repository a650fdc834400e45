import type { UnstableRun } from "./unstable-node.ts";

type Measured = NonNullable<UnstableRun["figures"]>;

const sum = (values: readonly number[]) => values.reduce((total, value) => total + value, 0);
const seconds = (ms: number) => (ms === Infinity ? "never" : `${(ms / 1000).toFixed(1)} s`);
const hosts = (count: number) => count.toFixed(2);

/** Returns the cells of a table for each figure. Several rounds yield the mean, because a median would hide a rare reset. */
export function unstableTables(runs: readonly UnstableRun[]): string[][][] {
  if (runs.length === 0) return [];
  const faults = [...new Set(runs.map(({ fault }) => fault))];
  const rings = [...new Set(runs.map(({ ring }) => ring))];
  /** A failed run yields NaN, so that no sum looks better for it. */
  const figureOf = (fault: string, ring: string, figure: keyof Measured) => {
    const found = runs
      .filter((run) => run.fault === fault && run.ring === ring)
      .map(({ figures }) => figures);
    return found.every((one) => one !== null)
      ? sum(found.map((one) => one[figure])) / found.length
      : Number.NaN;
  };
  const row = (title: string, value: (ring: string) => number, format = seconds) => [
    title,
    ...rings.map(value).map((one) => (Number.isNaN(one) ? "failed" : format(one))),
  ];
  const table = (title: string, figure: keyof Measured, format = seconds) => [
    [`${title}, when one host`, ...rings],
    ...faults.map((fault) => row(fault, (ring) => figureOf(fault, ring, figure), format)),
  ];
  const withSum = (title: string, figure: keyof Measured, format = seconds) => [
    ...table(title, figure, format),
    row("sum", (ring) => sum(faults.map((fault) => figureOf(fault, ring, figure))), format),
  ];
  return [
    withSum("hosts reset", "hostsReset", hosts),
    withSum("hosts that lose quorum", "hostsLosingQuorum", hosts),
    withSum("time without service", "outageMs"),
    table("longest pause", "pauseMs"),
    table("return after the repair", "returnMs"),
  ];
}
