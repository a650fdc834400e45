/**
 * Reads the present and the previous journal of a running node.
 *
 * The node only says where its files end, and hands out their bytes. It keeps nothing for a reader, so a slow reader
 * delays no snapshot. A file may therefore be gone before it has been read, which the reader reports.
 */
import { JournalParser, type Point } from "../journal/journal-format.ts";
import { entriesOf, type LoggedEntry, positionOf } from "../journal/logged-entries.ts";
import type { Journals } from "../protocol/admin-requests.ts";
import { type Copy, type Cursor, compareEpochs } from "../protocol/messages.ts";
import type { AdminClient } from "./admin-client.ts";
import type { Backup } from "./backup-file.ts";
import { readBackupUntil, readBatches } from "./journal-reader.ts";

type Source = Pick<AdminClient, "readJournal">;
type Extent = Journals["present"];

/** The node has replaced its journal. Entries after the position `after` may be missing, and earlier ones taken back. */
export interface Gap {
  readonly after: string;
}

class FileGone extends Error {}

/** Remembers how far the journals have been read. */
export class JournalFollower {
  /** Null at first, and when the file is gone. */
  #cursor: Cursor | null = null;
  /** The description in the last batch that has been read. */
  #last: Copy | null = null;
  /** After a gap, the entries up to this copy are not repeated. */
  #known: Copy | null = null;

  constructor(private readonly source: Source) {}

  /** False if a file has gone during the last `read`. A call with the node's new `Journals` then continues. */
  get isComplete(): boolean {
    return this.#cursor !== null;
  }

  /**
   * Yields the entries that no earlier call has yielded, a batch at a time.
   *
   * @throws Error if a journal is damaged
   */
  async *read({ present, previous }: Journals): AsyncGenerator<LoggedEntry[] | Gap, undefined> {
    const oldest = previous ?? present;
    if (this.#cursor?.file !== present.file && this.#cursor?.file !== oldest.file) {
      if (this.#last !== null) yield { after: positionOf(this.#last) };
      if (this.#known === null || (this.#last !== null && countAfter(this.#known, this.#last) > 0))
        this.#known = this.#last;
      this.#last = null;
      this.#cursor = { file: oldest.file, ...oldest.firstBatch };
    }
    try {
      if (this.#cursor.file === previous?.file) {
        yield* this.#readFile(previous, this.#cursor);
        this.#cursor = { file: present.file, ...previous.continuation };
      }
      this.#cursor = { file: present.file, ...(yield* this.#readFile(present, this.#cursor)) };
      this.#known = null;
    } catch (error) {
      if (!(error instanceof FileGone)) throw error;
      this.#cursor = null;
    }
  }

  async *#readFile(extent: Extent, start: Point): AsyncGenerator<LoggedEntry[], Point> {
    const parser = new JournalParser(start);
    for await (const batch of readBatches(chunksOf(this.source, extent, start.bytes), parser)) {
      const entries = entriesOf(batch, this.#last);
      const count = this.#known === null ? entries.length : countAfter(this.#known, batch.copy);
      this.#last = batch.copy;
      if (count > 0) yield entries.slice(-count);
    }
    if (parser.end.bytes !== extent.bytes)
      throw new Error(`the file is damaged after byte ${parser.end.bytes}`);
    return parser.end.point;
  }
}

/**
 * Like `readBackupUntil`, for a node's journals.
 *
 * @throws Error if a journal is damaged, or is replaced meanwhile
 */
export async function readNodeBackupUntil(
  source: Source,
  { present, previous }: Journals,
  position: string,
): Promise<Backup | null> {
  const search = (extent: Extent) => readBackupUntil(chunksOf(source, extent, 0), position);
  return (await search(present)) ?? (previous && (await search(previous)));
}

/** Returns how many entries of the round of `copy` follow `known`. */
function countAfter(known: Copy, copy: Copy): number {
  if (copy.epoch.id === known.epoch.id) return copy.applied - known.applied;
  return compareEpochs(copy.epoch, known.epoch) < 0 ? 0 : copy.applied;
}

async function* chunksOf(source: Source, { file, bytes }: Extent, start: number): AsyncGenerator<Uint8Array> {
  for (let offset = start; offset < bytes;) {
    const chunk = await source.readJournal(file, offset, bytes - offset);
    if (chunk.length === 0) throw new FileGone("the file was replaced or removed while it was being read");
    offset += chunk.length;
    yield chunk;
  }
}
