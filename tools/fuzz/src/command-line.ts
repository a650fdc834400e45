import { Command, InvalidArgumentError } from "@commander-js/extra-typings";

export interface CommandLine {
  /** Prefixes of target names. An empty list selects all targets. */
  readonly targets: readonly string[];
  /** The time limit for all targets together. */
  readonly seconds: number;
  /** The maximum number of executions for each target. */
  readonly executions: number;
  readonly seed: number;
  readonly uncovered: boolean;
  readonly replay: string | null;
}

/** @throws CommanderError after printing the help or what is wrong */
export function readCommandLine(args: readonly string[], print: (text: string) => void): CommandLine {
  const write = (text: string) => print(text.trimEnd());
  const parser = new Command("fuzz")
    .exitOverride()
    .configureOutput({ writeOut: write, writeErr: write })
    .option("--target <name...>", "only the targets whose names begin so")
    .option("--seconds <n>", "the time for all targets together", positive, 60)
    .option("--executions <n>", "the most executions of each target", positive)
    .option("--seed <s>", "the seed (default: random)", readSeed)
    .option("--uncovered", "list the branches that were not taken", false)
    .option("--replay <base64>", "run one input, as it was printed with a finding")
    .parse(args, { from: "user" });
  const { target: targets = [], replay = null, ...values } = parser.opts();
  if (targets.includes("config") && (targets.length > 1 || replay !== null))
    parser.error("the target config runs alone, and is replayed by --seed");
  if (replay !== null && targets.length !== 1) parser.error("--replay needs exactly one --target");
  if (replay !== null && Buffer.from(replay, "base64").toString("base64") !== replay)
    parser.error("--replay must be base64, exactly as printed with the finding");
  return { executions: Infinity, seed: Math.floor(Math.random() * 2 ** 32), ...values, targets, replay };
}

function positive(text: string): number {
  if (Number(text) > 0) return Number(text);
  throw new InvalidArgumentError("The value must be a positive number.");
}

function readSeed(text: string): number {
  if (/^\d+$/.test(text) && Number(text) < 2 ** 32) return Number(text);
  throw new InvalidArgumentError("The value must be an integer between 0 and 4294967295.");
}
