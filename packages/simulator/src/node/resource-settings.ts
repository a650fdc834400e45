import type { SeededRandom } from "../runtime/seeded-random.ts";

/** The limits to choose from. A simulated machine uses half of its memory and has a load of 0.5. */
const LIMITS: Readonly<Record<string, readonly string[]>> = {
  memory_used: ["60", "95", "much"],
  load_15min: ["0.7", "4", "much"],
};
/** The value 100 is out of range on purpose. */
const PERIODS_MS = [100, 500, 3000, 7000];
/** The value 500 is out of range on purpose. */
const WATCHDOG_TIMEOUTS_S = [2, 6, 30, 500];

/** Draws the section `resources` of a file, line by line; most of its keys may be absent. */
export function drawResources(random: SeededRandom): readonly string[] {
  const line = (key: string, values: readonly (number | string)[]): readonly string[] =>
    random.chance(0.5) ? [`${key}: ${random.pick(values)}`] : [];
  const systems = Object.entries(LIMITS).flatMap(([name, limits]) => [
    `${name} {`,
    ...line("max", limits),
    ...line("recovery", ["watchdog", "reboot"]),
    ...line("poll_period", PERIODS_MS),
    "}",
  ]);
  return [...line("watchdog_timeout", WATCHDOG_TIMEOUTS_S), "system {", ...systems, "}"];
}
