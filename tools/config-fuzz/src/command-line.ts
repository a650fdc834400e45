import { parseArgs } from "node:util";

const FILES_DEFAULT = 200;
const FILES_MAX = 10_000_000;
export const SEED_MAX = 2 ** 31 - 1;

export const USAGE = `usage: config-fuzz [--files N] [--seed S] [--messages]
  --files N    generated files, 1 to ${FILES_MAX} (${FILES_DEFAULT})
  --seed S     0 to ${SEED_MAX}; random by default
  --messages   print how often the C daemon gave each message`;

export interface CommandLine {
  readonly files: number;
  /** Null if a random seed should be used. */
  readonly seed: number | null;
  readonly messages: boolean;
}

/** @throws Error that says what is wrong with the arguments */
export function readCommandLine(args: readonly string[]): CommandLine {
  const { values } = parseArgs({
    args: [...args],
    options: {
      files: { type: "string", default: String(FILES_DEFAULT) },
      seed: { type: "string" },
      messages: { type: "boolean", default: false },
    },
  });
  return {
    files: whole("--files", values.files, 1, FILES_MAX),
    seed: values.seed === undefined ? null : whole("--seed", values.seed, 0, SEED_MAX),
    messages: values.messages,
  };
}

function whole(option: string, text: string, least: number, most: number): number {
  const value = Number(text);
  if (!/^\d+$/.test(text) || value < least || value > most)
    throw new Error(`${option} must be a whole number from ${least} to ${most}, not ${text || "nothing"}`);
  return value;
}
