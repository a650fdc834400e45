import { nearest } from "./nearest.ts";

const UNITS_MS: ReadonlyMap<string, bigint> = new Map([
  ["ms", 1n],
  ["milliseconds", 1n],
  ["s", 1000n],
  ["sec", 1000n],
  ["seconds", 1000n],
  ["min", 60_000n],
]);
const SYNONYMS = [
  ["yes", "on", "true", "1"],
  ["no", "off", "of", "false", "0"],
];

/**
 * Reads an integer that has quotes, thousands separators, a unit of time, or letters that look like digits.
 * @param keyUnit the unit in which the key counts, if it is a time
 * @returns null if the meaning is in doubt
 */
export function meantInteger(value: string, keyUnit = ""): bigint | null {
  const text = value.replace(/;$/, "").replace(/^(["'])(.*)\1$/, "$2");
  if (/^[0-9oOlI]*[0-9][oO]*$/.test(text))
    return BigInt(text.replaceAll(/[oO]/g, "0").replaceAll(/[lI]/g, "1"));
  if (/^[1-9][0-9]{0,2}([,_' ][0-9]{3})+$/.test(text)) return BigInt(text.replaceAll(/[^0-9]/g, ""));
  const [, count = "", unit = ""] = /^([0-9]+) *([a-z]+)$/.exec(text) ?? [];
  const unitMs = UNITS_MS.get(unit);
  const keyUnitMs = UNITS_MS.get(keyUnit);
  if (unitMs === undefined || keyUnitMs === undefined) return null;
  const timeMs = BigInt(count) * unitMs;
  return timeMs % keyUnitMs === 0n ? timeMs / keyUnitMs : null;
}

/**
 * Returns the choice that a value stands for, or null. Synonyms are tried before similar spellings, which would turn `no`
 * into `on`.
 */
export function meantChoice(value: string, choices: readonly string[]): string | null {
  const synonyms = SYNONYMS.find((words) => words.includes(value.toLowerCase()));
  if (synonyms === undefined) return nearest(value, choices);
  return choices.find((choice) => synonyms.includes(choice)) ?? null;
}
