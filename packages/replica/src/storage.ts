import type { LogPart } from "./entry-log.ts";
import { packEntry, unpackEntry } from "./messages.ts";

/** What a replica must not forget, and what has become of its log since the last time. */
export interface Save extends LogPart {
  readonly id: string;
  /** How often the member has begun to live. */
  readonly life: number;
  readonly history: string;
  readonly ancestors: readonly (readonly [string, number])[];
  readonly promised: number;
  /** The last place that a majority has, as far as it is known. */
  readonly agreed: number;
}

/** All that a disk has: the state at the place from which the first save goes on, and all saves since. */
export interface Saved {
  /** Empty: the initial state. */
  readonly pieces: string[];
  /** Not empty. */
  readonly saves: readonly Save[];
}

/** What a `Keeper` asks of a replica. */
export interface Kept {
  /** Whether the next save can not go on from the last one: `snapshot` comes before it. */
  readonly isReplaced: boolean;
  /** Characters of the log in memory, where all waits that the disk lacks. */
  readonly logCharacters: number;
  /** What the disk lacks. It has to be there before anything that is given later. */
  unsaved(): Save;
  /** The state as it is now. The next `unsaved` goes on from there, unless the state is replaced meanwhile. */
  snapshot(): Iterable<string>;
}

/** Where a replica is kept: one call at a time. What was taken is there after a loss of power; half a call never is. */
export interface Disk {
  /** Resolves when the record is safe. */
  append(record: string): Promise<void>;
  /**
   * Puts pieces and a record in the place of all that was there.
   * @param record is asked for as soon as all pieces are taken; null: everything stays as it was
   */
  replace(pieces: Iterable<string>, record: () => string | null): Promise<void>;
}

export function encodeSave({ entries, ...rest }: Save): string {
  // JSON has no line ends.
  return [JSON.stringify(rest), ...entries.map(packEntry)].join("\n");
}

/** @throws SyntaxError for what is none */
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
