import { createInterface } from "node:readline";
import { PassThrough } from "node:stream";
import { escapeControls } from "@corosync/support";
import { forEachLine } from "@corosync/support/system";
import { type Controls, runCommand } from "./line-command.ts";

const PROMPT = "> ";

/** The interactive terminal: a prompt at the bottom, with events printed above it. */
export class Prompt {
  readonly #cluster: Controls;
  readonly #lines = createInterface({
    input: process.stdout.isTTY ? process.stdin : new PassThrough(),
    output: process.stdout,
    prompt: PROMPT,
  });
  /** Commands and events can outlast the prompt, and readline throws if it is used after closing. */
  #state: "open" | "closed" = "open";

  constructor(cluster: Controls) {
    this.#cluster = cluster;
  }

  /** Prints a line above the prompt without disturbing the input. */
  print(line: string): void {
    process.stdout.write(`\r\u001b[K${line}\n`);
    if (this.#state === "open") this.#lines.prompt(true);
  }

  /** Runs the commands that the user types. Resolves on `quit`, `exit`, Ctrl-D, Ctrl-C or when the signal aborts. */
  run(signal: AbortSignal): Promise<void> {
    return new Promise((resolve) => {
      const end = () => this.#lines.close();
      signal.addEventListener("abort", end);
      this.#lines.on("SIGINT", end);
      this.#lines.once("close", () => {
        this.#state = "closed";
        signal.removeEventListener("abort", end);
        process.stdout.write("\r\u001b[K");
        resolve();
      });
      const handle = (line: string) => {
        // The remaining lines of pasted or piped input still arrive.
        if (this.#state === "closed") return;
        if (["quit", "exit"].includes(line.trim())) {
          end();
          return;
        }
        this.#lines.prompt();
        runCommand(line, this.#cluster).then(
          (answer) => answer === undefined || this.print(escapeControls(answer, "\n")),
          (error: Error) => this.print(escapeControls(error.message, "\n")),
        );
      };
      if (this.#lines.terminal) this.#onEditedLine(handle);
      else {
        void forEachLine(process.stdin, handle).then(end);
        this.#lines.once("close", () => process.stdin.destroy());
      }
      if (signal.aborted) end();
      else this.#lines.prompt();
    });
  }

  /** readline, which edits the line in a terminal, also ends a line at U+2028 and U+2029. This joins the parts again. */
  #onEditedLine(handle: (line: string) => void): void {
    let lastKey: string | undefined;
    let earlierParts = "";
    process.stdin.prependListener("keypress", (key: string | undefined) => {
      lastKey = key;
    });
    this.#lines.on("line", (part) => {
      const line = earlierParts + part;
      earlierParts = lastKey === "\u2028" || lastKey === "\u2029" ? line + lastKey : "";
      if (earlierParts === "") handle(line);
    });
  }
}
