/** An entry with a place in the order: a member's commands, new voters, a comparison of states, or a solo's start. */
export interface Entry {
  /** The term in which the entry was appended. */
  readonly term: number;
  /** The ids of all voters from this entry on, or null if they do not change. */
  readonly voters: readonly string[] | null;
  /** The member that proposed the commands. Other entries have "compare", "solo" or nothing here. */
  readonly from: string;
  /** The proposer's sequence number for the first command. In a comparison, the first item to compare. */
  readonly first: number;
  /** The proposer's wall clock, in milliseconds. */
  readonly timeMs: number;
  /** A JSON array; empty in entries without commands. */
  readonly commands: string;
}

/** A list of voters, and the place from which it is in effect. */
export interface Voters {
  readonly at: number;
  readonly ids: readonly string[];
}

/** The entries after the place `from`. They replace any entries that a log has after that place. */
export interface LogPart {
  readonly from: number;
  /** The term of the entry at `from`. The digest and the voters refer to that place, too. */
  readonly fromTerm: number;
  readonly fromDigest: number;
  readonly voters: Voters;
  readonly entries: readonly Entry[];
}

/** The most characters of commands kept for returning members. Unapplied entries are kept regardless. */
const KEPT_CHARACTERS = 32 * 1024 * 1024;
export const KEPT_ENTRIES = 65_536;
/** The log grows this many times as long while a member catches up, so that it need not take the state twice. */
const CATCH_UP_FACTOR = 6;
/** The number of earlier histories to remember. A member from an older one reports that its state was replaced. */
const MAX_ANCESTORS = 64;

/**
 * Holds the recent entries, and tracks how far they are agreed, applied and saved. Places count from 1. Entries that
 * are no longer kept have been applied to the state.
 */
export class EntryLog {
  readonly #kept: number;
  /** Identifies the state that all entries build on. */
  history = "";
  /** For each earlier history, a place up to which it matches the current one. */
  ancestors = new Map<string, number>();
  /** The place and term of the entry just before the first one that is kept. */
  start = 0;
  #startTerm = 0;
  #entries: Entry[] = [];
  /** For each place from `start` on, a hash of the whole log up to there. */
  #digests = [0];
  /** Entries of this term after this place may follow a hole: see log-choice.ts. */
  #doubt = { term: -1, after: 0 };
  /** The total length of the commands that are kept. */
  characters = 0;
  /** The lists of voters with their places. The last list is the current one. */
  #voters: Voters[] = [{ at: 0, ids: [] }];
  /** The last place up to which the log is known to have no hole. A partition may leave holes after it. */
  certain = 0;
  /** The last place that a majority has. */
  agreed = 0;
  /** The last place that has been applied. It equals `agreed`, except while a snapshot is being read. */
  applied = 0;
  /** The place up to which the log has been handed to the disk. */
  saved = 0;
  /** Whether the log builds on a state that is not on the disk yet. */
  isReplaced = false;

  /** @param kept how many applied entries may be kept for returning members */
  constructor(kept: number) {
    this.#kept = kept;
  }

  get last(): number {
    return this.start + this.#entries.length;
  }

  get lastTerm(): number {
    return this.#entries.at(-1)?.term ?? this.#startTerm;
  }

  get voters(): readonly string[] {
    return this.#voters.at(-1)!.ids;
  }

  /** The place of the current list of voters. */
  get votersAt(): number {
    return this.#voters.at(-1)!.at;
  }

  /** Returns the list of voters in effect at a place, which must still be in the log. */
  votersOf(place: number): Voters {
    return this.#voters.findLast(({ at }) => at <= place)!;
  }

  at(place: number): Entry {
    return this.#entries[place - this.start - 1]!;
  }

  /** The digest of the log up to a place; undefined when the place is not kept. */
  digestAt(place: number): number | undefined {
    return this.#digests[place - this.start];
  }

  /** The digests from the last place that is beyond doubt to the end. */
  get lastDigests(): number[] {
    const sure = this.#doubt.term === this.lastTerm ? Math.max(this.#doubt.after, this.agreed) : this.last;
    return this.#digests.slice(sure - this.start);
  }

  /** Drops the entries that may follow a hole. */
  cutUncertain(): void {
    this.cut(Math.max(this.certain, this.agreed));
  }

  /** Keeps the commands that may follow a hole, since they may have been promised, and marks them as doubtful. */
  keepUncertain(): void {
    const after = Math.max(this.certain, this.agreed);
    const change = this.#voters.find(({ at }) => at > after);
    if (change !== undefined) this.cut(change.at - 1);
    if (after < this.last) this.#doubt = { term: this.lastTerm, after };
    this.certain = this.last;
  }

  /** Returns the entries after `from`, up to and including `to`. */
  part(from: number, to: number): LogPart {
    const entries = this.#entries.slice(from - this.start, to - this.start);
    const fromTerm = from === this.start ? this.#startTerm : this.at(from).term;
    return { from, fromTerm, fromDigest: this.digestAt(from)!, voters: this.votersOf(from), entries };
  }

  /** Takes the entries to save next. Uncertain ones wait, because a hole could not be detected after a power loss. */
  unsaved(): LogPart {
    const from = this.saved;
    this.saved = Math.max(from, this.certain, this.agreed);
    return this.part(from, this.saved);
  }

  /** Rebuilds the log from the parts that `unsaved` returned since the last snapshot. */
  recover(parts: readonly LogPart[]): void {
    this.reset(parts[0]!);
    for (const part of parts) {
      this.cut(part.from);
      for (const entry of part.entries) this.append(entry);
    }
    this.isReplaced = false;
    this.certain = this.last;
    this.saved = this.last;
  }

  append(entry: Entry): void {
    this.#digests.push(chain(this.#digests[this.#entries.length]!, entry));
    this.#entries.push(entry);
    this.characters += entry.commands.length;
    if (entry.voters !== null) this.#voters.push({ at: this.last, ids: entry.voters });
  }

  /** Discards all entries after a place. */
  cut(place: number): void {
    for (const { commands } of this.#entries.splice(place - this.start)) this.characters -= commands.length;
    this.#digests.length = this.#entries.length + 1;
    while (this.votersAt > place) this.#voters.pop();
    this.saved = Math.min(this.saved, place);
  }

  /** When the log exceeds a limit, drops the oldest applied entries until it is within half of both limits. */
  trim(applied: number, isAwaited: boolean): void {
    const factor = isAwaited ? CATCH_UP_FACTOR : 1;
    if (this.characters <= factor * KEPT_CHARACTERS && this.#entries.length <= factor * this.#kept) return;
    let gone = 0;
    while (
      this.start + gone < applied &&
      (this.characters > KEPT_CHARACTERS / 2 || this.#entries.length - gone > this.#kept / 2)
    )
      this.characters -= this.#entries[gone++]!.commands.length;
    if (gone === 0) return;
    this.#startTerm = this.#entries[gone - 1]!.term;
    this.#entries.splice(0, gone);
    this.#digests.splice(0, gone);
    this.start += gone;
    while (this.#voters.length > 1 && this.#voters[1]!.at <= this.start) this.#voters.shift();
  }

  /** Starts a new history, because absent members may have continued the old one beyond the agreed place. */
  branch(history: string): void {
    this.ancestors.set(this.history, this.agreed);
    for (const oldest of this.ancestors.keys()) {
      if (this.ancestors.size <= MAX_ANCESTORS) break;
      this.ancestors.delete(oldest);
    }
    this.history = history;
  }

  /** Empties the log, so that it continues from a restored state. */
  reset({ from: place, fromTerm, fromDigest, voters }: Omit<LogPart, "entries">): void {
    this.start = place;
    this.certain = place;
    this.agreed = place;
    this.applied = place;
    this.saved = place;
    this.isReplaced = true;
    this.#startTerm = fromTerm;
    this.#digests = [fromDigest];
    this.#doubt = { term: -1, after: 0 };
    this.#entries = [];
    this.characters = 0;
    this.#voters = [voters];
  }
}

/** Extends a digest by an entry. A proposer and a number identify commands, so their text need not be read. */
function chain(digest: number, { term, voters, from, first, commands }: Entry): number {
  const who = voters?.join() ?? from;
  let hash = mix(mix(mix(digest, term), first), commands.length);
  for (let i = 0; i < who.length; i++) hash = mix(hash, who.charCodeAt(i));
  return hash >>> 0;
}

function mix(hash: number, word: number): number {
  const product = Math.imul(hash ^ word, 0x85ebca6b);
  return product ^ (product >>> 15);
}
