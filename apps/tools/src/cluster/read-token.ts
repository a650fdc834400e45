import { createInterface } from "node:readline";
import type { Readable, Writable } from "node:stream";
import { ToolFailure } from "../tool-failure.ts";

const MAX_CHARACTERS = 1024;

/**
 * Returns the first line of an input that is not blank, or "" if there is none. On a terminal, asks for the token and
 * does not echo it.
 * @param prompts where the question is written
 * @throws ToolFailure if the user presses Ctrl-C or Ctrl-D at the question
 */
export function readToken(
  input: Readable & { readonly isTTY?: boolean },
  prompts: Writable,
): Promise<string> {
  return input.isTTY ? askForToken(input, prompts) : firstLine(input);
}

async function askForToken(input: Readable, prompts: Writable): Promise<string> {
  // This turns the terminal's echo off, so it comes before the question. Without an output, readline echoes nothing.
  const terminal = createInterface({ input, terminal: true, historySize: 0 });
  prompts.write("Paste the invitation token (it is not shown), and press Enter: ");
  try {
    for await (const line of terminal) if (line.trim() !== "") return line;
    throw new ToolFailure("Nothing was changed, because no token was entered.", "CS_ERR_INTERRUPT");
  } finally {
    terminal.close();
    prompts.write("\n");
  }
}

async function firstLine(input: Readable): Promise<string> {
  let text = "";
  for await (const chunk of input.setEncoding("utf8")) {
    text += chunk;
    if (text.trimStart().includes("\n") || text.length > MAX_CHARACTERS) break;
  }
  return text.trimStart().split("\n", 1)[0]!;
}
