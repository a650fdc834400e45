/**
 * The file that `corosync-service backup` writes. It is a journal (journal-format.ts) with a snapshot and no entries,
 * whose only batch has one more field: `service`, the service's name. So a node's journal can be restored too.
 */
import * as v from "valibot";
import { FORMAT_LINE, formatLineOf, JournalEnd, JournalParser } from "../journal/journal-format.ts";
import { concatenate } from "../node-library.ts";
import { RESTORE_CHARACTERS_MAX, RESTORE_LIMIT } from "../protocol/admin-requests.ts";
import type { Head } from "../protocol/messages.ts";
import { decodeText } from "../protocol/requests.ts";

/** This many bytes show which kind of file it is. */
const FIRST_BYTES = 64;
const FIRST_LINE = /^[0-9a-f]{8} [0-9a-f]{8} #format /;
/** A snapshot of format 3 has a binary length, and then a header as JSON. */
const SNAPSHOT_LENGTH_BYTES = 4;
const SNAPSHOT_START = '{"copy":{';
/** A record has a line with its inode and its birth time, and then JSON. */
const RECORD_START = /^\d+ \d*\n\{"format":(\d+),/;
const nameSchema = v.pipe(v.string(), v.parseJson(), v.object({ service: v.optional(v.string()) }));

export type Chunks = AsyncIterable<Uint8Array> | Iterable<Uint8Array>;

export interface Backup {
  /** The service's name. It is undefined in a node's journal, whose file name has it instead. */
  readonly service: string | undefined;
  readonly head: Head;
  /** The lines of a state transfer. */
  readonly lines: readonly string[];
}

/** Yields the bytes of a backup. The last line is what makes the file valid. */
export async function* writeBackup(
  service: string,
  head: Head,
  lines: AsyncIterable<string>,
): AsyncGenerator<Uint8Array, undefined> {
  const end = new JournalEnd();
  // A node of format 5 reports no checksum, and must be able to restore its own backup.
  yield end.encode(head.copy.checksum === undefined ? formatLineOf(5) : FORMAT_LINE);
  for await (const line of lines) yield end.encode(line);
  yield end.encode(JSON.stringify({ ...head, entries: [], service }));
}

/**
 * Reads and checks a whole backup or journal. Reading stops as soon as the file is certain to be refused.
 *
 * @throws Error whose message begins with "the file", and says why the file cannot be used
 */
export async function readBackup(chunks: Chunks): Promise<Backup> {
  const parser = new JournalParser();
  const lines: string[] = [];
  let bytes = 0;
  let description: Omit<Backup, "lines"> | undefined;
  for await (const chunk of withCheckedStart(chunks)) {
    bytes += chunk.length;
    if (bytes > RESTORE_CHARACTERS_MAX) throw new Error(`the file is larger than ${RESTORE_LIMIT}`);
    for (const line of parser.push(chunk)) lines.push(line);
    if (!parser.isPastEnd) continue;
    // Only zeros may follow, and only in a journal.
    checkIsComplete(parser);
    description ??= describe(parser);
    if (description.service !== undefined)
      throw new Error(`the file has other data after its end at byte ${parser.end.bytes}`);
  }
  checkIsComplete(parser);
  lines.length -= parser.uncountedLines;
  return { ...(description ?? describe(parser)), lines };
}

/** A node ignores an incomplete last write of its own journal. Here it is more likely that a copy was cut off. */
export function checkIsComplete(parser: JournalParser): void {
  if (parser.lastBatch === null || parser.hasRemains)
    throw new Error(`the file is incomplete or damaged after byte ${parser.end.bytes}`);
}

function describe(parser: JournalParser): Omit<Backup, "lines"> {
  const head = parser.finish();
  return { service: v.parse(nameSchema, parser.lastBatch).service, head };
}

/** Yields the bytes of a file once they have begun like a journal. */
export async function* withCheckedStart(chunks: Chunks): AsyncGenerator<Uint8Array> {
  let start: Uint8Array | null = new Uint8Array();
  for await (const chunk of chunks) {
    if (start === null) yield chunk;
    else {
      start = concatenate([start, chunk]);
      if (start.length < FIRST_BYTES) continue;
      yield checkedStart(start);
      start = null;
    }
  }
  if (start !== null) yield checkedStart(start);
}

/** Returns its argument if that is the start of a journal. Otherwise throws an error that names the kind of file. */
function checkedStart(bytes: Uint8Array): Uint8Array {
  if (bytes.length === 0) throw new Error("the file is empty");
  const text = decodeText(bytes.subarray(0, FIRST_BYTES));
  if (FIRST_LINE.test(text)) return bytes;
  if (decodeText(bytes.subarray(SNAPSHOT_LENGTH_BYTES, FIRST_BYTES)).startsWith(SNAPSHOT_START))
    throw new Error("the file is a snapshot of format 3 from an earlier build, which only a node can load");
  const recordFormat = RECORD_START.exec(text)?.[1];
  if (recordFormat === "3")
    throw new Error(
      "the file is a record of format 3 from an earlier build. The state is in the file with the suffix .snapshot, which only a node can load",
    );
  if (recordFormat !== undefined)
    throw new Error("the file is the record of a service. The state is in the file with the suffix .journal");
  throw new Error("the file is neither a backup nor a journal of a service. If it is compressed, unpack it");
}
