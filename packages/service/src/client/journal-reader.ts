/** Reads the entries in the bytes of a journal, for `corosync-service log` and `restore --until`. */
import { JournalParser } from "../journal/journal-format.ts";
import { entriesOf, type LoggedEntry, shortened } from "../journal/logged-entries.ts";
import { RESTORE_CHARACTERS_MAX, RESTORE_LIMIT } from "../protocol/admin-requests.ts";
import type { Copy, Head } from "../protocol/messages.ts";
import { type Batch, isPackedBatches, packLines, unpackLine } from "../protocol/transfer-lines.ts";
import { type Backup, type Chunks, checkIsComplete, withCheckedStart } from "./backup-file.ts";

const NEWLINE = 0x0a;

/**
 * Yields the entries of each batch in a file, up to any damage.
 *
 * @throws Error whose message begins with "the file"
 */
export async function* readEntries(chunks: Chunks): AsyncGenerator<LoggedEntry[], undefined> {
  const parser = new JournalParser();
  let before: Copy | null = null;
  for await (const batch of readBatches(withCheckedStart(chunks), parser)) {
    yield entriesOf(batch, before);
    before = batch.copy;
  }
  checkIsComplete(parser);
}

/**
 * Returns the state just before the entry at `position`, or null if the journal lacks that entry. The rest of the journal
 * is not read, and may be damaged.
 *
 * @throws Error whose message begins with "the file"
 */
export async function readBackupUntil(chunks: Chunks, position: string): Promise<Backup | null> {
  const parser = new JournalParser();
  const lines: string[] = [];
  let before: Head | null = null;
  for await (const texts of countedLines(withCheckedStart(chunks), parser)) {
    if (parser.end.bytes > RESTORE_CHARACTERS_MAX)
      throw new Error(`the file is larger than ${RESTORE_LIMIT}`);
    for (const [line, text] of texts.entries()) {
      const batches = unpackLine(text);
      for (const [at, json] of batches.entries()) {
        const batch: Batch = JSON.parse(json);
        const earlier = before?.copy ?? null;
        const count = entriesOf(batch, earlier).findIndex((entry) => entry.position === position);
        if (count === -1) {
          before = batch;
          continue;
        }
        const rest = count === 0 ? [] : [shortened(batch, earlier, count)];
        const kept = [
          ...texts.slice(0, line),
          ...batches.slice(0, at),
          ...rest.map((one) => JSON.stringify(one)),
        ];
        // The first batch of a journal has no entries.
        const { copy, nowMs } = rest[0] ?? before!;
        return { service: undefined, head: { copy, nowMs }, lines: lines.concat(packLines(kept)) };
      }
    }
    for (const line of packLines(texts)) lines.push(line);
  }
  checkIsComplete(parser);
  return null;
}

export async function* readBatches(chunks: Chunks, parser: JournalParser): AsyncGenerator<Batch, undefined> {
  for await (const texts of countedLines(chunks, parser))
    for (const text of texts) for (const json of unpackLine(text)) yield JSON.parse(json);
}

/** Yields the lines that each chunk completes. The lines of a state transfer count only once a batch has followed them. */
async function* countedLines(chunks: Chunks, parser: JournalParser): AsyncGenerator<string[], undefined> {
  const uncounted: string[] = [];
  for await (const chunk of chunks) {
    const texts: string[] = [];
    try {
      // The parser returns nothing if it finds damage, so it gets one line at a time.
      for (let start = 0, end = 0; start < chunk.length; start = end) {
        end = chunk.indexOf(NEWLINE, start) + 1 || chunk.length;
        for (const text of parser.parse(chunk.subarray(start, end))) {
          uncounted.push(text);
          if (!isPackedBatches(text)) for (const counted of uncounted.splice(0)) texts.push(counted);
        }
      }
    } finally {
      yield texts;
    }
  }
}
