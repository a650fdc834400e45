import { Command, CommanderError, InvalidArgumentError } from "@commander-js/extra-typings";
import { errorLine, failureJson } from "./tool-failure.ts";

/** The only line break that the parser itself puts into a message. */
const BEFORE_SUGGESTION = /\n(?=\(Did you mean [-\w, ]+\?\)$)/;

interface Output {
  stdout(text: string): void;
  stderr(text: string): void;
}

/**
 * Returns the parser of a tool that has no C counterpart; the others use `getopt`, as C does. After printing the help
 * or an error, it throws an error for `usageExitCode`.
 */
export function toolCommand(name: string, output: Output): Command {
  return new Command(name)
    .exitOverride()
    .showHelpAfterError(`Run "${name} --help" for the usage.`)
    .configureOutput({
      writeOut: (text) => output.stdout(text),
      writeErr: (text) => output.stderr(text),
      outputError: (text, write) =>
        write(`${name}: ${text.trimEnd().split(BEFORE_SUGGESTION).map(errorLine).join("")}`),
    });
}

/**
 * Returns 0 after the help, and `exitCode` for an invalid command line, which it also reports as JSON if asked.
 * @throws the error itself unless it is the parser's
 */
export function usageExitCode(error: unknown, exitCode: number, json: Output | null): number {
  if (!(error instanceof CommanderError)) throw error;
  if (error.exitCode === 0) return 0;
  // Without a subcommand, the parser prints the help and has no message.
  json?.stdout(failureJson("CS_ERR_INVALID_PARAM", error.code === "commander.help" ? null : error.message));
  return exitCode;
}

/** Returns a parser for an option's decimal integer. */
export function integer(min: number, max: number): (text: string) => number {
  return (text) => {
    if (/^\d+$/.test(text) && Number(text) >= min && Number(text) <= max) return Number(text);
    throw new InvalidArgumentError(`The value must be an integer between ${min} and ${max}.`);
  };
}

/** The parser of an option's number of seconds, which may have a fraction. */
export function seconds(text: string): number {
  if (/^\d{1,8}(\.\d+)?$/.test(text)) return Number(text);
  throw new InvalidArgumentError("The value must be a number of seconds.");
}

/** The parser of an option that may be repeated. */
export function repeated(text: string, earlier: readonly string[] = []): readonly string[] {
  return [...earlier, text];
}
