import type { Contender, Figures } from "./case-run.ts";

const C: Contender = { name: "C", kind: "c" };
const OURS: readonly Contender[] = [
  { name: "ours", kind: "ts" },
  // The faults of 2 s must be shorter, or a node would be excluded as requested, whereas C waits for it.
  { name: "ours with failure_timeout", kind: "ts", totem: { failure_timeout: 2500 } },
];

/** A contender is worse if it loses this many rounds before it passes as many. */
const DECIDING_ROUNDS = 2;
const ALLOWANCE_MS = 2000;
/** An unstable node may take this long to return, however quick C is, because it has to be stable for a while. */
const RETURN_MS = 10_000;

/** In a sweep, the share of the cases that may be worse, and by how much the sum of the pauses may exceed C's. */
const WORSE_SHARE = 0.05;
const SUM_FACTOR = 1.1;

/** The figures of each round, by the contender's name, and the names of those that are worse than C. */
export interface Comparison {
  readonly rounds: readonly ReadonlyMap<string, Figures>[];
  readonly worse: readonly string[];
}

/** Whether anything takes more than twice as long as with C, plus 2 s, or only ours exclude a healthy node. */
function loses(ours: Figures, c: Figures): boolean {
  const exceeds = (oursMs: number, cMs: number) => oursMs > 2 * cMs + ALLOWANCE_MS;
  if (exceeds(ours.pauseMs, c.pauseMs)) return true;
  const mergesLate = exceeds(ours.mergeMs, c.mergeMs);
  if (!ours.unstable || !c.unstable) return mergesLate;
  return (
    (mergesLate && ours.mergeMs > RETURN_MS) ||
    exceeds(ours.unstable.outageMs, c.unstable.outageMs) ||
    (ours.unstable.excludesHealthy && !c.unstable.excludesHealthy)
  );
}

/**
 * Runs C and our daemons at the same time, so that both meet the same load of the machine. Ours are worse if they lose
 * two of three rounds. If they pass the first round, the others are saved.
 * @param run runs the case once; rounds count from 1
 */
export async function compareWithC(
  run: (contender: Contender, round: number) => Promise<Figures>,
): Promise<Comparison> {
  const rounds: ReadonlyMap<string, Figures>[] = [];
  const lost = ({ name }: Contender): number =>
    rounds.filter((round) => round.has(name) && loses(round.get(name)!, round.get(C.name)!)).length;
  const isUndecided = (one: Contender): boolean =>
    lost(one) > 0 && lost(one) < DECIDING_ROUNDS && rounds.length - lost(one) < DECIDING_ROUNDS;
  for (let open = OURS; open.length > 0; open = open.filter(isUndecided)) {
    const runs = [C, ...open].map(async (one) => [one.name, await run(one, rounds.length + 1)] as const);
    rounds.push(new Map(await Promise.all(runs)));
  }
  return { rounds, worse: OURS.filter((one) => lost(one) >= DECIDING_ROUNDS).map(({ name }) => name) };
}

/**
 * Judges the times of a sweep as a whole, because single ones vary. One case suffices in which ours repeatedly lose a
 * host that C keeps. Only first rounds are summed, since the others run only after a loss.
 * @returns the reasons why the sweep fails
 */
export function sweepFailures(cases: readonly Comparison[]): string[] {
  const pausesMs = (name: string) =>
    Math.round(cases.reduce((sum, { rounds }) => sum + rounds[0]!.get(name)!.pauseMs, 0));
  const losesHost = (one?: Figures) => one?.mergeMs === Infinity || one?.unstable?.excludesHealthy;
  const failures: string[] = [];
  for (const { name } of OURS) {
    const worse = cases.filter((one) => one.worse.includes(name));
    if (worse.length > WORSE_SHARE * cases.length)
      failures.push(`${name}: worse in ${worse.length} of ${cases.length} cases`);
    if (pausesMs(name) > SUM_FACTOR * pausesMs(C.name) + ALLOWANCE_MS)
      failures.push(`${name}: pauses of ${pausesMs(name)} ms in all, but C has ${pausesMs(C.name)} ms`);
    const losses = ({ rounds }: Comparison) =>
      rounds.filter((round) => losesHost(round.get(name)) && !losesHost(round.get(C.name))).length;
    if (worse.some((one) => losses(one) >= DECIDING_ROUNDS))
      failures.push(`${name}: a healthy node is excluded, or never returns`);
  }
  return failures;
}

/** Returns the verdict, and a line for each round. */
export function describeComparison({ rounds, worse }: Comparison): string {
  const seconds = (ms: number) => (ms === Infinity ? "never" : `${(ms / 1000).toFixed(1)} s`);
  const harm = ({ unstable }: Figures) =>
    unstable
      ? `, outages ${seconds(unstable.outageMs)}${unstable.excludesHealthy ? ", a healthy node excluded" : ""}`
      : "";
  const lines = rounds.map((round) =>
    [...round]
      .map(
        ([name, one]) => `${name}: pause ${seconds(one.pauseMs)}, merge ${seconds(one.mergeMs)}${harm(one)}`,
      )
      .join("; "),
  );
  return [worse.length === 0 ? "not worse" : `WORSE: ${worse.join(", ")}`, ...lines].join("\n  ");
}
