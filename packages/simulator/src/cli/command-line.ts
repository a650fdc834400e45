import { Option, Command as Parser } from "@commander-js/extra-typings";
import { savedText, shellWord } from "@corosync/support";
import { MAX_CONFIG_FILE_BYTES } from "@corosync/support/defaults";
import { readBoundedSync } from "@corosync/support/system";
import type { Fault } from "../faults/fault.ts";
import { parseSchedule } from "../faults/schedule-file.ts";
import { PROFILE_OPTIONS, PROFILES, type Profile, type ProfileName } from "../profile.ts";

const HOUR_MS = 3_600_000;
const SEED_MAX = 0xffffffff;
const NODES_MAX = 384;
const NOISE_MAX = 1000;

/** The command line of `npm run simulate`. */
export interface Command {
  readonly seed: number;
  /** The number of seeds to run, starting with `seed`. */
  readonly seeds: number;
  readonly noise: number;
  readonly nodes: number;
  readonly hours: number;
  readonly profileName: ProfileName;
  readonly profile: Profile;
  /** The options that change the profile, as they were given. */
  readonly changes: readonly string[];
  /** The faults to use instead of those drawn from the seed. */
  readonly schedule: readonly Fault[] | null;
  readonly trace: boolean;
  readonly tracePackets: boolean;
  readonly shrink: boolean;
}

/**
 * Exits after printing the help, or with 2 for an unknown option.
 * @throws Error that names the option whose value is wrong
 */
export function readCommand(args: readonly string[], parser = newParser("simulate")): Command {
  const changes: string[] = [];
  const changed: Record<string, number> = {};
  const duration = (text: string) =>
    readNumber("hours", text, { min: 0.0001, max: 100_000, isInteger: false });
  const parsed = parser
    .option("--seed <S>", "seed of all random choices", integer("seed", 0, SEED_MAX), 1)
    .option("--seeds <COUNT>", "run this many seeds, starting at S", integer("seeds", 1, 1_000_000), 1)
    .option(
      "--noise <COUNT>",
      "vary the timing of the same faults and operations",
      integer("noise", 0, NOISE_MAX),
      0,
    )
    .option("--nodes <N>", `number of nodes, 1 to ${NODES_MAX}`, integer("nodes", 1, NODES_MAX), 5)
    .option("--hours <H>", "virtual time", duration, 0.005)
    .addOption(
      new Option("--profile <NAME>", "preset for the options below")
        .choices(Object.keys(PROFILES))
        .default("chaos"),
    )
    .option("--schedule <FILE>", "inject only the faults in this JSON file or inline JSON array")
    .option("--trace", "print every event", false)
    .option("--trace-packets", "also print every packet that arrives", false)
    .option("--no-shrink", "do not shrink the schedule of a failing seed")
    .addHelpText("after", "\nP is a probability. RATE is per virtual second of the whole cluster.");
  for (const option of PROFILE_OPTIONS) {
    const { name, unit, key } = option;
    parser.option(`--${name} <${unit}>`, option.text, (text) => {
      changed[key] = readNumber(name, text, { ...option, isInteger: unit === "COUNT" || unit === "BYTES" });
      changes.push(`--${name} ${text}`);
    });
  }
  const values = parsed.parse(args, { from: "user" }).opts();
  const { seed, seeds, noise, nodes, hours, trace, tracePackets, shrink } = values;
  const profileName = values.profile as ProfileName;
  const profile = { ...PROFILES[profileName], ...changed };
  if (profile.cNodes > nodes)
    throw new Error(`--c-nodes must be at most --nodes (${nodes}), but is ${profile.cNodes}`);
  if (seed + seeds - 1 > SEED_MAX)
    throw new Error(`--seeds must be at most ${SEED_MAX - seed + 1} with --seed ${seed}, but is ${seeds}`);
  const schedule =
    values.schedule === undefined ? null : readSchedule(values.schedule, nodes, hours * HOUR_MS);
  return {
    seed,
    seeds,
    noise,
    nodes,
    hours,
    profileName,
    profile,
    changes,
    schedule,
    trace,
    tracePackets,
    shrink,
  };
}

/** Returns a parser whose errors have the exit code 2, because 1 means that a run has failed. */
export function newParser(name: string): Parser {
  return new Parser(name).exitOverride(({ exitCode }) => process.exit(exitCode === 0 ? 0 : 2));
}

/** Returns a parser for the integer value of an option. */
export function integer(option: string, min: number, max: number): (text: string) => number {
  return (text) => readNumber(option, text, { min, max, isInteger: true });
}

/** Reads a schedule. `source` is either a file name or the JSON itself. */
function readSchedule(source: string, nodes: number, durationMs: number): Fault[] {
  if (source.trim() === "") throw new Error("--schedule must name a file or be a JSON array, but is empty");
  if (/^\s*[[{]/.test(source)) return parseSchedule(source, "--schedule", nodes, durationMs);
  let text: string;
  try {
    text = savedText("the file", readBoundedSync(source, MAX_CONFIG_FILE_BYTES));
  } catch (error) {
    throw new Error(`--schedule: ${source} cannot be read: ${(error as Error).message}`, { cause: error });
  }
  return parseSchedule(text, `--schedule: ${source}`, nodes, durationMs);
}

/** The parts of a run that may differ from the command that found it. */
export interface Replay {
  readonly hours: number;
  readonly noise: number;
  readonly schedule: string | null;
}

/** The command that repeats a run, bit for bit. */
export function replayCommand(
  { nodes, profileName, changes }: Command,
  seed: number,
  { hours, noise, schedule }: Replay,
): string {
  const parts = [
    `--seed ${seed}${noise === 0 ? "" : ` --noise ${noise}`} --nodes ${nodes} --hours ${hours} --profile ${profileName}`,
    ...changes,
    ...(schedule === null ? [] : [`--schedule ${shellWord(schedule)}`]),
    "--trace",
  ];
  return `npm run simulate -- ${parts.join(" ")}`;
}

const DECIMAL = /^(\d+(\.\d+)?|\.\d+)$/;

/** @throws Error that names the option if its value is not a plain decimal number within the limits */
function readNumber(
  option: string,
  value: string,
  { min, max, isInteger }: { readonly min: number; readonly max: number; readonly isInteger: boolean },
): number {
  const number = DECIMAL.test(value) ? Number(value) : Number.NaN;
  if (number >= min && number <= max && (!isInteger || Number.isInteger(number))) return number;
  const kind = isInteger ? "a decimal integer" : "a decimal number";
  throw new Error(`--${option} must be ${kind} between ${min} and ${max}, but is "${value}"`);
}
