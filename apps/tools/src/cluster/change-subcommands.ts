import type { CsErrorName } from "@corosync/client";
import { confirm } from "../confirm.ts";
import { ToolFailure } from "../tool-failure.ts";
import type { ToolStreams } from "../tool-streams.ts";
import { apply as applyFile } from "./apply.ts";
import type { ChangeContext } from "./change-command.ts";
import { ChangeError, type ChangeErrorCode } from "./change-error.ts";
import { connectToDaemon } from "./local-daemon.ts";
import { remove as removeNode } from "./remove.ts";
import { rotateKey as rotateClusterKey } from "./rotate-key.ts";
import type { JsonCommand, Subcommand } from "./subcommand.ts";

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

export const apply: Subcommand = (command, streams) =>
  withFlags(command, "install a file as corosync.conf on all nodes; if that fails, no node is changed")
    .argument("<file>")
    .action((file, flags) => withDaemon(streams, (context) => applyFile(file, flags, context)));

export const remove: Subcommand = (command, streams) =>
  withFlags(command, "remove a node from the cluster, whether or not the node is running")
    .argument("<name>")
    .action((name, flags) => withDaemon(streams, (context) => removeNode(name, flags, context)));

export const rotateKey: Subcommand = (command, streams) =>
  withFlags(command, "give all nodes a new key, while the cluster is running").action((flags) =>
    withDaemon(streams, (context) => rotateClusterKey(flags, context)),
  );

function withFlags(command: JsonCommand, summary: string) {
  return command
    .description(summary)
    .option("-y, --yes", "do not ask for confirmation", false)
    .option("--dry-run", "only show what would change", false)
    .option("--force", "make the change even if it endangers quorum or may undo another change", false);
}

async function withDaemon(
  streams: ToolStreams,
  change: (context: ChangeContext) => Promise<void>,
): Promise<void> {
  const stdout = (text: string) => streams.stdout(text);
  const cluster = await connectToDaemon();
  try {
    await change({ cluster, stdout, confirm: process.stdin.isTTY ? confirm : null });
  } catch (error) {
    throw error instanceof ChangeError ? new ToolFailure(error.message, ERROR_NAMES[error.code]) : error;
  } finally {
    await cluster.close();
  }
}
