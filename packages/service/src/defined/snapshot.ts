import type { Caller } from "./definition.ts";
import type { Piece } from "./messages.ts";
import { describeThrown } from "./protocol.ts";
import { SliceReader, writeSlices } from "./state-slices.ts";
import type { TimerQueue } from "./timer-queue.ts";

/** Everything that is replicated: the author's state, and what the state machine keeps beside it. */
export interface Snapshot {
  state: object;
  version: number;
  nowMs: number;
  /** Those who have called a command, and for whom `callerLeft` has not run since. */
  readonly callers: Set<Caller>;
  readonly timers: TimerQueue;
}

/**
 * The maximum length of a piece. Longer slices are split, so that queued pieces do not delay the messages of other
 * programs for long. A slice of the usual length fits into one piece.
 */
const PIECE_CHARACTERS = 80 * 1024;
/** The maximum length of a serialized snapshot. */
const MAX_CHARACTERS = 256 * 1024 * 1024;
const CODE_UNIT_MAX = 0xffff;
const FNV_OFFSET = 0x811c9dc5;
const FNV_PRIME = 0x01000193;

export const LAST_PIECE: Piece = { type: "piece", text: "", endsSlice: true };

/** @throws TypeError for a value that cannot be serialized; RangeError for a state that is too large */
export function* writePieces(snapshot: Snapshot): Generator<Piece, undefined, undefined> {
  let characters = 0;
  for (const slice of writeSlices(snapshot)) {
    characters += slice.length;
    if (characters > MAX_CHARACTERS)
      throw new RangeError(`It is larger than ${MAX_CHARACTERS / 2 ** 20} MiB`);
    for (let start = 0; start < slice.length; ) {
      let end = Math.min(start + PIECE_CHARACTERS, slice.length);
      // A surrogate pair stays in one piece, because half of one cannot be encoded in UTF-8.
      const splitsPair = slice.codePointAt(end - 1)! > CODE_UNIT_MAX;
      if (splitsPair) end--;
      yield { type: "piece", text: slice.slice(start, end), endsSlice: end === slice.length };
      start = end;
    }
  }
}

/** Builds a snapshot from its pieces. */
export class PieceReader {
  readonly #slices = new SliceReader();
  #slice = "";
  #failure: string | null = null;

  read({ text, endsSlice }: Piece): void {
    if (this.#failure !== null) return;
    try {
      this.#slice += text;
      if (!endsSlice) return;
      this.#slices.read(this.#slice);
      this.#slice = "";
    } catch (error) {
      this.#failure = describeThrown(error).message;
    }
  }

  /** @throws Error if the pieces were malformed */
  finish(): Snapshot {
    const snapshot = this.#slices.finish() as Snapshot | undefined;
    if (this.#failure === null && snapshot?.callers instanceof Set) return snapshot;
    throw new Error(`a state cannot be read: ${this.#failure ?? "it is incomplete"}`);
  }
}

/** @throws as `writePieces` does */
export function cloneSnapshot(snapshot: Snapshot): Snapshot {
  const reader = new PieceReader();
  for (const piece of writePieces(snapshot)) reader.read(piece);
  return reader.finish();
}

/** Returns the FNV-1a hash and the size of the serialized snapshot. @throws as `writePieces` does */
export function digestOf(snapshot: Snapshot): { digest: number; bytes: number } {
  const encoder = new TextEncoder();
  let hash = FNV_OFFSET;
  let bytes = 0;
  for (const { text } of writePieces(snapshot)) {
    const encoded = encoder.encode(text);
    for (let i = 0; i < encoded.length; i++) hash = Math.imul(hash ^ encoded[i]!, FNV_PRIME);
    bytes += encoded.length;
  }
  const unsignedHash = hash >>> 0;
  return { digest: unsignedHash, bytes };
}
