import { parseArgs } from "node:util";

export const USAGE =
  "fuzz [--target NAME]... [--seconds N] [--executions N] [--seed S] [--uncovered] [--replay BASE64]";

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

/** @throws Error that says what is wrong with the arguments */
export function readCommandLine(args: readonly string[]): CommandLine {
  const { values } = parseArgs({
    args: [...args],
    options: {
      target: { type: "string", multiple: true, default: [] },
      seconds: { type: "string", default: "60" },
      executions: { type: "string", default: "Infinity" },
      seed: { type: "string" },
      uncovered: { type: "boolean", default: false },
      replay: { type: "string" },
    },
  });
  const positive = (name: "seconds" | "executions"): number => {
    const value = Number(values[name]);
    if (!(value > 0)) throw new Error(`--${name} must be a positive number`);
    return value;
  };
  const seed = values.seed === undefined ? Math.floor(Math.random() * 2 ** 32) : Number(values.seed);
  if (!(Number.isInteger(seed) && seed >= 0 && seed < 2 ** 32))
    throw new Error("--seed must be an integer between 0 and 4294967295");
  if (values.replay !== undefined && values.target.length !== 1)
    throw new Error("--replay needs exactly one --target");
  if (
    values.replay !== undefined &&
    Buffer.from(values.replay, "base64").toString("base64") !== values.replay
  )
    throw new Error("--replay must be base64, exactly as printed with the finding");
  return {
    targets: values.target,
    seconds: positive("seconds"),
    executions: positive("executions"),
    seed,
    uncovered: values.uncovered,
    replay: values.replay ?? null,
  };
}
