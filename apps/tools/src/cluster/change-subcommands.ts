import { createInterface } from "node:readline/promises";
import type { CsErrorName } from "@corosync/client";
import { ToolFailure } from "../tool-failure.ts";
import { apply as applyFile } from "./apply.ts";
import type { ChangeContext, ChangeFlags } from "./change-command.ts";
import { ChangeError, type ChangeErrorCode } from "./change-error.ts";
import { connectToDaemon } from "./local-daemon.ts";
import { remove as removeNode } from "./remove.ts";
import type { Subcommand } from "./subcommand.ts";

/** The error of the JSON output. */
const ERROR_NAMES: Readonly<Record<ChangeErrorCode, CsErrorName>> = {
  invalid: "CS_ERR_INVALID_PARAM",
  refused: "CS_ERR_BAD_OPERATION",
  declined: "CS_ERR_INTERRUPT",
  busy: "CS_ERR_BUSY",
  unsupported: "CS_ERR_NOT_SUPPORTED",
  denied: "CS_ERR_ACCESS",
  "rolled-back": "CS_ERR_FAILED_OPERATION",
  "no-answer": "CS_ERR_TIMEOUT",
  unknown: "CS_ERR_TIMEOUT",
};

export const apply = subcommand(
  "<file>",
  "make a file the corosync.conf of all nodes, or of none",
  applyFile,
);
export const remove = subcommand(
  "<name>",
  "take a node out of the cluster, whether it runs or not",
  removeNode,
);

function subcommand(
  operand: "<file>" | "<name>",
  summary: string,
  change: (operand: string, flags: ChangeFlags, context: ChangeContext) => Promise<void>,
): Subcommand {
  return (command, streams) =>
    command
      .description(summary)
      .argument(operand)
      .option("-y, --yes", "do not ask", false)
      .option("--dry-run", "only show what would change", false)
      .option("--force", "make the change even if it endangers quorum or may undo another change", false)
      .action(async (given, flags) => {
        const stdout = (text: string) => streams.stdout(text);
        const cluster = await connectToDaemon();
        try {
          await change(given, flags, { cluster, stdout, confirm: process.stdin.isTTY ? confirm : null });
        } catch (error) {
          throw error instanceof ChangeError
            ? new ToolFailure(error.message, ERROR_NAMES[error.code])
            : error;
        } finally {
          await cluster.close();
        }
      });
}

/** The end of the input, and Ctrl-C, count as no. */
async function confirm(question: string): Promise<boolean> {
  const terminal = createInterface({ input: process.stdin, output: process.stdout });
  const closed = new Promise<string>((resolve) => terminal.once("close", () => resolve("")));
  const answer = await Promise.race([terminal.question(`${question} [y/N] `).catch(() => ""), closed]);
  terminal.close();
  return /^y(es)?$/i.test(answer.trim());
}
