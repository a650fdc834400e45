import { invariantViolated } from "@corosync/support";
import type { Voters } from "./voters.ts";

/**
 * Whether a store is kept in memory, and lost when its members end, or durably on disk. All voters must use the same
 * mode.
 */
export type Mode = "memory" | "disk";

/** The first log entry of a term. The voters can change only with an entry of this kind. */
export interface TermEntry {
  readonly kind: "term";
  readonly term: number;
  /**
   * A random number that identifies the term. Two terms can have the same `term` number after a majority was lost, but
   * they never have the same id.
   */
  readonly id: number;
  /**
   * The id of the term that began the current epoch: the term that created the store, or the latest term that began
   * without a quorum in a forced recovery.
   */
  readonly epoch: number;
  /**
   * The id of the term that created the store. Unlike `epoch`, the origin never changes, so it distinguishes the stores
   * of different clusters. The earliest terms of format 2 lack this field, so read it with `originOf`.
   */
  readonly origin?: number | undefined;
  readonly mode: Mode;
  readonly voters: Voters;
  /**
   * The size limit with which the store was created, in bytes. Later terms repeat this value; a new limit is set by a
   * command to the state machine.
   */
  readonly limitBytes: number;
  /** The format version of the term's messages and commands. A later term never has a lower version. */
  readonly format: number;
  readonly timeMs: number;
}

/**
 * The origin of every store that was created before terms had an origin. The members of such a store may remember
 * different terms and epochs, so only a constant gives all of them the same origin.
 */
const UNRECORDED_ORIGIN = 0;

export function originOf(term: TermEntry): number {
  return term.origin ?? UNRECORDED_ORIGIN;
}

/** A log entry that holds the commands from one `commands` message. */
export interface CommandsEntry {
  readonly kind: "commands";
  /**
   * `session` is a random number that identifies one run of the proposing member. `sequence` numbers that member's
   * `commands` messages within the run.
   */
  readonly session: number;
  readonly sequence: number;
  readonly timeMs: number;
  /** The number of commands in this entry that are writes rather than bookkeeping; see `Proposal.isWrite`. */
  readonly writes: number;
  /** The commands, each prefixed with its length; see `joinFields`. */
  readonly body: Buffer;
}

export type Entry = TermEntry | CommandsEntry;

/** The first entry of a term, together with its index in the log. */
export interface TermStart extends TermEntry {
  readonly index: number;
}

/** Identifies a log entry in such a way that another member can check whether its own log contains the same entry. */
export interface Position {
  readonly index: number;
  readonly digest: number;
  readonly term: number;
  readonly termId: number;
  readonly epoch: number;
}

/**
 * A summary of the log entries up to `index`, which a log keeps after a snapshot or compaction has removed those
 * entries.
 */
export interface LogPrefix {
  readonly index: number;
  readonly digest: number;
  /** The first entries of the most recent terms up to `index`, oldest first. At most 256 terms are kept. */
  readonly terms: readonly TermStart[];
}

/** The estimated memory overhead of one log entry, in addition to its commands. */
const ENTRY_BYTES = 256;
/**
 * While another member is catching up, the log may grow to this multiple of its normal size limit. The entries that
 * follow a snapshot then remain available, so that the member does not need a second snapshot.
 */
export const CATCH_UP_FACTOR = 6;
const KEPT_TERMS = 256;

/**
 * The recent entries of a member's log, in memory. Indexes start at 1, and
 * `startIndex <= commitIndex <= certainIndex <= lastIndex` always holds.
 *
 * The problem: in Raft, an index and a term identify an entry. Here each member assigns indexes itself, by counting the
 * messages that the ring delivers. When a ring splits, a member may miss one of the last messages and still receive
 * later ones. Its log then has a "hole", and two logs of the same term can have different entries at the same index.
 *
 * The approach: the log keeps a running hash (a "digest") for each index, so that members can compare their logs. The
 * log also tracks `certainIndex`, up to which it is known to have no hole. Entries after that index are discarded at a
 * ring change, unless they are pinned (see `pin`).
 *
 * Example: both logs end at index 7, and messages A and B are sent just before the ring splits. Node 1 appends A at
 * index 8 and B at index 9. Node 2 misses A, and appends B at index 8, so the digests at index 8 differ. An
 * acknowledgement of index 8 from node 1 cannot reach node 2, because node 1 had received A. The `certainIndex` of
 * node 2 therefore stays at 7, and node 2 discards B at the ring change.
 */
export class Log {
  #entries: Entry[] = [];
  /** For each index from `startIndex` to `lastIndex`, a hash of the whole log up to that index. */
  #digests = [0];
  #terms: TermStart[] = [];
  #startIndex = 0;
  #commitIndex = 0;
  #certainIndex = 0;
  /**
   * Entries up to this index must survive a ring change even if they are not certain, because another member may have
   * counted this member's acknowledgement of them.
   */
  #pinnedIndex = 0;
  #bytes = 0;
  /** The index of the last entry that has been written to storage. The entry may not have been synced yet. */
  writtenIndex = 0;
  /** The index of the last entry that the disk sync in progress will make durable. */
  syncingIndex = 0;
  /** The index of the last entry that has been synced to disk, and so survives a power failure. */
  durableIndex = 0;

  /**
   * @param keptBytes how many bytes of entries to keep for members that return after an absence. Entries that have not
   *   been applied yet are kept regardless of this limit.
   */
  constructor(public keptBytes: number) {}

  /**
   * The index just before the first entry that is still in the log. Earlier entries have been compacted or replaced by
   * a snapshot.
   */
  get startIndex(): number {
    return this.#startIndex;
  }

  /** The estimated memory of the entries that are in the log. */
  get bytes(): number {
    return this.#bytes;
  }

  get commitIndex(): number {
    return this.#commitIndex;
  }

  /**
   * The index up to which the log is known to have no hole. A hole is a missed message: a ring that splits may fail to
   * deliver some of its last messages to this member, and still deliver later ones.
   */
  get certainIndex(): number {
    return this.#certainIndex;
  }

  get lastIndex(): number {
    return this.#startIndex + this.#entries.length;
  }

  /** The first entry of the log's latest term, or null if the log has never had an entry. */
  get lastTerm(): TermStart | null {
    return this.#terms.at(-1) ?? null;
  }

  /** The log's running hash at each index from `certainIndex` to `lastIndex`, inclusive. */
  get lastDigests(): number[] {
    return this.#digests.slice(this.#certainIndex - this.#startIndex);
  }

  at(index: number): Entry {
    return this.#entries[index - this.#startIndex - 1]!;
  }

  /** Returns the hash of the log up to `index`, or undefined if `index` is before `startIndex` or after `lastIndex`. */
  digestAt(index: number): number | undefined {
    return this.#digests[index - this.#startIndex];
  }

  entriesAfter(index: number): Entry[] {
    return this.#entries.slice(index - this.#startIndex);
  }

  /**
   * Returns the first entry of the term to which the entry at `index` belongs. The entry at `index` must still be in
   * the log.
   */
  termAt(index: number): TermStart {
    return this.#terms.findLast((start) => start.index <= index)!;
  }

  /**
   * Returns the position of the entry at `index`, for comparison with other logs. The entry must still be in the log.
   */
  positionOf(index: number): Position {
    const { term, id, epoch } = this.termAt(index);
    return { index, digest: this.digestAt(index)!, term, termId: id, epoch };
  }

  /**
   * Returns true if this log contains the given entry of another member's log, or contained it before compaction or a
   * snapshot removed it.
   */
  contains({ index, digest, term, termId, epoch }: Position): boolean {
    if (index >= this.#startIndex) return this.digestAt(index) === digest;
    const at = this.#terms.findIndex(({ id }) => id === termId);
    if (at >= 0) return index < (this.#terms[at + 1]?.index ?? Number.POSITIVE_INFINITY);
    // The entry's term is not among the remembered terms. Accept the entry only if it is older than all of them, and
    // belongs to the same epoch as the oldest.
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

  /**
   * Protects all current entries from `truncateUncertain`. Called after a restart or a lost connection to the engine,
   * when this member cannot know which of its acknowledgements have reached other members.
   */
  pin(): void {
    this.#pinnedIndex = this.lastIndex;
  }

  /**
   * Discards the entries that are neither certain nor pinned, because they may follow a missed message. Called at a
   * ring change. This is safe, because no member has counted this member's acknowledgement of those entries.
   */
  truncateUncertain(): void {
    this.truncate(Math.max(this.#certainIndex, this.#pinnedIndex));
  }

  /** Discards all entries after `index`, which must not be below the commit index. */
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
   * Drops the oldest entries if the log is larger than `keptBytes`, until the log is at most half that size. Entries
   * after `index` are never dropped.
   * @param neededIndex a member that is catching up may need the entries after this index. Those entries are dropped
   *   only if the log exceeds `CATCH_UP_FACTOR` times `keptBytes`.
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

  /**
   * Resets the log to start at the last index of a snapshot. As in Raft, the entries after that index are kept if the
   * log matches the snapshot up to that index, and are discarded otherwise.
   * @param isFork true if this log belongs to a different history than the snapshot, so that no entry may be kept
   */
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

/**
 * Returns the log's next 52-bit digest, given the previous digest and the appended entry. The commands themselves are
 * not hashed, because the session and the sequence number already identify them.
 */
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
