import { createWriteStream, fdatasyncSync, fstatSync, statSync, writeFileSync } from "node:fs";
import { pipeline } from "node:stream/promises";
import { OutputFile, replaceablePath } from "@corosync/support/system";
import { jsonLine, ToolFailure } from "../tool-failure.ts";
import { type Administered, administer, isoTime } from "./administer.ts";
import { type Context, EXIT, note, type Subcommand } from "./subcommand.ts";

/** A backup has all of the service's data. */
const PRIVATE_MODE = 0o600;
/** The file is synced in portions, because one large sync would delay the journal if the two share a disk. */
const SYNC_BYTES = 4 * 1024 * 1024;
const FROM_JOURNAL =
  "The service's heap is nearly full, or its state is not loaded, so this backup is a copy of the journal. It also holds recent commands, and data that they have deleted. Restoring it may need a larger max_heap_mb.";

type Chunks = AsyncIterable<Uint8Array>;
/** Connects to the node, and passes the bytes of a backup to `write`. */
type Transfer = (write: (chunks: Chunks) => Promise<void>) => Promise<void>;

/** `corosync-service backup NAME [FILE]` */
export const backup: Subcommand = (command, context) =>
  command
    .description("Writes a consistent backup of the state, while the service keeps serving.")
    .argument("<name>", "the service")
    .argument("[file]", "the file to write, or - for standard output", "-")
    .option("-l, --local", "back up this node's copy, even if the service is waiting", false)
    .action(async (name, target, { local }) => {
      const file = isStandardOutput(target) ? "-" : target;
      const { streams, options } = context;
      if (file === "-" && (options.json || streams.isTerminal(1))) {
        const cause = options.json ? "--json needs standard output" : "Standard output is a terminal";
        throw new ToolFailure(`${cause}, so name a file for the backup.`, "CS_ERR_INVALID_PARAM", EXIT.usage);
      }
      const summary = { ok: true, service: name, version: 0, time: "", bytes: 0 };
      // The node serializes the state only when the first chunk is needed, that is, after the file has been opened.
      async function* chunksOf({ admin, whenReady, progress }: Administered): Chunks {
        const request = { isLocal: local, progress: progress("Writing the backup") };
        const { head, bytes, isJournal } = await whenReady(() => admin.backup(request));
        if (isJournal) note(context, FROM_JOURNAL);
        summary.version = head.copy.release.version;
        summary.time = isoTime(head.copy.timeMs);
        for await (const chunk of bytes) {
          summary.bytes += chunk.length;
          yield chunk;
        }
      }
      const transfer: Transfer = (write) => administer(context, name, (service) => write(chunksOf(service)));
      if (file === "-") return await transfer((chunks) => print(context, chunks));
      await save(context, file, transfer);
      const text = `Wrote ${summary.bytes} bytes to ${file}: service ${name}, version ${summary.version}, last changed at ${summary.time}.\n`;
      streams.beginChange();
      streams.stdout(options.json ? jsonLine(summary) : text);
    });

/** Recognizes paths such as /dev/stdout, where the summary would end up in the backup. */
function isStandardOutput(path: string): boolean {
  try {
    const [file, output] = [statSync(path), fstatSync(1)];
    return file.dev === output.dev && file.ino === output.ino;
  } catch {
    return false;
  }
}

async function print({ streams }: Context, chunks: Chunks): Promise<void> {
  for await (const chunk of chunks) {
    streams.stdout(chunk);
    await streams.drained();
  }
}

/** Replaces an earlier file only when the new one is complete and on disk. A pipe or a device is written directly. */
async function save(context: Context, path: string, transfer: Transfer): Promise<void> {
  try {
    // A stream does not block while the reader of a pipe is slow.
    if (replaceablePath(path) === null)
      return await transfer((chunks) => pipeline(chunks, createWriteStream(path)));
    using file = new OutputFile(path, PRIVATE_MODE);
    await transfer(async (chunks) => {
      let unsyncedBytes = 0;
      for await (const chunk of chunks) {
        writeFileSync(file.descriptor, chunk);
        unsyncedBytes += chunk.length;
        if (unsyncedBytes < SYNC_BYTES) continue;
        fdatasyncSync(file.descriptor);
        unsyncedBytes = 0;
      }
    });
    // The connection is closed by now, so no failure of the node can follow the replacement.
    const warning = file.commit();
    if (warning !== null) note(context, warning);
  } catch (error) {
    if (!(error instanceof Error && "syscall" in error)) throw error;
    throw new ToolFailure(`Cannot write the backup to ${path}: ${error.message}.`, "CS_ERR_FAILED_OPERATION");
  }
}
