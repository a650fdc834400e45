import type { LogPart } from "./entry-log.ts";
import { packEntry, unpackEntry } from "./messages.ts";

/** One record on the disk: the replica's durable fields, and the changes to its log since the previous record. */
export interface Save extends LogPart {
  readonly id: string;
  /** The number of times that the member has started. */
  readonly life: number;
  readonly history: string;
  readonly ancestors: readonly (readonly [string, number])[];
  readonly promised: number;
  /** The last place that a majority has, as far as it is known. */
  readonly agreed: number;
}

/** The contents of a disk: a snapshot of the state, and all saves since that snapshot. */
export interface Saved {
  /** The pieces of the snapshot. An empty list stands for the initial state. */
  readonly pieces: string[];
  /** The saves, oldest first. There is at least one. */
  readonly saves: readonly Save[];
}

/** The part of a replica that a `Keeper` uses. */
export interface Kept {
  /** Whether the state was replaced, so that a snapshot must be written before the next save. */
  readonly isReplaced: boolean;
  /** The number of characters in the in-memory log, which includes all unsaved entries. */
  readonly logCharacters: number;
  /** Returns the changes since the last call. The results must be written to the disk in order. */
  unsaved(): Save;
  /** Returns the current state. The next `unsaved` continues from it, unless the state is replaced meanwhile. */
  snapshot(): Iterable<string>;
}

/** The storage of a replica. Calls must not overlap. Each is atomic, and survives a power loss once it resolves. */
export interface Disk {
  /** Appends a record, and resolves when it is durable. */
  append(record: string): Promise<void>;
  /**
   * Replaces the contents of the disk with the pieces of a snapshot and one record.
   * @param record is called after all pieces have been read; if it returns null, the disk keeps its old contents
   */
  replace(pieces: Iterable<string>, record: () => string | null): Promise<void>;
}

export function encodeSave({ entries, ...rest }: Save): string {
  // A newline is a safe separator, because `JSON.stringify` never writes one.
  return [JSON.stringify(rest), ...entries.map(packEntry)].join("\n");
}

/** @throws SyntaxError if the text is not a valid record */
export function decodeSave(text: string): Save {
  const [first, ...others] = text.split("\n");
  const entries = others.map((line) => {
    const entry = unpackEntry(line);
    if (entry === null) throw new SyntaxError(`"${line.slice(0, 100)}" is no entry of a log`);
    return entry;
  });
  // Older records have no digest.
  return { fromDigest: 0, ...JSON.parse(first!), entries };
}
