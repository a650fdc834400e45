import { randomUUID } from "node:crypto";
import { createWriteStream, fstatSync, statSync } from "node:fs";
import { realpath, stat } from "node:fs/promises";
import { pipeline } from "node:stream/promises";
import { replaceFile } from "@corosync/support/system";
import { jsonLine, ToolFailure } from "../tool-failure.ts";
import { administer, isoTime } from "./administer.ts";
import { type Context, EXIT, type Subcommand } from "./subcommand.ts";

/** A backup has all of the service's data. */
const PRIVATE_MODE = 0o600;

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
      await administer(context, name, async ({ admin, whenReady, progress }) => {
        const summary = { ok: true, service: name, version: 0, time: "", bytes: 0 };
        // The node serializes the state only when the first chunk is needed, that is, after the file has been opened.
        async function* chunks(): AsyncGenerator<Uint8Array> {
          const request = { isLocal: local, progress: progress("Writing the backup") };
          const { head, bytes } = await whenReady(() => admin.backup(request));
          summary.version = head.copy.release.version;
          summary.time = isoTime(head.copy.timeMs);
          for await (const chunk of bytes) {
            summary.bytes += chunk.length;
            yield chunk;
          }
        }
        if (file === "-") return await print(context, chunks());
        await save(file, chunks());
        const text = `Wrote ${summary.bytes} bytes to ${file}: service ${name}, version ${summary.version}, last changed at ${summary.time}.\n`;
        streams.stdout(options.json ? jsonLine(summary) : text);
      });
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

async function print({ streams }: Context, chunks: AsyncIterable<Uint8Array>): Promise<void> {
  for await (const chunk of chunks) {
    streams.stdout(chunk);
    await streams.drained();
  }
}

/** Replaces an earlier file only when the new one is complete and on disk. A pipe or a device is written directly. */
async function save(path: string, chunks: AsyncIterable<Uint8Array>): Promise<void> {
  try {
    const existing = await stat(path).catch(() => null);
    if (existing !== null && !existing.isFile()) return await pipeline(chunks, createWriteStream(path));
    const real = existing === null ? path : await realpath(path);
    await replaceFile(
      real,
      async (file) => {
        for await (const chunk of chunks) await file.writeFile(chunk);
      },
      PRIVATE_MODE,
      { temporary: `${real}.${randomUUID()}.partial` },
    );
  } catch (error) {
    if (!(error instanceof Error && "syscall" in error)) throw error;
    throw new ToolFailure(`Cannot write the backup to ${path}: ${error.message}.`, "CS_ERR_FAILED_OPERATION");
  }
}
