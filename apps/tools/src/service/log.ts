import { setTimeout } from "node:timers/promises";
import { InvalidArgumentError } from "@commander-js/extra-typings";
import { CsError } from "@corosync/client";
import { JournalFollower, type LoggedEntry, readEntries } from "@corosync/service/internal";
import { jsonLine, ToolFailure } from "../tool-failure.ts";
import { type Administered, administer } from "./administer.ts";
import { chunksOfFile, nameOfFile, serviceOfJournal } from "./journal-file.ts";
import { isSelected, jsonLineOf, type LogFilter, textLineOf } from "./log-line.ts";
import { type Context, EXIT, note, type Subcommand } from "./subcommand.ts";

const POLL_MS = 200;
const UNCOMMITTED = "The last entries may not have been committed, and later ones may be missing.";

type Print = (entries: readonly LoggedEntry[]) => Promise<void>;

/** `corosync-service log NAME [FILE]` */
export const log: Subcommand = (command, context) =>
  command
    .description("Prints the commands in the node's journals or in a file, with their callers and outcomes.")
    .argument("<name>", "the service")
    .argument("[file]", "a journal to read instead of the node's, or - for standard input")
    .option("-c, --command <name>", "only this command; may be repeated", collect)
    .option("--caller <caller>", "only this caller, or the callers on the node with this id")
    .option("--since <time>", "only entries at or after this time, such as 2027-01-08T12:00Z", parseTime)
    .option("--before <time>", "only entries before this time", parseTime)
    .option("--failed", "only commands that have thrown an error or were refused", false)
    .option("-a, --all", "also the library's own entries", false)
    .option("-f, --follow", "keep printing new entries", false)
    .option("-l, --local", "print this node's journals as they are, even if the service is waiting", false)
    .action(async (name, file, { follow, local, ...filter }) => {
      const print = printer(context, filter);
      if (file === undefined)
        return await administer(context, name, (service) =>
          printNode(context, service, print, { follow, local }),
        );
      if (follow)
        throw new ToolFailure(
          "--follow reads the node, so name no file.",
          "CS_ERR_INVALID_PARAM",
          EXIT.usage,
        );
      await printFile(context, name, file, print);
    });

function printer({ streams, options }: Context, filter: LogFilter): Print {
  return async (entries) => {
    const selected = entries.filter((entry) => isSelected(entry, filter));
    if (selected.length === 0) return;
    streams.stdout(selected.map(options.json ? jsonLineOf : textLineOf).join(""));
    await streams.drained();
  };
}

async function printFile(context: Context, name: string, file: string, print: Print): Promise<void> {
  const refuse = (cause: string, exitCode: number = EXIT.failed) =>
    new ToolFailure(`Cannot read ${nameOfFile(file)}: ${cause}.`, "CS_ERR_INVALID_PARAM", exitCode);
  const owner = serviceOfJournal(file) ?? name;
  if (owner !== name) throw refuse(`the file is a journal of the service "${owner}"`);
  if (file === "-" && context.streams.isTerminal(0))
    throw refuse("it is a terminal. Name a file", EXIT.usage);
  let count = 0;
  try {
    for await (const entries of readEntries(chunksOfFile(context, file))) {
      count += entries.length;
      await print(entries);
    }
  } catch (error) {
    throw refuse((error as Error).message);
  }
  note(context, count === 0 ? "The file has a state, but no entries." : UNCOMMITTED);
}

async function printNode(
  context: Context,
  { admin, whenReady }: Administered,
  print: Print,
  { follow, local }: { readonly follow: boolean; readonly local: boolean },
): Promise<void> {
  const follower = new JournalFollower(admin);
  if (local) note(context, UNCOMMITTED);
  for (let isFirst = true; ; isFirst = false) {
    const journals = await whenReady(() => admin.journals({ isLocal: local }), follow && !isFirst);
    context.streams.waitFor(null);
    try {
      for await (const read of follower.read(journals)) {
        if (Array.isArray(read)) await print(read);
        else reportGap(context, read.after);
      }
    } catch (error) {
      if (!(error instanceof CsError))
        throw new ToolFailure(
          `Cannot read the node's journal: ${(error as Error).message}.`,
          "CS_ERR_FAILED_OPERATION",
        );
      throw error;
    }
    if (!follower.isComplete) continue;
    if (!follow) return;
    await setTimeout(POLL_MS);
  }
}

function reportGap(context: Context, after: string): void {
  if (context.options.json) context.streams.stdout(jsonLine({ type: "gap", after }));
  note(
    context,
    `The node has replaced its journal. Entries after ${after} may be missing here. If the state was restored or lost, earlier entries may have been taken back.`,
  );
}

function collect(name: string, earlier: string[] | undefined): string[] {
  return [...(earlier ?? []), name];
}

function parseTime(text: string): number {
  try {
    return Temporal.Instant.from(text).epochMilliseconds;
  } catch {
    throw new InvalidArgumentError("Give a date, a time and a time zone, as in 2027-01-08T12:00Z.");
  }
}
