import { parseArgs } from "node:util";

/**
 * Parses the numeric options of a benchmark client, such as `--seconds 1`. The C clients in tools/lab/c take the same
 * options. An invalid value ends the process.
 * @param initial the default values; NaN makes an option required
 */
export function numberArguments<Name extends string>(
  initial: Readonly<Record<Name, number>>,
): Record<Name, number> {
  const names = Object.keys(initial) as Name[];
  const options = Object.fromEntries(names.map((name) => [name, { type: "string" }] as const));
  const { values } = parseArgs({ options });
  const numbers = names.map((name) => [name, Number(values[name] ?? initial[name])] as const);
  const wrong = numbers.find(([, value]) => !(value >= 0));
  if (wrong === undefined) return Object.fromEntries(numbers) as Record<Name, number>;
  console.error(`--${wrong[0]} must be a number`);
  process.exit(2);
}
