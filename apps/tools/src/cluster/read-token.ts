import { createInterface } from "node:readline";
import type { Readable, Writable } from "node:stream";
import { ToolFailure } from "../tool-failure.ts";
import { usageFailure } from "./subcommand.ts";
import { compact, isPartOfToken } from "./token.ts";

const MAX_CHARACTERS = 1024;

/**
 * Returns the first line of an input that is not blank, or "" if there is none. If that line is only the beginning of a
 * token, the following lines are appended. On a terminal, asks for the token and does not echo it.
 * @param prompts where the question is written
 * @throws ToolFailure if the user presses Ctrl-C or Ctrl-D at the question, or if the input is too long
 */
export function readToken(
  input: Readable & { readonly isTTY?: boolean },
  prompts: Writable,
): Promise<string> {
  return input.isTTY ? askForToken(input, prompts) : pipedToken(input);
}

async function askForToken(input: Readable, prompts: Writable): Promise<string> {
  // This turns the terminal's echo off, so it comes before the question. Without an output, readline echoes nothing.
  const terminal = createInterface({ input, terminal: true, historySize: 0 });
  prompts.write("Paste the invitation token (it is not shown), and press Enter: ");
  try {
    let text = "";
    for await (const line of terminal) {
      text += compact(line);
      if (text === "") continue;
      if (line === "" || !isPartOfToken(text)) return text;
      prompts.write("\nThe token is not complete yet. Paste the rest, or press Enter to give up: ");
    }
    throw new ToolFailure("Nothing was changed, because no token was entered.", "CS_ERR_INTERRUPT");
  } finally {
    terminal.close();
    prompts.write("\n");
  }
}

/** A pipe may stay open after the token, so reading stops at the end of the token's last line. */
async function pipedToken(input: Readable): Promise<string> {
  let text = "";
  let characters = 0;
  for await (const chunk of input.setEncoding("utf8")) {
    for (const character of chunk) {
      if (++characters > MAX_CHARACTERS)
        throw usageFailure(
          `The input has no invitation token within the limit of ${MAX_CHARACTERS} characters. Pass only the token.`,
        );
      if (character !== "\n") text += character;
      else {
        text = compact(text);
        if (text !== "" && !isPartOfToken(text)) return text;
      }
    }
  }
  return compact(text);
}
