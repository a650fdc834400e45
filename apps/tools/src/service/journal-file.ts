/** What `log` and `restore` know about the file that they read. The path `-` is standard input. */
import { createReadStream } from "node:fs";
import { basename } from "node:path";
import type { Context } from "./subcommand.ts";

const READ_BYTES = 1024 * 1024;

export function chunksOfFile({ streams }: Context, file: string): AsyncIterable<Uint8Array> {
  return file === "-" ? streams.stdin() : createReadStream(file, { highWaterMark: READ_BYTES });
}

export function nameOfFile(file: string): string {
  return file === "-" ? "standard input" : file;
}

/** Returns the service's name in a file name such as `service_jobs_2@shop.journal.unused-1a2b`. */
export function serviceOfJournal(file: string): string | undefined {
  return /^service_([^@.]+)_\d+(?:[@.]|$)/.exec(basename(file))?.[1];
}
