import { Command, InvalidArgumentError } from "@commander-js/extra-typings";
import { labPrerequisites } from "./prerequisites.ts";

/** Creates the command line parser of a program that needs a lab. It reports missing prerequisites first. */
export function labProgram(name: string): Command {
  return new Command(name).allowExcessArguments(false).hook("preAction", (program) => {
    const missing = labPrerequisites();
    if (missing.length > 0) program.error(`missing prerequisites:\n${missing.join("\n")}`);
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
export function number(min: number, max: number): (text: string) => number {
  return (text) => {
    const value = Number(text);
    if (text !== "" && value >= min && value <= max) return value;
    throw new InvalidArgumentError(`"${text}" is not a number between ${min} and ${max}.`);
  };
}

/** Returns a parser for an integer within a range. */
export function integer(min: number, max: number): (text: string) => number {
  const read = number(min, max);
  return (text) => {
    if (Number.isInteger(read(text))) return read(text);
    throw new InvalidArgumentError(`"${text}" is not an integer.`);
  };
}

/** Returns a parser that accepts one of these choices. */
export function oneOf<Choice extends string>(...choices: readonly Choice[]): (text: string) => Choice {
  return (text) => {
    const found = choices.find((each) => each === text);
    if (found !== undefined) return found;
    throw new InvalidArgumentError(`"${text}" is not one of ${choices.join(", ")}.`);
  };
}

/** Returns a parser for comma-separated values. */
export function list<Value>(read: (text: string) => Value): (text: string) => Value[] {
  return (text) => text.split(",").map(read);
}

/** Returns a parser for two values joined by a separator, such as `KEY=VALUE`. */
export function pair(separator: string): (text: string) => [string, string] {
  return (text) => {
    const [first, second, ...more] = text.split(separator);
    if (first && second && more.length === 0) return [first, second];
    throw new InvalidArgumentError(`"${text}" is not of the form A${separator}B.`);
  };
}
