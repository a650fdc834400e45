import type { Comparison, Figures } from "./compare.ts";

/**
 * A random case can go either way by chance, or by design: a ring that continues sooner may need one more membership
 * change. So a sweep is judged as a whole.
 */

type Case = Pick<Comparison, "ours" | "c">;

/** The share of the cases that may be much worse. */
const MUCH_WORSE_SHARE = 0.05;
/** By how much the sum of a figure may be worse than that of C. */
const SUM_FACTOR = 1.1;
const MUCH_WORSE_FACTOR = 2;
/** Differences up to these say nothing, however small the figure of C is. */
const ALLOWANCE: Figures = { rings: 1, stallMs: 500, medianDelayMs: 100, deliveries: 0, bothQuorateMs: 500 };
const NAMES = Object.keys(ALLOWANCE) as (keyof Figures)[];

function isWorseBy(factor: number, name: keyof Figures, ours: number, c: number): boolean {
  return name === "deliveries" ? ours * factor < c : ours > factor * c + ALLOWANCE[name];
}

/** Whether a figure of ours is more than twice as bad as that of C. */
export function isMuchWorse({ ours, c }: Case): boolean {
  return NAMES.some((name) => isWorseBy(MUCH_WORSE_FACTOR, name, ours[name], c[name]));
}

/** Returns the checks of the sums, and one of the share of much worse cases. An empty sweep fails. */
export function judgeSweep(cases: readonly Case[]): { text: string; passed: boolean }[] {
  // Two quorate sides are so rare that one case would decide their sum. `runScenario` checks the bound in each case.
  const sums = NAMES.filter((name) => name !== "bothQuorateMs").map((name) => {
    const sum = (side: keyof Case) => cases.reduce((total, one) => total + one[side][name], 0);
    return {
      text: `sum of ${name} ${sum("ours").toFixed(0)} : ${sum("c").toFixed(0)}`,
      passed: !isWorseBy(SUM_FACTOR, name, sum("ours"), sum("c")),
    };
  });
  const count = cases.filter(isMuchWorse).length;
  const passed = cases.length > 0 && count <= MUCH_WORSE_SHARE * cases.length;
  return [...sums, { text: `much worse in ${count} of ${cases.length} cases`, passed }];
}
