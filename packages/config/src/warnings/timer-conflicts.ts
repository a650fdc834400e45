import { MAX_LINKS } from "@corosync/support/defaults";
import type { ReadonlyConfigMap } from "../config-map.ts";
import { effectiveValues } from "../evaluation/effective-values.ts";
import { ringKeys } from "../evaluation/node-keys.ts";
import { transportOf } from "../evaluation/totem/without-nodelist.ts";

/** Two timers, each valid by itself, that cannot work together. C Corosync accepts them. */
export interface TimerConflict {
  /** The cmap key of the timer that must be the shorter one. */
  readonly shorter: string;
  readonly longer: string;
  /** Both keys with their values, and what follows from them. */
  readonly text: string;
  /** What to change. */
  readonly reason: string;
}

const RING_RULES = [
  {
    shorter: "totem.token_retransmit",
    longer: "totem.token",
    effect: "one lost packet can force the ring to form again",
  },
  { shorter: "totem.hold", longer: "totem.token", effect: "an idle ring can lose its token" },
  {
    shorter: "totem.send_join",
    longer: "totem.consensus",
    effect: "a node can be excluded while it waits to send its join message",
  },
];

const LINK_RULES = Array.from({ length: MAX_LINKS }, (_, link) => ({
  shorter: `totem.interface.${link}.knet_ping_interval`,
  longer: `totem.interface.${link}.knet_ping_timeout`,
  effect: `link ${link} can go down between two pings`,
}));

/**
 * Returns the conflicts among the timers of a node.
 * @param timersMs the values in effect, configured or derived, by keys such as `totem.token`
 */
export function timerConflicts(
  timersMs: ReadonlyMap<string, number>,
  transport: string,
): readonly TimerConflict[] {
  const rules = transport === "knet" ? [...RING_RULES, ...LINK_RULES] : RING_RULES;
  return rules.flatMap(({ shorter, longer, effect }) => {
    const shorterMs = timersMs.get(shorter);
    const longerMs = timersMs.get(longer);
    if (shorterMs === undefined || longerMs === undefined || shorterMs < longerMs) return [];
    return {
      shorter,
      longer,
      text: `${shorter} (${shorterMs} ms) is not less than ${longer} (${longerMs} ms): ${effect}`,
      reason: `Lower ${shorter} to at most half of ${longer}.`,
    };
  });
}

/** Returns the conflicts among the timers that a file sets or implies. It need not be the file of this host. */
export function timerConflictsInFile(map: ReadonlyConfigMap): readonly TimerConflict[] {
  const effective = effectiveValues(map);
  const rules = [...RING_RULES, ...LINK_RULES.filter((_, link) => ringKeys(map, link).length > 0)];
  const keys = rules.flatMap(({ shorter, longer }) => [shorter, longer]);
  const timersMs = new Map(keys.map((key) => [key, Number(effective(key))]));
  return timerConflicts(timersMs, transportOf(map));
}
