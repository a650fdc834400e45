import { compress, decompress } from "../compression.ts";
import type { Caller } from "./definition.ts";
import type { KnownMembers } from "./known-members.ts";
import type { Piece } from "./messages.ts";
import { describeThrown } from "./protocol.ts";
import { SliceReader, writeSlices } from "./state-slices.ts";
import type { TimerQueue } from "./timer-queue.ts";

/**
 * Everything that is replicated: the state that the service's author defines, and the state machine's own bookkeeping.
 */
export interface Snapshot {
  state: object;
  version: number;
  nowMs: number;
  /** The callers that have run a command, and for which `callerLeft` has not run since. */
  readonly callers: Set<Caller>;
  readonly timers: TimerQueue;
  /** The members that `membersChanged` has reported to the state. Undefined until that function has run. */
  knownMembers?: KnownMembers;
}

/**
 * The maximum length of one message of a state transfer. Longer slices are split, so that queued pieces do not delay
 * other programs' messages for long.
 */
const PIECE_CHARACTERS = 80 * 1024;
/** The maximum length of a serialized snapshot. */
const MAX_CHARACTERS = 256 * 1024 * 1024;
const UTF8_BYTES_PER_CHARACTER = 3;

export const LAST_PIECE: Piece = { type: "piece", text: "" };

/**
 * Checks the length of a serialized state against the size limit.
 *
 * @throws RangeError if the state is too large
 */
export function checkLength(characters: number): void {
  if (characters > MAX_CHARACTERS)
    throw new RangeError(`The serialized state is larger than ${MAX_CHARACTERS / 2 ** 20} MiB`);
}

/**
 * Serializes a snapshot, and yields the pieces for a state transfer or a saved copy. The slices are compressed, because
 * the ring takes longer to carry a state than the nodes take to write and read it.
 *
 * @throws TypeError for a value that cannot be serialized; RangeError for a state that is too large
 */
export function* writePieces(snapshot: Snapshot): Generator<Piece, undefined, undefined> {
  let characters = 0;
  for (const slice of writeSlices(snapshot)) {
    characters += slice.length;
    checkLength(characters);
    const line = `${compress(slice)}\n`;
    for (let at = 0; at < line.length; at += PIECE_CHARACTERS)
      yield { type: "piece", text: line.slice(at, at + PIECE_CHARACTERS) };
  }
}

/** Builds a snapshot from its pieces. */
export class PieceReader {
  readonly #slices = new SliceReader();
  #compressed = "";
  #failure: string | null = null;

  read({ text }: Piece): void {
    if (this.#failure !== null) return;
    try {
      this.#compressed += text;
      if (!text.endsWith("\n")) return;
      this.#slices.read(decompress(this.#compressed, UTF8_BYTES_PER_CHARACTER * MAX_CHARACTERS));
      this.#compressed = "";
    } catch (error) {
      this.#failure = describeThrown(error).message;
    }
  }

  /**
   * Returns the snapshot, after the last piece has been read.
   *
   * @throws Error if the pieces were malformed or incomplete
   */
  finish(): Snapshot {
    const snapshot = this.#slices.finish() as Snapshot | undefined;
    if (this.#failure === null && snapshot?.callers instanceof Set) return snapshot;
    throw new Error(`a state cannot be read: ${this.#failure ?? "the data is incomplete"}`);
  }
}

/**
 * Returns a deep copy of a snapshot, made by serializing it and reading it back.
 *
 * @throws TypeError for a value that cannot be serialized; RangeError for a state that is too large
 */
export function cloneSnapshot(snapshot: Snapshot): Snapshot {
  const reader = new PieceReader();
  for (const piece of writePieces(snapshot)) reader.read(piece);
  return reader.finish();
}
