import { encodeChecksums } from "../protocol/checksums.ts";
import type { Announcement } from "../protocol/messages.ts";
import type { TimerHashes } from "../protocol/tasks.ts";

/** Bounds the size of an announcement. A difference is found soon after the last committed entry. */
const TIMER_RUNS_MAX = 1000;

/**
 * The checksums of the latest entries of this node's copy, and what each of those entries has run.
 *
 * The last checksum alone cannot tell a copy that is behind from a copy that differs. So the log begins no later than at
 * the last entry that this node knows to be committed.
 */
export class ChecksumLog {
  /** The commands whose timers were held back in the last entry; see plan/held-timers.ts. */
  heldCommands: readonly string[] = [];
  readonly #checksums: number[];
  readonly #subjects: (string | undefined)[];
  readonly #timerHashes: (TimerHashes | undefined)[];
  /** The position of the first element of the arrays. */
  #base: number;
  /** The first position that is kept. The elements before it are removed in large steps. */
  #first: number;

  /** @param checksums at least one checksum. The last one belongs to the entry at the position `applied`. */
  constructor(applied: number, checksums: readonly number[]) {
    this.#checksums = [...checksums];
    this.#subjects = checksums.map(() => undefined);
    this.#timerHashes = checksums.map(() => undefined);
    this.#base = this.#first = applied - checksums.length + 1;
  }

  get last(): number {
    return this.#checksums.at(-1)!;
  }

  /** @param subject names what the entry has run, as in "the command pay" */
  add(checksum: number, subject: string, timerHashes?: TimerHashes): void {
    this.#checksums.push(checksum);
    this.#subjects.push(subject);
    this.#timerHashes.push(timerHashes);
  }

  /** Returns undefined if the entry has not been applied, or if its checksum has been dropped. */
  at(position: number): number | undefined {
    return position < this.#first ? undefined : this.#checksums[position - this.#base];
  }

  /** Returns undefined unless this process has run the entry, and has kept its checksum. */
  subjectAt(position: number): string | undefined {
    return position < this.#first ? undefined : this.#subjects[position - this.#base];
  }

  /** Returns the hashes of the timers that this process has run in the entries after `position`. */
  timerRunsAfter(position: number): NonNullable<Announcement["timerRuns"]> {
    return this.#timerHashes
      .flatMap((hashes = [], at) =>
        hashes.map(([command, hash]) => ({ position: this.#base + at, command, hash })),
      )
      .filter((run) => run.position > position)
      .slice(0, TIMER_RUNS_MAX);
  }

  dropBefore(position: number): void {
    this.#first = Math.max(this.#first, position);
    const count = this.#first - this.#base;
    if (2 * count < this.#checksums.length) return;
    this.#checksums.splice(0, count);
    this.#subjects.splice(0, count);
    this.#timerHashes.splice(0, count);
    this.#base = this.#first;
  }

  encode(): string {
    return encodeChecksums(this.#checksums.slice(this.#first - this.#base));
  }
}
