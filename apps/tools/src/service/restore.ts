import { InvalidArgumentError } from "@commander-js/extra-typings";
import { CsError } from "@corosync/client";
import {
  type Backup,
  isPosition,
  readBackup,
  readBackupUntil,
  readNodeBackupUntil,
} from "@corosync/service/internal";
import { shellOperand } from "@corosync/support";
import { jsonLine, ToolFailure } from "../tool-failure.ts";
import { administer, explanationOf, isoTime } from "./administer.ts";
import { chunksOfFile, nameOfFile, serviceOfJournal } from "./journal-file.ts";
import { type Context, EXIT, note, type Subcommand } from "./subcommand.ts";

/** `corosync-service restore NAME [FILE]` */
export const restore: Subcommand = (command, context) =>
  command
    .description("Replaces the state on all nodes with a backup. Each node keeps the state that it replaces.")
    .argument("<name>", "the service")
    .argument(
      "[file]",
      "a backup or a node's journal, or - for standard input (default: -, or with --until this node's journals)",
    )
    .option("-u, --until <position>", "restore the state just before this entry of the log", parsePosition)
    .option("-f, --force", "restore even if the service has data", false)
    .option("-n, --dry-run", "only check the file, and say what it holds", false)
    .action(async (name, file, { force, dryRun, until }) => {
      const { streams, options } = context;
      const backup =
        file === undefined && until !== undefined
          ? await readFromNode(context, name, until)
          : await readChecked(context, name, file ?? "-", until);
      const { release, timeMs } = backup.head.copy;
      const summary = { ok: true, service: name, version: release.version, time: isoTime(timeMs) };
      const cut = until === undefined ? "" : ` before entry ${until}`;
      const described = `service ${name}${cut}, version ${summary.version}, last changed at ${summary.time}`;
      if (dryRun)
        return streams.stdout(
          options.json
            ? jsonLine(summary)
            : `${until === undefined ? "The file is intact" : "The journal has this state"}: ${described}.\n`,
        );

      let isSent = false;
      await administer(context, name, async ({ admin, whenReady, progress }) => {
        const show = progress("Sending the backup");
        const sent = (done: number, total: number) => {
          show(done, total);
          isSent = done === total;
          if (isSent) streams.waitFor("the nodes to load the backup");
        };
        streams.beginChange();
        const { keptFile } = await whenReady(() =>
          admin.restore(backup, { replacesData: force, progress: sent }).catch(adviseForce(described)),
        );
        const kept =
          keptFile === null
            ? "This node had no journal on disk to keep."
            : `This node has kept the former state as ${keptFile}. Any other nodes name their files in their logs.`;
        streams.stdout(
          options.json ? jsonLine({ ...summary, keptFile }) : `Restored ${described}.\n${kept}\n`,
        );
      }).catch((error) => {
        if (!isSent || !(error instanceof ToolFailure) || error.code !== "CS_ERR_LIBRARY") throw error;
        const advice = `The backup may have been restored. Check with "corosync-service status ${shellOperand(name)}", or restore it again.`;
        throw new ToolFailure(`${error.message} ${advice}`, error.code, EXIT.mayBeApplied);
      });
    });

function adviseForce(described: string): (error: unknown) => never {
  return (error) => {
    if (!(error instanceof CsError) || error.code !== "CS_ERR_EXIST") throw error;
    const advice = `To replace the data with the backup (${described}), add --force. Each node keeps the state that it replaces.`;
    throw new ToolFailure(`${explanationOf(error)} ${advice}`, error.code);
  };
}

function parsePosition(text: string): string {
  if (isPosition(text)) return text;
  throw new InvalidArgumentError('Give a position as "corosync-service log" prints it, such as 9f3a01c2:57.');
}

/** The entry need not be committed, because the administrator has chosen it. So the service need not be serving. */
async function readFromNode(context: Context, name: string, position: string): Promise<Backup> {
  const refuse = (cause: string) =>
    new ToolFailure(
      `Cannot restore from this node's journals: ${cause}. Nothing was changed.`,
      "CS_ERR_INVALID_PARAM",
    );
  return await administer(context, name, async ({ admin, whenReady }) => {
    const journals = await whenReady(() => admin.journals({ isLocal: true }));
    context.streams.waitFor("the node's journals");
    const backup = await readNodeBackupUntil(admin, journals, position).catch((error: Error) => {
      throw error instanceof CsError ? error : refuse(error.message);
    });
    if (backup !== null) return backup;
    throw refuse(
      `they have no entry ${position}. Try another node, or name a file in the state directory that ends in .journal.previous or .unused-ID`,
    );
  });
}

async function readChecked(context: Context, name: string, file: string, until?: string): Promise<Backup> {
  const { streams } = context;
  const refuse = (cause: string, exitCode: number = EXIT.failed) =>
    new ToolFailure(
      `Cannot restore from ${nameOfFile(file)}: ${cause}. Nothing was changed.`,
      "CS_ERR_INVALID_PARAM",
      exitCode,
    );
  if (file === "-" && streams.isTerminal(0)) throw refuse("it is a terminal. Name a file", EXIT.usage);
  streams.waitFor("the check of the file");
  const input = chunksOfFile(context, file);
  const backup = await (until === undefined ? readBackup(input) : readBackupUntil(input, until)).catch(
    (error: Error) => {
      throw refuse(error.message + adviceFor(error.message, name, file));
    },
  );
  if (backup === null) throw refuse(`the file has no entry ${until}`);
  if (backup.service !== undefined && backup.service !== name)
    throw refuse(`the file is a backup of the service "${backup.service}"`);
  if (backup.service === undefined && serviceOfJournal(file) !== name)
    throw refuse(
      `the file is a journal, so its name must show that it belongs to this service: service_${name}_NODEID`,
    );
  if (backup.service === undefined)
    note(
      context,
      "The file is a journal. The commands in a journal of release 0.3 run again, so restore such a journal only under the code and the time zone that wrote it.",
    );
  return backup;
}

/** Returns the sentences that follow a message of `readBackup`, if there is a way to restore the file all the same. */
function adviceFor(message: string, name: string, file: string): string {
  if (message.includes("of format 3 from an earlier build"))
    return `. To restore the snapshot, stop all nodes, and move the files of service ${name} out of every state directory. Copy the snapshot into one node's state directory, under the name of that node's journal with .snapshot in place of .journal. The node's user must own the copy. Start that node, and then the others. If the service waits, run "corosync-service force ${shellOperand(name)}"`;
  const intactBytes = /damaged after byte (\d+)/.exec(message)?.[1];
  if (intactBytes === undefined || serviceOfJournal(file) !== name) return "";
  return `. To restore the journal without its later commands, copy it with "head -c ${intactBytes}" to a file of the same name`;
}
