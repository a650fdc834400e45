import { invisibleCharacter } from "@corosync/support";
import { InputTooLargeError, readBounded } from "@corosync/support/system";
import { ToolFailure } from "../tool-failure.ts";
import { EXIT, type ServiceStreams } from "./subcommand.ts";
import { parseValue } from "./values/parse-value.ts";

/** A call has at most 1 MiB when it is serialized. Indented JSON with tagged values may be several times as long. */
export const ARGUMENT_BYTES_MAX = 8 * 1024 * 1024;

/**
 * Returns the value of the operand JSON, which is "-" for standard input.
 * @throws ToolFailure if the text is too long or is not a value
 */
export async function readArgument(operand: string | undefined, streams: ServiceStreams): Promise<unknown> {
  if (operand === undefined) return undefined;
  const text = operand === "-" ? await readInput(streams) : operand;
  try {
    return parseValue(text);
  } catch (error) {
    const { message } = error as Error;
    if (!(error instanceof SyntaxError)) throw refusal(`The argument is invalid. ${message}`);
    throw refusal(`The argument is not JSON: ${message}. ${syntaxAdvice(text)}`);
  }
}

/** Names what a web page or a word processor has put into a text. Within a string, such characters are valid. */
function syntaxAdvice(text: string): string {
  const outsideStrings = text.replace(/\\./g, "").replace(/"[^"]*"?|[\r\n]/g, "");
  const quote = /[\p{Pi}\p{Pf}„‚]/u.exec(outsideStrings)?.[0];
  if (quote !== undefined)
    return `The argument has the typographic quote ${quote}. Use straight double quotes.`;
  const character = invisibleCharacter(outsideStrings);
  if (character !== null) return `The argument has ${character} outside a string. Remove that character.`;
  return `Strings and keys need double quotes, which single quotes protect from the shell, as in '"text"' and '{"id":7}'.`;
}

async function readInput(streams: ServiceStreams): Promise<string> {
  const bytes = await readBounded(streams.stdin(), ARGUMENT_BYTES_MAX).catch((error) => {
    if (!(error instanceof InputTooLargeError)) throw error;
    const text = `Cannot read the argument: ${error.message}. A call has at most 1 MiB when it is serialized.`;
    throw new ToolFailure(text, "CS_ERR_TOO_BIG");
  });
  if (bytes.length === 0) throw refusal("Standard input is empty. To call without an argument, omit the -.");
  try {
    return new TextDecoder("utf-8", { fatal: true }).decode(bytes);
  } catch {
    throw refusal("The argument on standard input is not in UTF-8.");
  }
}

function refusal(message: string): ToolFailure {
  return new ToolFailure(message, "CS_ERR_INVALID_PARAM", EXIT.usage);
}
