import { runScenario, type Scenario, type ScenarioOutcome } from "../faults/scenario.ts";
import { runReference } from "./compare.ts";

/** The longest time without service that is safe under a watchdog of 60 s, which is fed every 10 s. */
export const WATCHDOG_SAFE_MS = 45_000;
/** An event that lasts about as long as a timeout costs a host in some timings only, with C too. */
const TIMINGS = 3;

/** How many hosts a scenario has cost. */
export interface LostHosts {
  /** The hosts that lost quorum or were reset. */
  readonly fenced: number;
  /** The senders that were without service for longer than `WATCHDOG_SAFE_MS`. */
  readonly reset: number;
}

function lostHosts({ lostQuorum, withoutServiceMs }: ScenarioOutcome): LostHosts {
  const reset = [...withoutServiceMs].flatMap(([id, ms]) => (ms > WATCHDOG_SAFE_MS ? id : []));
  return { fenced: new Set([...lostQuorum, ...reset]).size, reset: reset.length };
}

/**
 * Runs a scenario as it is, and with the timing of C on all nodes.
 * @returns the hosts lost in the first timing, and whether ours loses more than C in each of several timings
 * @throws Violation; ReferenceViolation
 */
export async function compareLostHosts(
  scenario: Scenario,
): Promise<{ readonly ours: LostHosts; readonly c: LostHosts; readonly isWorse: boolean }> {
  const compare = async (noise: number) => {
    const ours = lostHosts(await runScenario({ ...scenario, noise }));
    const c = lostHosts(await runReference({ ...scenario, noise }));
    return { ours, c, isWorse: ours.fenced > c.fenced || ours.reset > c.reset };
  };
  const result = await compare(0);
  for (let noise = 1; noise < TIMINGS && result.isWorse; noise++)
    result.isWorse = (await compare(noise)).isWorse;
  return result;
}
