import type { Entry } from "./entry-log.ts";

/** Where a command stands in the one order: the same at every member. */
export interface Place {
  /** Number of its message; several commands can share one. */
  readonly place: number;
  /**
   * The time of the place in the order, in milliseconds since 1970: a proposer's clock, and never earlier than
   * before.
   */
  readonly timeMs: number;
  /** Id of the member that proposed it. */
  readonly from: string;
}

/**
 * A state and what commands do to it. Every member applies the same commands in the same order, so `apply` must
 * come to the same result everywhere: it uses no clock, chance or file, but what it is given.
 */
export interface StateMachine<State, Command, Result> {
  /** Makes the state before the first command. */
  initial(): State;
  /** Changes the state, and returns what `propose` resolves with. If it throws, `propose` rejects with that error. */
  apply(state: State, command: Command, at: Place): Result;
  /**
   * The state as a list of JSON values, for members that join: a Map is one. Default: the state as its one item,
   * which does for whatever survives `JSON.stringify`.
   */
  snapshot?(state: State): Iterable<unknown>;
  /**
   * True if later commands do not change what `snapshot` has returned, such as an array of values that are replaced
   * but never modified. Otherwise a member applies no commands while it sends its state or writes it to disk.
   */
  readonly stableSnapshot?: boolean;
  /** Makes a state of what `snapshot` gave. Give both or none. */
  restore?(items: Iterable<never>): State;
  /**
   * Lets every side write when the group parts: when sides meet, each of them but the largest gives its state to
   * this, as `theirs`, at one place of the order. The common part of both sides is in both states, and a side may
   * come twice, so merging must do no harm the second time. Default: only a majority writes.
   */
  merge?(ours: State, theirs: State): State;
  /**
   * Names what the commands mean. Members with another version are refused, so change it when `apply` changes.
   * Default "".
   */
  readonly version?: string;
}

/** The result of a command at its proposer. Unknown: it may have been applied, and nobody can say any more. */
export type Outcome = { readonly value: unknown } | { readonly error: unknown } | "unknown";

/** Characters of a piece of a state, unless a single item is longer. */
const PIECE_CHARACTERS = 64 * 1024;
/** The characters of a state that one checksum covers, unless a single item is longer. */
const CHECKSUM_CHARACTERS = 4 * 1024 * 1024;
/** The number of former members whose last commands are remembered, in case they return and send them again. */
const FORMER_MEMBERS = 1024;

/** The state at some place of the order, with what tells which commands are in it. */
export class Application<State, Command, Result> {
  state: State;
  timeMs = 0;
  /** By proposer, the number of its last command that was applied. */
  #done = new Map<string, number>();

  constructor(readonly machine: StateMachine<State, Command, Result>) {
    this.state = machine.initial();
  }

  /** Whether a command of a member is in the state; null when the member is not known, or no more. */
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
      // A merge can bring commands along that stand later in this very list.
      const isDone = first + i <= (this.#done.get(from) ?? 0);
      const outcome = isDone ? "unknown" : this.#applyOne(list[i]!, at);
      told?.(first + i, outcome);
    }
    // The state of another side may have told of later ones.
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

  /** The state as a command that merges it into another. */
  side(): string {
    return `{"side":[${[...this.pieces()].join(",")}]}`;
  }

  #merge(side: readonly unknown[]): void {
    const { merge, restore = ([state]: Iterable<never>) => state as State } = this.machine;
    const [{ done }, ...pieces] = side as [{ done: readonly (readonly [string, number])[] }, ...never[][]];
    if (merge === undefined) return;
    this.state = merge(this.state, restore(pieces.flat()));
    // Commands that were applied on that side are in the state now, and are not applied again.
    for (const [id, number] of done) this.#done.set(id, Math.max(number, this.#done.get(id) ?? 0));
  }

  /** Takes a snapshot now, and returns it as texts for `restore`, which are made as they are read. */
  pieces(): Iterable<string> {
    return piecesOf(JSON.stringify({ timeMs: this.timeMs, done: [...this.#done] }), this.#items());
  }

  #items(): Iterable<unknown> {
    if (this.machine.snapshot !== undefined) return this.machine.snapshot(this.state);
    requireJson(this.state);
    return [this.state];
  }

  /**
   * @param pieces what `pieces` gave; each is a text, or parsed already
   * @throws what the program's `restore` throws; the state is as before then
   */
  restore(pieces: (string | object)[]): void {
    const { restore = ([state]: Iterable<never>) => state as State } = this.machine;
    const { timeMs, done } = parsed(pieces.shift()!) as { timeMs: number; done: [string, number][] };
    this.state = restore(itemsOf(pieces));
    this.timeMs = timeMs;
    this.#done = new Map(done);
  }

  /**
   * Computes 64 bits over a section of the snapshot.
   * @returns also the item at which the next section begins, which is 0 after the last one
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
 * JSON writes a Map or a Set as `{}`, so a member that joins would get nothing of it, and no checksum would tell.
 * @throws TypeError when the state holds one
 */
function requireJson(value: unknown): void {
  if (typeof value !== "object" || value === null) return;
  if (value instanceof Map || value instanceof Set)
    throw new TypeError(`a state with a ${value.constructor.name} in it needs snapshot and restore`);
  for (const part of Array.isArray(value) ? value : Object.values(value)) requireJson(part);
}

function* piecesOf(first: string, items: Iterable<unknown>): Generator<string, void, undefined> {
  yield first;
  let piece = "";
  for (const item of items) {
    piece += `${piece === "" ? "[" : ","}${JSON.stringify(item) ?? "null"}`;
    if (piece.length < PIECE_CHARACTERS) continue;
    yield `${piece}]`;
    piece = "";
  }
  if (piece !== "") yield `${piece}]`;
}

/** A command, or the state of another side. */
type Item<Command> = [Command] | { readonly side: readonly unknown[] };

/** The commands of an entry. Text that is no list counts as an empty one, at every member alike. */
function listOf<Command>(commands: string): readonly Item<Command>[] {
  try {
    const list: unknown = JSON.parse(commands);
    return Array.isArray(list) ? list : [];
  } catch {
    return [];
  }
}

/** Lets go of each piece as soon as it is read, so that a large state is not twice in memory. */
function* itemsOf(pieces: (string | object)[]): Generator<never, void, undefined> {
  for (const [i, piece] of pieces.entries()) {
    pieces[i] = "";
    yield* parsed(piece) as never[];
  }
}

function parsed(piece: string | object): object {
  return typeof piece === "string" ? JSON.parse(piece) : piece;
}
