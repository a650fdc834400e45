import { invariantViolated } from "@corosync/support";
import type { Voters } from "./voters.ts";

/** Where a state is kept. All voters must agree on this. */
export type Mode = "memory" | "disk";

/** The first entry of a term. It is the only place where the voters change. */
export interface TermEntry {
  readonly kind: "term";
  readonly term: number;
  /** A random number. Terms have equal numbers only if a majority was lost; ids never do. */
  readonly id: number;
  /** The id of the term that created the state, or that last went on without a quorum. */
  readonly epoch: number;
  /** The id of the term that created the state. It tells clusters apart. */
  readonly origin: number;
  readonly mode: Mode;
  readonly voters: Voters;
  /** The size limit with which the state was created. Only a command to the state can change its limit. */
  readonly limitBytes: number;
  /** The format of the term's messages and commands. It never falls. */
  readonly format: number;
  readonly timeMs: number;
}

/** The commands of one message. */
export interface CommandsEntry {
  readonly kind: "commands";
  /** The proposer's random number for this run of its program, and its count of messages in that run. */
  readonly session: number;
  readonly sequence: number;
  readonly timeMs: number;
  /** How many of the commands are writes; see `Proposal.isWrite`. */
  readonly writes: number;
  /** The commands, as fields. */
  readonly body: Buffer;
}

export type Entry = TermEntry | CommandsEntry;

/** A term entry with its index. */
export interface TermStart extends TermEntry {
  readonly index: number;
}

/** Identifies an entry across logs. */
export interface Position {
  readonly index: number;
  readonly digest: number;
  readonly term: number;
  readonly termId: number;
  readonly epoch: number;
}

/** What a log must know about the entries that a snapshot replaces. */
export interface LogPrefix {
  readonly index: number;
  readonly digest: number;
  /** The latest terms up to `index`, oldest first. */
  readonly terms: readonly TermStart[];
}

/** The memory that an entry takes beside its commands. */
const ENTRY_BYTES = 256;
/** The log grows this many times as long while a member catches up, so that it need not take the state twice. */
export const CATCH_UP_FACTOR = 6;
const KEPT_TERMS = 256;

/** The recent entries. Indexes count from 1, and `startIndex <= commitIndex <= certainIndex <= lastIndex`. */
export class Log {
  #entries: Entry[] = [];
  /** For each index from `startIndex` on, a hash of the whole log up to there. */
  #digests = [0];
  #terms: TermStart[] = [];
  #startIndex = 0;
  #commitIndex = 0;
  #certainIndex = 0;
  /** Entries up to here may have been acknowledged although they are not certain. */
  #pinnedIndex = 0;
  #bytes = 0;
  /** The entries up to here have been handed to the disk. */
  writtenIndex = 0;
  /** The entries up to here are covered by the sync in progress. */
  syncingIndex = 0;
  /** The entries up to here survive a power cut. */
  durableIndex = 0;

  /** @param keptBytes how much is kept for returning members. Unapplied entries are kept regardless. */
  constructor(public keptBytes: number) {}

  /** The index just before the first entry that is kept. */
  get startIndex(): number {
    return this.#startIndex;
  }

  get commitIndex(): number {
    return this.#commitIndex;
  }

  /** The log is known to have no hole up to here. A ring that splits may leave out some of its last messages. */
  get certainIndex(): number {
    return this.#certainIndex;
  }

  get lastIndex(): number {
    return this.#startIndex + this.#entries.length;
  }

  /** The term of the last entry, or null if the log has never had one. */
  get lastTerm(): TermStart | null {
    return this.#terms.at(-1) ?? null;
  }

  /** The digests from `certainIndex` to `lastIndex`. */
  get lastDigests(): number[] {
    return this.#digests.slice(this.#certainIndex - this.#startIndex);
  }

  at(index: number): Entry {
    return this.#entries[index - this.#startIndex - 1]!;
  }

  /** Returns undefined when the index is not kept. */
  digestAt(index: number): number | undefined {
    return this.#digests[index - this.#startIndex];
  }

  entriesAfter(index: number): Entry[] {
    return this.#entries.slice(index - this.#startIndex);
  }

  /** @param index of an entry that is kept */
  termAt(index: number): TermStart {
    return this.#terms.findLast((start) => start.index <= index)!;
  }

  /** @param index of an entry that is kept */
  positionOf(index: number): Position {
    const { term, id, epoch } = this.termAt(index);
    return { index, digest: this.digestAt(index)!, term, termId: id, epoch };
  }

  /** Whether an entry of another log is also in this one, or in the state that this one builds on. */
  contains({ index, digest, term, termId, epoch }: Position): boolean {
    if (index >= this.#startIndex) return this.digestAt(index) === digest;
    const at = this.#terms.findIndex(({ id }) => id === termId);
    if (at >= 0) return index < (this.#terms[at + 1]?.index ?? Number.POSITIVE_INFINITY);
    // The term is too old to be remembered, so only its epoch can be compared.
    const [oldest] = this.#terms;
    return oldest?.epoch === epoch && term < oldest.term && index < oldest.index;
  }

  prefix(index: number): LogPrefix {
    const terms = this.#terms.filter((start) => start.index <= index).slice(-KEPT_TERMS);
    return { index, digest: this.digestAt(index)!, terms };
  }

  append(entry: Entry): void {
    const last = this.lastTerm;
    if (entry.kind === "term" ? entry.term <= (last?.term ?? 0) : last === null)
      invariantViolated(`an entry of the kind ${entry.kind} cannot follow term ${last?.term}`);
    this.#digests.push(chain(this.#digests[this.#entries.length]!, entry));
    this.#entries.push(entry);
    this.#bytes += sizeOf(entry);
    if (entry.kind === "term") this.#terms.push({ ...entry, index: this.lastIndex });
  }

  certainTo(index: number): void {
    if (index > this.lastIndex)
      invariantViolated(`certain index ${index} is beyond the log's last index, ${this.lastIndex}`);
    if (index > this.#certainIndex) this.#certainIndex = index;
  }

  commitTo(index: number): void {
    this.certainTo(index);
    if (index > this.#commitIndex) this.#commitIndex = index;
  }

  /** Keeps all entries through ring changes, because acknowledgements of them may have reached other members. */
  pin(): void {
    this.#pinnedIndex = this.lastIndex;
  }

  /** Discards the entries that may follow a hole. No member has counted an acknowledgement of them from this one. */
  truncateUncertain(): void {
    this.truncate(Math.max(this.#certainIndex, this.#pinnedIndex));
  }

  /** Discards all entries after an index. */
  truncate(index: number): void {
    if (index < this.#commitIndex)
      invariantViolated(
        `the log would be truncated at index ${index}, below its commit index ${this.#commitIndex}`,
      );
    for (const entry of this.#entries.splice(index - this.#startIndex)) this.#bytes -= sizeOf(entry);
    this.#digests.length = this.#entries.length + 1;
    while ((this.lastTerm?.index ?? 0) > index) this.#terms.pop();
    this.#certainIndex = Math.min(this.#certainIndex, index);
    this.#pinnedIndex = Math.min(this.#pinnedIndex, index);
    this.writtenIndex = Math.min(this.writtenIndex, index);
    this.syncingIndex = Math.min(this.syncingIndex, index);
    this.durableIndex = Math.min(this.durableIndex, index);
  }

  /**
   * When the log exceeds its limit, drops the oldest entries up to `index` until it is within half of it.
   * @param neededIndex a member that catches up may need the entries after it, so they have a higher limit
   */
  compact(index: number, neededIndex = Number.POSITIVE_INFINITY): void {
    if (this.#bytes <= this.keptBytes) return;
    if (index > this.#commitIndex)
      invariantViolated(
        `the log would be compacted to index ${index}, beyond its commit index ${this.#commitIndex}`,
      );
    const lastIndex = this.#bytes > CATCH_UP_FACTOR * this.keptBytes ? index : Math.min(index, neededIndex);
    let count = 0;
    while (this.#startIndex + count < lastIndex && this.#bytes > this.keptBytes / 2)
      this.#bytes -= sizeOf(this.#entries[count++]!);
    this.#entries.splice(0, count);
    this.#digests.splice(0, count);
    this.#startIndex += count;
    while (this.#terms.length > KEPT_TERMS && this.#terms[1]!.index <= this.#startIndex) this.#terms.shift();
  }

  /** Continues from a snapshot. As in Raft, later entries stay if the log agrees with the snapshot up to its end. */
  restore({ index, digest, terms }: LogPrefix, isFork = false): void {
    const agrees = !isFork && this.digestAt(index) === digest;
    const later = agrees ? this.entriesAfter(index) : [];
    if (!agrees) this.#commitIndex = this.#certainIndex = this.#pinnedIndex = 0;
    this.#startIndex = index;
    this.#entries = [];
    this.#digests = [digest];
    this.#terms = [...terms];
    this.#bytes = this.writtenIndex = this.syncingIndex = this.durableIndex = 0;
    for (const entry of later) this.append(entry);
    this.commitTo(index);
  }
}

export function isWrite(entry: Entry): boolean {
  return entry.kind === "commands" && entry.writes > 0;
}

export function sizeOf(entry: Entry): number {
  return ENTRY_BYTES + (entry.kind === "commands" ? entry.body.length : 0);
}

const WORD = 2 ** 32;

/** Extends a digest of 52 bits by an entry. Session and sequence identify commands, so their body is not read. */
function chain(digest: number, entry: Entry): number {
  const source = entry.kind === "term" ? entry.id : entry.session;
  const sequence = "sequence" in entry ? entry.sequence : 0;
  const low = mix(mix(mix(digest, source), sequence), digest / WORD);
  const high = mix(mix(mix(digest / WORD, source / WORD), sequence), digest);
  return (high >>> 12) * WORD + (low >>> 0);
}

function mix(hash: number, word: number): number {
  const product = Math.imul((hash ^ word) + 0x9e3779b9, 0x85ebca6b);
  return product ^ (product >>> 15);
}
