import { Command, InvalidArgumentError } from "@commander-js/extra-typings";

const FILES_DEFAULT = 200;
const FILES_MAX = 10_000_000;
export const SEED_MAX = 2 ** 31 - 1;

export interface CommandLine {
  readonly files: number;
  /** Null if a random seed should be used. */
  readonly seed: number | null;
  readonly messages: boolean;
}

/** Exits after printing the help, or with 2 after an error. */
export function readCommandLine(
  args: readonly string[],
  parser = new Command("config-fuzz").exitOverride(({ exitCode }) => process.exit(exitCode === 0 ? 0 : 2)),
): CommandLine {
  const options = parser
    .option("--files <n>", "how many files to generate", integer(1, FILES_MAX), FILES_DEFAULT)
    .option("--seed <s>", "the seed (default: random)", integer(0, SEED_MAX))
    .option("--messages", "print how often the C daemon gave each message", false)
    .parse(args, { from: "user" })
    .opts();
  return { seed: null, ...options };
}

function integer(min: number, max: number): (text: string) => number {
  return (text) => {
    if (/^\d+$/.test(text) && Number(text) >= min && Number(text) <= max) return Number(text);
    throw new InvalidArgumentError(`It must be an integer between ${min} and ${max}.`);
  };
}
