import { Command, InvalidArgumentError } from "@commander-js/extra-typings";
import { labPrerequisites } from "./prerequisites.ts";

/** Creates the command line parser of a program that needs a lab. It reports missing prerequisites first. */
export function labProgram(name: string): Command {
  return new Command(name).allowExcessArguments(false).hook("preAction", (program) => {
    const missing = labPrerequisites();
    if (missing.length > 0) program.error(`this machine cannot run it:\n${missing.join("\n")}`);
  });
}

/** Runs a program with this process's arguments. An error is printed without a stack and gives exit code 1. */
export async function runProgram(program: { name(): string; parseAsync(): Promise<unknown> }): Promise<void> {
  try {
    await program.parseAsync();
  } catch (error) {
    console.error(`${program.name()}: ${error instanceof Error ? error.message : String(error)}`);
    process.exitCode = 1;
  }
}

/** Returns a parser for a number within a range. */
export function number(least: number, most: number): (text: string) => number {
  return (text) => {
    const value = Number(text);
    if (text !== "" && value >= least && value <= most) return value;
    throw new InvalidArgumentError(`"${text}" is no number from ${least} to ${most}.`);
  };
}

/** Returns a parser for a whole number within a range. */
export function whole(least: number, most: number): (text: string) => number {
  const read = number(least, most);
  return (text) => {
    if (Number.isInteger(read(text))) return read(text);
    throw new InvalidArgumentError(`"${text}" is no whole number.`);
  };
}

/** Returns a parser that accepts one of these words. */
export function word<Word extends string>(...words: readonly Word[]): (text: string) => Word {
  return (text) => {
    const found = words.find((each) => each === text);
    if (found !== undefined) return found;
    throw new InvalidArgumentError(`"${text}" is none of ${words.join(", ")}.`);
  };
}

/** Returns a parser for comma-separated values. */
export function list<Value>(read: (text: string) => Value): (text: string) => Value[] {
  return (text) => text.split(",").map(read);
}

/** Returns a parser for two words joined by a separator, such as `KEY=VALUE`. */
export function pair(separator: string): (text: string) => [string, string] {
  return (text) => {
    const [first, second, ...more] = text.split(separator);
    if (first && second && more.length === 0) return [first, second];
    throw new InvalidArgumentError(`"${text}" is not two words with ${separator} between.`);
  };
}
