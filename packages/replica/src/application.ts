import type { Entry } from "./entry-log.ts";
import { readPiece, writePieces } from "./pieces.ts";

/** The position of a command in the total order. It is the same at every member. */
export interface Place {
  /** The number of the message that carried the command. Several commands can share a message. */
  readonly place: number;
  /** The time of the command, in milliseconds since 1970. It comes from the proposers' clocks and never goes back. */
  readonly timeMs: number;
  /** The id of the member that proposed the command. */
  readonly from: string;
}

/**
 * Defines a state and how commands change it. Every member applies the same commands in the same order, so `apply` must
 * be deterministic: it may use only its arguments, and no clock, random numbers or files.
 */
export interface StateMachine<State, Command, Result> {
  /** Creates the state as it is before the first command. */
  initial(): State;
  /** Changes the state, and returns what `propose` resolves with. If it throws, `propose` rejects with that error. */
  apply(state: State, command: Command, at: Place): Result;
  /**
   * Returns the state as an iterable of JSON values, such as a Map, for members that join. By default the whole state
   * is the only item, which works for any state that survives `JSON.stringify`. Items that are strings travel fastest.
   */
  snapshot?(state: State): Iterable<unknown>;
  /**
   * True if later commands do not change what `snapshot` has returned, such as an array of values that are replaced
   * but never modified. Otherwise a member applies no commands while it sends its state or writes it to disk.
   */
  readonly stableSnapshot?: boolean;
  /** Rebuilds a state from the items that `snapshot` returned. Define both methods or neither. */
  restore?(items: Iterable<never>): State;
  /**
   * Lets every side of a partition write. When the sides meet again, one keeps its state, and the state of each other
   * side is passed to this method as `theirs`, at the same place in the order at every member. Both states contain the
   * commands from before the partition, and a side may be passed twice, so merging must be idempotent. Without this
   * method only a majority can write.
   */
  merge?(ours: State, theirs: State): State;
  /**
   * Identifies the meaning of the commands. Members with another version are refused, so change it when `apply`
   * changes. The default is "".
   */
  readonly version?: string;
}

/** The result of a command, as its proposer sees it. "unknown" means that it may or may not have been applied. */
export type Outcome = { readonly value: unknown } | { readonly error: unknown } | "unknown";

/** The number of characters of a state that one checksum covers, unless a single item is longer. */
const CHECKSUM_CHARACTERS = 4 * 1024 * 1024;
/** The number of former members whose last commands are remembered, in case they return and send them again. */
const FORMER_MEMBERS = 1024;

/** The first piece of a snapshot: what an `Application` knows beside the state. */
interface Progress {
  readonly timeMs: number;
  readonly done: readonly (readonly [string, number])[];
}

/** The state at some place in the order, with a record of the commands that it contains. */
export class Application<State, Command, Result> {
  state: State;
  timeMs = 0;
  /** The number of the last applied command of each proposer. */
  #done = new Map<string, number>();

  constructor(readonly machine: StateMachine<State, Command, Result>) {
    this.state = machine.initial();
  }

  /** Whether a member's command has been applied. Returns null if the member is unknown or has been forgotten. */
  has(from: string, number: number): boolean | null {
    const done = this.#done.get(from);
    return done === undefined ? null : number <= done;
  }

  /** @param told is called for each command that is applied, with its number */
  apply(entry: Entry, place: number, told: ((number: number, outcome: Outcome) => void) | null): void {
    const { voters, from, first, commands } = entry;
    if (voters !== null) {
      // The voters move to the end, so that the member that has been gone longest is forgotten first.
      for (const id of voters) {
        const done = this.#done.get(id) ?? 0;
        this.#done.delete(id);
        this.#done.set(id, done);
      }
      for (const id of this.#done.keys())
        if (this.#done.size > voters.length + FORMER_MEMBERS) this.#done.delete(id);
    }
    if (commands === "") return;
    this.timeMs = Math.max(this.timeMs, entry.timeMs);
    const at = { place, timeMs: this.timeMs, from };
    const list = listOf<Command>(commands);
    for (let i = 0; i < list.length; i++) {
      // A merged state may already contain commands that come later in this list.
      const isDone = first + i <= (this.#done.get(from) ?? 0);
      const outcome = isDone ? "unknown" : this.#applyOne(list[i]!, at);
      told?.(first + i, outcome);
    }
    // A merged state may have raised the number beyond the end of this list.
    this.#done.set(from, Math.max(this.#done.get(from) ?? 0, first + list.length - 1));
  }

  #applyOne(item: Item<Command>, at: Place): Outcome {
    try {
      return {
        value: Array.isArray(item) ? this.machine.apply(this.state, item[0], at) : this.#merge(item.side),
      };
    } catch (error) {
      return { error };
    }
  }

  /** Encodes the state as a command that merges it into the state of another side. */
  side(): string {
    return JSON.stringify({ side: [this.#progress(), ...this.#items()] });
  }

  #merge(side: readonly unknown[]): void {
    const { merge, restore = ([state]: Iterable<never>) => state as State } = this.machine;
    const [{ done }, ...items] = side as [Progress, ...never[]];
    if (merge === undefined) return;
    this.state = merge(this.state, restore(items));
    // Commands that were applied on that side are in the state now, and are not applied again.
    for (const [id, number] of done) this.#done.set(id, Math.max(number, this.#done.get(id) ?? 0));
  }

  /** Takes a snapshot now, and returns it as texts for `restore`, which are made as they are read. */
  pieces(): Iterable<string> {
    const pieces = piecesOf(this.#progress(), this.#items());
    return this.machine.snapshot === undefined ? [...pieces] : pieces;
  }

  /** Whether commands may be applied while the result of `pieces` is being read. */
  get hasStablePieces(): boolean {
    return this.machine.snapshot === undefined || this.machine.stableSnapshot === true;
  }

  #progress(): Progress {
    return { timeMs: this.timeMs, done: [...this.#done] };
  }

  #items(): Iterable<unknown> {
    if (this.machine.snapshot !== undefined) return this.machine.snapshot(this.state);
    requireJson(this.state);
    return [this.state];
  }

  /**
   * @param pieces the output of `pieces`, of which all but the first may already have been read into items
   * @throws any error of the program's `restore`, in which case the state is unchanged
   */
  restore(pieces: (string | unknown[])[]): void {
    const { restore = ([state]: Iterable<never>) => state as State } = this.machine;
    const { timeMs, done } = JSON.parse(pieces.shift() as string) as Progress;
    this.state = restore(itemsOf(pieces));
    this.timeMs = timeMs;
    this.#done = new Map(done);
  }

  /**
   * Computes a 64-bit checksum of a section of the snapshot.
   * @returns the checksum, and the item at which the next section begins, which is 0 after the last section
   */
  checksum(firstItem: number): { readonly sum: string; readonly next: number } {
    let a = 0x811c9dc5;
    let b = 0x9e3779b9;
    let next = 0;
    let characters = 0;
    for (const item of this.#items()) {
      if (characters >= CHECKSUM_CHARACTERS) return { sum: `${a} ${b}`, next };
      if (next++ < firstItem) continue;
      const text = `${JSON.stringify(item) ?? "null"},`;
      characters += text.length;
      for (let i = 0; i < text.length; i++) {
        const code = text.charCodeAt(i);
        a = Math.imul(a ^ code, 0x01000193);
        b = Math.imul(b ^ code, 0x85ebca6b) ^ (b >>> 15);
      }
    }
    return { sum: `${a} ${b}`, next: 0 };
  }
}

/**
 * JSON keeps only plain objects and arrays. A member that joins would get `{}` for a Map and a string for a Date,
 * and no checksum would tell.
 * @throws TypeError when the state holds an instance of a class
 */
function requireJson(value: unknown): void {
  if (typeof value !== "object" || value === null) return;
  if (![Object.prototype, Array.prototype, null].includes(Object.getPrototypeOf(value)))
    throw new TypeError(`a state with a ${value.constructor.name} in it needs snapshot and restore`);
  for (const part of Array.isArray(value) ? value : Object.values(value)) requireJson(part);
}

function* piecesOf(progress: Progress, items: Iterable<unknown>): Generator<string, void, undefined> {
  yield JSON.stringify(progress);
  yield* writePieces(items);
}

/** A command, or the state of another side. */
type Item<Command> = [Command] | { readonly side: readonly unknown[] };

/** Parses the commands of an entry. Every member treats text that is not a JSON array as an empty list. */
function listOf<Command>(commands: string): readonly Item<Command>[] {
  try {
    const list: unknown = JSON.parse(commands);
    return Array.isArray(list) ? list : [];
  } catch {
    return [];
  }
}

/** Releases each piece as soon as it is read, so that a large state is not in memory twice. */
function* itemsOf(pieces: (string | unknown[])[]): Generator<never, void, undefined> {
  for (const [i, piece] of pieces.entries()) {
    pieces[i] = "";
    yield* (typeof piece === "string" ? readPiece(piece) : piece) as never[];
  }
}
