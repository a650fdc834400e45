import type { Serializer } from "./serializer.ts";

/** Where a command stands in the total order. It is the same at every member. */
export interface CommandContext {
  /** The index of the log entry that carried the command. Several commands can share an entry. */
  readonly index: number;
  /** The shared time of the command, in milliseconds since 1970. It never goes back. */
  readonly timeMs: number;
}

/**
 * Defines a state and how commands change it. Every member applies the same commands in the same order, so its methods
 * must be deterministic: they may use only their arguments, and no clock, random numbers or files.
 */
export interface StateMachine<State, Command, Result> {
  /** Creates the state as it is before the first command. */
  initial(): State;
  /** Changes the state, and returns what `propose` resolves with. If it throws, `propose` rejects with that error. */
  apply(state: State, command: Command, context: CommandContext): Result;
  /**
   * Returns the state as an iterable of values, such as a Map, for members that join. By default the whole state is the
   * only item, which works unless it holds instances of your own classes. Items that are strings travel fastest.
   */
  snapshot?(state: State): Iterable<unknown>;
  /**
   * True if later commands do not change what `snapshot` has returned, such as an array of values that are replaced
   * but never modified. Otherwise a member applies no commands while it sends its state or writes it to disk.
   */
  readonly stableSnapshot?: boolean;
  /** Rebuilds a state from the items that `snapshot` returned. Define both methods or neither. */
  restore?(items: Iterable<never>): State;
  /** Writes and reads commands and the items of snapshots. The default keeps bytes, dates, maps and sets. */
  readonly serializer?: Serializer;
  /**
   * Lets every side of a partition write, at the risk that a write exists only in the program that made it, and that
   * `sync` does not see the writes of other sides. When the sides meet again, one keeps its state, and the state of
   * each other side is passed to this method as `theirs`. Both states contain the commands from before the partition,
   * and a side may be passed twice, so merging must be idempotent.
   */
  merge?(ours: State, theirs: State): State;
  /** A positive integer. Raise it whenever `apply` or the shape of the state changes. Default 1. */
  readonly version?: number;
  /** The state machine that this one replaces. It keeps running here until no member needs it any more. */
  readonly previous?: StateMachine<unknown, never, unknown>;
  /** Converts a state of `previous`, which it may modify. Define both or neither. */
  migrate?(previousState: never): State;
}
