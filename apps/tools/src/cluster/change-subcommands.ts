import { createInterface } from "node:readline/promises";
import type { CsErrorName } from "@corosync/client";
import { ToolFailure } from "../tool-failure.ts";
import { apply as applyFile } from "./apply.ts";
import type { ChangeContext, ChangeFlags } from "./change-command.ts";
import { ChangeError, type ChangeErrorCode } from "./change-error.ts";
import { connectToDaemon } from "./local-daemon.ts";
import { remove as removeNode } from "./remove.ts";
import { parseArguments, type Subcommand, usageFailure } from "./subcommand.ts";

const OPTIONS = {
  yes: { type: "boolean", short: "y", default: false },
  "dry-run": { type: "boolean", default: false },
  force: { type: "boolean", default: false },
} as const;

const OPTIONS_HELP = `  -y, --yes              do not ask
      --dry-run          only show what would change
      --force            make the change even if it endangers quorum or may undo another change
`;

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

export const apply = subcommand("FILE", "make FILE the corosync.conf of all nodes, or of none", applyFile);
export const remove = subcommand(
  "NAME",
  "take a node out of the cluster, whether it runs or not",
  removeNode,
);

function subcommand(
  operand: string,
  summary: string,
  change: (operand: string, flags: ChangeFlags, context: ChangeContext) => Promise<void>,
): Subcommand {
  return {
    synopsis: `${operand} [OPTION]...`,
    summary,
    options: OPTIONS_HELP,
    async run(args, streams) {
      const { values, positionals } = parseArguments(args, OPTIONS);
      if (positionals.length !== 1) throw usageFailure(`Give exactly one ${operand}.`);
      const flags = { yes: values.yes, force: values.force, dryRun: values["dry-run"], json: values.json };
      const stdout = (text: string) => streams.stdout(text);
      const cluster = await connectToDaemon();
      try {
        await change(positionals[0]!, flags, {
          cluster,
          stdout,
          confirm: process.stdin.isTTY ? confirm : null,
        });
        return 0;
      } catch (error) {
        throw error instanceof ChangeError ? new ToolFailure(error.message, ERROR_NAMES[error.code]) : error;
      } finally {
        await cluster.close();
      }
    },
  };
}

/** The end of the input, and Ctrl-C, count as no. */
async function confirm(question: string): Promise<boolean> {
  const terminal = createInterface({ input: process.stdin, output: process.stdout });
  const closed = new Promise<string>((resolve) => terminal.once("close", () => resolve("")));
  const answer = await Promise.race([terminal.question(`${question} [y/N] `).catch(() => ""), closed]);
  terminal.close();
  return /^y(es)?$/i.test(answer.trim());
}
