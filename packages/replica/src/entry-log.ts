/** An entry with a place in the order: commands of one member, a new list of voters, or a comparison of states. */
export interface Entry {
  /** The term in which it got its place. */
  readonly term: number;
  /** Ids of all members that count from here on; null when they stay the same. */
  readonly voters: readonly string[] | null;
  /** The member that proposed the commands; empty when there are none. */
  readonly from: string;
  /** Number of the first command among all of its proposer; the others follow it. In a comparison, its first item. */
  readonly first: number;
  /** The proposer's wall clock, in milliseconds. */
  readonly timeMs: number;
  /** A JSON array; empty for a comparison of states. */
  readonly commands: string;
}

/** Who counts, from the place of this list on. */
export interface Voters {
  readonly at: number;
  readonly ids: readonly string[];
}

/** Entries behind a place, which replace all that stood there. */
export interface LogPart {
  readonly from: number;
  /** Term of the entry at `from`, and who counted there. */
  readonly fromTerm: number;
  readonly fromDigest: number;
  readonly voters: Voters;
  readonly entries: readonly Entry[];
}

/** Text that is kept for members that return, beyond what is not applied yet. */
const KEPT_CHARACTERS = 32 * 1024 * 1024;
export const KEPT_ENTRIES = 65_536;
/** Earlier histories that are remembered; a member that comes from an older one takes the state anew, and says so. */
const MAX_ANCESTORS = 64;

/**
 * The entries from some place on, and how far which of them are settled. Places count from 1; what stands before the
 * first one is in the state.
 */
export class EntryLog {
  readonly #kept: number;
  /** Names the state from which all entries follow. */
  history = "";
  /** By earlier history, a place up to which this one is the same. */
  ancestors = new Map<string, number>();
  /** Place and term of what comes before the first entry that is kept. */
  start = 0;
  #startTerm = 0;
  #entries: Entry[] = [];
  /** For each place from `start` on, a hash of the whole log up to there. */
  #digests = [0];
  /** Entries of this term after this place may follow a hole: see log-choice.ts. */
  #doubt = { term: -1, after: 0 };
  /** Of all commands that are kept. */
  characters = 0;
  /** Lists of voters with their places, the one that counts last. */
  #voters: Voters[] = [{ at: 0, ids: [] }];
  /** The last place that others have as well, as far as is known: behind it there may be holes when the ring parts. */
  certain = 0;
  /** The last place that a majority has. */
  agreed = 0;
  /** The last place whose commands are in the state: that which is agreed, unless the state is being given away. */
  applied = 0;
  /** Up to here the log is as it was given to a disk. */
  saved = 0;
  /** It goes on from a state that the disk does not have. */
  isReplaced = false;

  /** @param kept how many entries that are applied may be kept for members that return */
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

  /** Place of the list of voters that counts. */
  get votersAt(): number {
    return this.#voters.at(-1)!.at;
  }

  /** The list of voters that counted at a place which is kept. */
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

  /** The entries behind `from`, up to and with `to`. */
  part(from: number, to: number): LogPart {
    const entries = this.#entries.slice(from - this.start, to - this.start);
    const fromTerm = from === this.start ? this.#startTerm : this.at(from).term;
    return { from, fromTerm, fromDigest: this.digestAt(from)!, voters: this.votersOf(from), entries };
  }

  /** What the disk lacks. Behind that there may be holes, and nobody could tell after a loss of power. */
  unsaved(): LogPart {
    const from = this.saved;
    this.saved = Math.max(from, this.certain, this.agreed);
    return this.part(from, this.saved);
  }

  /** Begins with all that `unsaved` gave since the state was written. */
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

  /** Everything behind a place never happened. */
  cut(place: number): void {
    for (const { commands } of this.#entries.splice(place - this.start)) this.characters -= commands.length;
    this.#digests.length = this.#entries.length + 1;
    while (this.votersAt > place) this.#voters.pop();
    this.saved = Math.min(this.saved, place);
  }

  /** Lets go of old entries that are applied: of half, when there are more than returning members may ask for. */
  trim(applied: number): void {
    if (this.characters <= KEPT_CHARACTERS && this.#entries.length <= this.#kept) return;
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

  /** What comes next belongs to a history of its own: others may have gone on from what is agreed here. */
  branch(history: string): void {
    this.ancestors.set(this.history, this.agreed);
    for (const oldest of this.ancestors.keys()) {
      if (this.ancestors.size <= MAX_ANCESTORS) break;
      this.ancestors.delete(oldest);
    }
    this.history = history;
  }

  /** Begins anew behind a state that was taken from another member. */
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
