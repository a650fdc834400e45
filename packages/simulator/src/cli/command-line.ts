import { readFileSync } from "node:fs";
import { parseArgs } from "node:util";
import type { Fault } from "../faults/fault.ts";
import { parseSchedule } from "../faults/schedule-file.ts";
import { isProfileName, PROFILE_OPTIONS, PROFILES, type Profile, type ProfileName } from "../profile.ts";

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
  readonly help: boolean;
}

const text = (value: string) => ({ type: "string", default: value }) as const;
const flag = (value = false) => ({ type: "boolean", default: value }) as const;

const OPTIONS = {
  seed: text("1"),
  seeds: text("1"),
  noise: text("0"),
  nodes: text("5"),
  hours: text("0.005"),
  profile: text("chaos"),
  schedule: { type: "string" },
  trace: flag(),
  "trace-packets": flag(),
  shrink: flag(true),
  help: flag(),
} as const;

const profileOptions = Object.fromEntries(
  PROFILE_OPTIONS.map(({ name }) => [name, { type: "string" } as const]),
);

const optionTypes: Readonly<Record<string, { readonly type: "string" | "boolean" }>> = {
  ...profileOptions,
  ...OPTIONS,
};

/**
 * @throws Error that names the option that is wrong
 */
export function readCommand(args: readonly string[]): Command {
  const { values, tokens } = parseArgs({
    args: joinValues(args),
    allowNegative: true,
    tokens: true,
    options: { ...profileOptions, ...OPTIONS },
  });
  const number = (name: "seed" | "seeds" | "noise" | "nodes", min: number, max: number): number =>
    readNumber(name, values[name], { min, max, isInteger: true });
  const profileName = values.profile;
  if (!isProfileName(profileName))
    throw new Error(`--profile must be one of ${Object.keys(PROFILES).join(", ")}, but is "${profileName}"`);
  let profile: Profile = PROFILES[profileName];
  const changes: string[] = [];
  for (const token of tokens) {
    const option = PROFILE_OPTIONS.find(({ name }) => token.kind === "option" && token.name === name);
    if (option === undefined || token.kind !== "option") continue;
    const isInteger = option.unit === "COUNT" || option.unit === "BYTES";
    profile = {
      ...profile,
      [option.key]: readNumber(option.name, token.value ?? "", { ...option, isInteger }),
    };
    changes.push(`--${option.name} ${token.value}`);
  }
  const nodes = number("nodes", 1, NODES_MAX);
  if (profile.cNodes > nodes)
    throw new Error(`--c-nodes must be at most --nodes (${nodes}), but is ${profile.cNodes}`);
  const seed = number("seed", 0, SEED_MAX);
  const seeds = number("seeds", 1, 1_000_000);
  if (seed + seeds - 1 > SEED_MAX)
    throw new Error(`--seeds must be at most ${SEED_MAX - seed + 1} with --seed ${seed}, but is ${seeds}`);
  const hours = readNumber("hours", values.hours, { min: 0.0001, max: 100_000, isInteger: false });
  const { schedule } = values;
  return {
    seed,
    seeds,
    noise: number("noise", 0, NOISE_MAX),
    nodes,
    hours,
    profileName,
    profile,
    changes,
    schedule: schedule === undefined ? null : readSchedule(schedule, nodes, hours * HOUR_MS),
    trace: values.trace,
    tracePackets: values["trace-packets"],
    shrink: values.shrink,
    help: values.help,
  };
}

/** Joins each value to its option with `=`, so that a value may begin with a dash. */
function joinValues(args: readonly string[]): string[] {
  const joined: string[] = [];
  for (let i = 0; i < args.length; i++) {
    const arg = args[i]!;
    const name = arg.startsWith("--") ? arg.slice(2) : "";
    const takesValue = Object.hasOwn(optionTypes, name) && optionTypes[name]!.type === "string";
    joined.push(takesValue && i + 1 < args.length ? `${arg}=${args[++i]}` : arg);
  }
  return joined;
}

/** Reads a schedule. `source` is either a file name or the JSON itself. */
function readSchedule(source: string, nodes: number, durationMs: number): Fault[] {
  if (source.trim() === "") throw new Error("--schedule must name a file or be a JSON array, but is empty");
  if (/^\s*[[{]/.test(source)) return parseSchedule(source, "--schedule", nodes, durationMs);
  let text: string;
  try {
    text = readFileSync(source, "utf8");
  } catch (error) {
    throw new Error(`--schedule: ${source} cannot be read: ${(error as Error).message}`, { cause: error });
  }
  return parseSchedule(text, `--schedule: ${source}`, nodes, durationMs);
}

export function usage(): string {
  const rows: (readonly [string, string])[] = [
    ["--seed S", "seed of all random choices (default: 1)"],
    ["--seeds COUNT", "run this many seeds, starting at S (default: 1)"],
    ["--noise COUNT", "vary the timing, keeping the seed's faults and operations (default: 0)"],
    ["--nodes N", `number of nodes, 1 to ${NODES_MAX} (default: 5)`],
    ["--hours H", "virtual time (default: 0.005)"],
    ["--profile NAME", "preset for the options below (default: chaos)"],
    ["--schedule FILE", "inject only the faults in this JSON file or inline JSON array"],
    ["--trace", "print every event"],
    ["--trace-packets", "also print every packet that arrives"],
    ["--no-shrink", "do not shrink the schedule of a failing seed"],
    ...PROFILE_OPTIONS.map(({ name, unit, text }) => [`--${name} ${unit}`, text] as const),
  ];
  return [
    "usage: simulate [OPTION]...",
    ...rows.map(([option, text]) => `  ${option.padEnd(22)}  ${text}`),
    "P is a probability. RATE is per virtual second of the whole cluster.",
    `Profiles: ${Object.keys(PROFILES).join(", ")}`,
  ].join("\n");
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
    ...(schedule === null ? [] : [`--schedule '${schedule}'`]),
    "--trace",
  ];
  return `npm run simulate -- ${parts.join(" ")}`;
}

const DECIMAL = /^(\d+(\.\d+)?|\.\d+)$/;

/** @throws Error that names the option if its value is not a plain decimal number within the limits */
export function readNumber(
  option: string,
  value: string,
  { min, max, isInteger }: { readonly min: number; readonly max: number; readonly isInteger: boolean },
): number {
  const number = DECIMAL.test(value) ? Number(value) : Number.NaN;
  if (number >= min && number <= max && (!isInteger || Number.isInteger(number))) return number;
  const kind = isInteger ? "a decimal integer" : "a decimal number";
  throw new Error(`--${option} must be ${kind} between ${min} and ${max}, but is "${value}"`);
}
