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

const FIRST_BYTES = 26;
const FIRST_LINE = /^[0-9a-f]{8} [0-9a-f]{8} #format /;
const nameSchema = v.pipe(v.string(), v.parseJson(), v.object({ service: v.optional(v.string()) }));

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
 * Reads and checks a whole backup or journal.
 *
 * @throws Error whose message begins with "the file", and says why the file cannot be used
 */
export async function readBackup(chunks: AsyncIterable<Uint8Array> | Iterable<Uint8Array>): Promise<Backup> {
  const parser = new JournalParser();
  const lines: string[] = [];
  let start: Uint8Array = new Uint8Array();
  let bytes = 0;
  /** The length of the file without the zeros at its end, which a journal may have. */
  let usedBytes = 0;
  for await (const chunk of chunks) {
    if (bytes < FIRST_BYTES) start = concatenate([start, chunk.subarray(0, FIRST_BYTES)]);
    const lastUsed = chunk.findLastIndex((byte) => byte !== 0);
    if (lastUsed !== -1) usedBytes = bytes + lastUsed + 1;
    bytes += chunk.length;
    if (bytes >= FIRST_BYTES && !FIRST_LINE.test(decodeText(start))) break;
    if (bytes > RESTORE_CHARACTERS_MAX) throw new Error(`the file is larger than ${RESTORE_LIMIT}`);
    for (const line of parser.push(chunk)) lines.push(line);
  }
  if (bytes === 0) throw new Error("the file is empty");
  if (!FIRST_LINE.test(decodeText(start)))
    throw new Error(
      "the file is neither a backup nor a journal of a service. If it is compressed, unpack it",
    );
  // A node ignores an incomplete last write of its own journal. Here it is more likely that a copy was cut off.
  if (parser.lastBatch === null || usedBytes > parser.end.bytes)
    throw new Error(`the file is incomplete or damaged after byte ${parser.end.bytes}`);
  const head = parser.finish();
  const { service } = v.parse(nameSchema, parser.lastBatch);
  if (service !== undefined && bytes > parser.end.bytes)
    throw new Error(`the file has other data after its end at byte ${parser.end.bytes}`);
  return { service, head, lines };
}
