import { STRING_CHARACTERS_MAX } from "../node-library.ts";
import { decodeChecksums } from "../protocol/checksums.ts";
import { decompress } from "../protocol/compression.ts";
import type { Piece } from "../protocol/messages.ts";
import { describeThrown } from "../protocol/requests.ts";
import { type Batch, isPackedBatches, unpackLine } from "../protocol/transfer-lines.ts";
import { numberingOf } from "../values/guards/marks.ts";
import { tableOf } from "../values/object-table.ts";
import { SliceReader } from "../values/slice-reader.ts";
import { ChangeReader } from "./changes/change-reader.ts";
import { ChangeWriter } from "./changes/change-writer.ts";
import { loadEntry } from "./changes/entry-record.ts";
import { recount } from "./idempotency.ts";
import type { Snapshot, StoredSnapshot } from "./snapshot.ts";
import { timerQueueOf } from "./timer-queue.ts";
import { guardedCopyOf } from "./transaction/copy.ts";

/** The least number of checksums that are kept of a journal, so that a difference can be found after a restart. */
const CHECKSUMS_MIN = 1024;

/** Builds a snapshot from the pieces of a journal, a backup or a state transfer. */
export class PieceReader {
  /** True if the service's code has run entries of an older format, so that no journal has their changes. */
  hasOldEntries = false;
  /** The uncompressed length of the batches that have entries, including their compressed change records. */
  recordCharacters = 0;
  readonly #slices = new SliceReader("state" satisfies keyof Snapshot);
  /** The snapshot, once all its slices have been read. */
  #snapshot: Snapshot | null;
  /** True if the slices have given the state's objects with their numbers. */
  #hasTable = false;
  /** True while the state's objects lack their numbers, because the snapshot has an older format. */
  #isOld = false;
  #changes: ChangeReader | null = null;
  #lastBatch: Batch | null = null;
  /** The checksums of the last round's entries. */
  #checksums: number[] = [];
  #line = "";
  #failure: string | null = null;

  /**
   * @param runOldEntries applies a batch of an older format to the snapshot
   * @param base the state to which the batches are applied, if the pieces have no slices
   */
  constructor(
    readonly runOldEntries: (snapshot: Snapshot, batch: Batch) => void,
    base: Snapshot | null = null,
  ) {
    this.#snapshot = base;
  }

  /** The checksums of the last entries; see `ChecksumLog`. The list is empty if the copy has an older format. */
  get checksums(): number[] {
    const { applied = 0, committed = applied, checksum } = this.#lastBatch?.copy ?? {};
    if (checksum === undefined) return [];
    // A backup has only the last checksum.
    if (this.#checksums.length === 0) return [checksum];
    return this.#checksums.slice(-Math.max(applied - committed + 1, CHECKSUMS_MIN));
  }

  read({ text }: Piece): void {
    if (this.#failure !== null) return;
    this.#line += text;
    if (!text.endsWith("\n")) return;
    const line = this.#line;
    this.#line = "";
    try {
      if (!isPackedBatches(line)) this.#slices.read(decompress(line, STRING_CHARACTERS_MAX));
      else for (const batch of unpackLine(line)) this.#readBatch(JSON.parse(batch), batch.length);
    } catch (error) {
      this.#failure = describeThrown(error).message;
    }
  }

  /**
   * Returns the snapshot with all batches applied, after the last piece has been read.
   *
   * @throws Error if the pieces were malformed or incomplete
   */
  finish(): Snapshot {
    if (this.#failure !== null) throw new Error(`a state cannot be read: ${this.#failure}`);
    const snapshot = this.#upgraded();
    this.#slices.finish();
    return snapshot;
  }

  #readBatch(batch: Batch, characters: number): void {
    const { copy, entries, checksums } = batch;
    this.#endSlices().version = copy.release.version;
    if (checksums !== undefined) this.#checksums = decodeChecksums(checksums);
    else if (copy.epoch.id !== this.#lastBatch?.copy.epoch.id) this.#checksums = [];
    this.#lastBatch = batch;
    if (entries.length === 0) return;
    if (copy.checksum === undefined) {
      this.hasOldEntries = this.#isOld = true;
      this.#slices.finish();
      this.runOldEntries(this.#endSlices(), batch);
      return;
    }
    const snapshot = this.#upgraded();
    const reader = () => {
      if (this.#changes !== null) return this.#changes;
      const table = this.#hasTable ? this.#slices.table : tableOf(snapshot.state);
      this.#changes = new ChangeReader(numberingOf(snapshot.state)!, table, this.#slices.restrictions);
      return this.#changes;
    };
    this.recordCharacters += characters;
    for (const entry of entries) {
      this.recordCharacters += loadEntry(snapshot, entry, reader);
      this.#checksums.push(entry.checksum);
    }
  }

  #endSlices(): Snapshot {
    if (this.#snapshot !== null) return this.#snapshot;
    const stored = this.#slices.value as StoredSnapshot | undefined;
    if (!(stored?.callers instanceof Set)) throw new Error("a state cannot be read: the data is incomplete");
    const { lastNumber, ...snapshot } = stored;
    this.#isOld = lastNumber === undefined;
    this.#hasTable = !this.#isOld;
    numberingOf(snapshot.state)!.last = lastNumber ?? 0;
    this.#snapshot = { ...snapshot, timers: timerQueueOf(snapshot.timers) };
    return this.#snapshot;
  }

  /** Numbers the objects of an older snapshot in one fixed walk, so that equal states get equal numbers. */
  #upgraded(): Snapshot {
    const snapshot = this.#endSlices();
    if (!this.#isOld) return snapshot;
    this.#isOld = this.#hasTable = false;
    // Old entries may have left objects without guards.
    if (this.hasOldEntries) snapshot.state = guardedCopyOf(snapshot.state);
    else new ChangeWriter(numberingOf(snapshot.state)!, null).numberAll(snapshot.state);
    if (snapshot.replies !== undefined) recount(snapshot.replies);
    return snapshot;
  }
}
