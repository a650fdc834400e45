/**
 * Reads a journal for another node or for a backup: the whole journal, the rest of an interrupted transfer, or only the
 * entries that a copy lacks.
 *
 * Entries from before the last snapshot are read from the previous journal. Its last entries are also in the current
 * journal, so the reader continues there behind them.
 *
 * Example: node 3 stops at entry 70. Node 1 begins a snapshot at entry 80, and switches to the new file at entry 90. When
 * node 3 returns at entry 99, node 1 reads the entries up to 90 from the previous file, and the rest from the new one.
 */
import type { JournalFile } from "@corosync/engine";
import { FIRST_CHECKSUM } from "../protocol/checksums.ts";
import { type Copy, type Cursor, compareEpochs, type Head } from "../protocol/messages.ts";
import { type Batch, packLines, unpackLine } from "../protocol/transfer-lines.ts";
import type { DiskOperation } from "./disk-queue.ts";
import { headOf, type JournalEnd, type Point, START } from "./journal-format.ts";
import { RangeReader } from "./range-reader.ts";

/** One file, as far as it had been written when the view was opened. */
export interface Segment {
  /** Tells the file from all others that the node has had since its start. */
  readonly file: number;
  readonly end: JournalEnd;
  readonly read: JournalFile["read"];
  /** In the previous journal, the point in the current journal that follows the same entry as this file's end. */
  readonly continuation?: Point;
}

/** Some consecutive lines of a state transfer. */
export interface Portion {
  readonly lines: readonly string[];
  /** Where the next portion begins. Only the lines of a journal have a cursor. */
  readonly cursor?: Cursor;
  readonly isLast: boolean;
}

/** Reads the next portion. Call it again only after `done` has been called. */
export type PortionReader = (done: (portion: Portion | Error) => void) => void;

/** The lines are no longer there, but the current journal is not damaged. */
export class GoneError extends Error {}

export interface ViewParts {
  readonly portionBytes: number;
  enqueue(operation: DiskOperation): void;
  /** Returns the error that a reader reports if it cannot read this file. */
  explain(file: number, error: Error): Error;
}

export class JournalView {
  /** @param segments the current journal, and the previous one if it can be used */
  constructor(
    private readonly parts: ViewParts,
    private readonly segments: readonly [current: Segment, ...previous: Segment[]],
  ) {}

  /** Describes the copy after the view's last entry. */
  get head(): Head | null {
    return headOf(this.segments[0].end.lastBatch);
  }

  readAll(): PortionReader {
    const [current] = this.segments;
    return this.#readerOf(current, new RangeReader(current.read, START));
  }

  /** Returns null if the cursor's file is gone. */
  readFrom(cursor: Cursor): PortionReader | null {
    const segment = this.segments.find(({ file, end }) => file === cursor.file && cursor.bytes <= end.bytes);
    return segment === undefined ? null : this.#readerOf(segment, new RangeReader(segment.read, cursor));
  }

  /** Passes a reader of the entries after those of `copy`, or null unless the checksums show that `copy` is a prefix. */
  readAfter(copy: Copy, done: (reader: PortionReader | null) => void, at = 0): void {
    const segment = this.segments[at];
    if (segment === undefined) {
      done(null);
      return;
    }
    const { marks, firstBatch } = segment.end;
    const start = marks.findLast((mark) => compare(mark, copy) < 0) ?? firstBatch ?? START;
    const range = new RangeReader(segment.read, start);
    const search = () =>
      this.#read(segment, range, (lines) => {
        const rest = lines instanceof Error ? null : batchesAfter(copy, lines);
        if (Array.isArray(rest)) done(this.#readerOf(segment, range, rest));
        else if (rest === "later" && range.offset < segment.end.bytes) search();
        else this.readAfter(copy, done, at + 1);
      });
    search();
  }

  /** @param first lines that have been read already */
  #readerOf(segment: Segment, range: RangeReader, first: string[] = []): PortionReader {
    let reading = { segment, range };
    return (done) => {
      const { segment, range } = reading;
      const finish = (lines: string[] | Error) => {
        if (lines instanceof Error) return done(lines);
        const { file, end, continuation } = segment;
        const isAtEnd = range.offset === end.bytes;
        const [current] = this.segments;
        if (isAtEnd && continuation !== undefined)
          reading = { segment: current, range: new RangeReader(current.read, continuation) };
        const isLast = isAtEnd && continuation === undefined;
        done({ lines: packLines(lines), cursor: { file, ...range.point }, isLast });
      };
      if (first.length > 0) finish(first.splice(0));
      else this.#read(segment, range, finish);
    };
  }

  #read({ file, end }: Segment, range: RangeReader, take: (lines: string[] | Error) => void): void {
    const { enqueue, explain, portionBytes } = this.parts;
    enqueue((done) =>
      range.read(portionBytes, end.bytes, (lines) => {
        take(lines instanceof Error ? explain(file, lines) : lines);
        done(null);
      }),
    );
  }
}

function compare(a: Pick<Copy, "epoch" | "applied">, b: Pick<Copy, "epoch" | "applied">): number {
  return compareEpochs(a.epoch, b.epoch) || a.applied - b.applied;
}

/**
 * Returns the lines without the entries that `copy` has. The result is "later" if the copy has all of them and more, and
 * null if the copy is no prefix.
 */
function batchesAfter(copy: Copy, lines: readonly string[]): string[] | "later" | null {
  for (const [at, line] of lines.entries()) {
    const batches = unpackLine(line);
    const reaching = batches.findIndex((batch) => compare(headOf(batch)?.copy ?? copy, copy) >= 0);
    if (reaching === -1) continue;
    const first = withoutEntriesOf(copy, JSON.parse(batches[reaching]!));
    return first && [JSON.stringify(first), ...batches.slice(reaching + 1), ...lines.slice(at + 1)];
  }
  return "later";
}

/** @param batch the first batch that reaches the copy's position */
function withoutEntriesOf(own: Copy, { copy, nowMs, entries }: Batch): Batch | null {
  const known = entries.length - (copy.applied - own.applied);
  if (copy.epoch.id !== own.epoch.id || known < 0) return null;
  // After a merge or an upgrade, an empty batch with another checksum precedes the round's first entry.
  const before = own.applied === 0 ? FIRST_CHECKSUM : undefined;
  const checksum = known === entries.length ? copy.checksum : (entries[known - 1]?.checksum ?? before);
  const isPrefix = checksum !== undefined && checksum === own.checksum;
  return isPrefix ? { copy, nowMs, entries: entries.slice(known) } : null;
}
