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
/** The approximate length that one step of a digest covers. Calls wait for a step, so it takes about 10 ms. */
const STEP_CHARACTERS = 256 * 1024;
const CODE_UNIT_MAX = 0xffff;
const FNV_OFFSET = 0x811c9dc5;
const FNV_PRIME = 0x01000193;

export const LAST_PIECE: Piece = { type: "piece", text: "", endsSlice: true };

/** @throws TypeError for a value that cannot be serialized; RangeError for a state that is too large */
function* slicesOf(snapshot: Snapshot): Generator<string, undefined, undefined> {
  let characters = 0;
  for (const slice of writeSlices(snapshot)) {
    characters += slice.length;
    if (characters > MAX_CHARACTERS)
      throw new RangeError(`It is larger than ${MAX_CHARACTERS / 2 ** 20} MiB`);
    yield slice;
  }
}

/** @throws TypeError for a value that cannot be serialized; RangeError for a state that is too large */
export function* writePieces(snapshot: Snapshot): Generator<Piece, undefined, undefined> {
  for (const slice of slicesOf(snapshot)) {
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

export interface DigestStep {
  /** The FNV-1a hash of the slices so far. */
  readonly digest: number;
  /** Their size. */
  readonly bytes: number;
  readonly isLast: boolean;
}

/** Walks over a snapshot, which commands may change between the steps. @throws as `writePieces` does */
export function* digestSteps(snapshot: Snapshot): Generator<DigestStep, undefined, undefined> {
  const encoder = new TextEncoder();
  let digest = FNV_OFFSET;
  let bytes = 0;
  let stepCharacters = 0;
  for (const slice of slicesOf(snapshot)) {
    const encoded = encoder.encode(slice);
    digest = addToHash(digest, encoded);
    bytes += encoded.length;
    stepCharacters += slice.length;
    if (stepCharacters < STEP_CHARACTERS) continue;
    stepCharacters = 0;
    yield { digest, bytes, isLast: false };
  }
  // The end is hashed too, so that members with equal digests agree on whether the walk is over.
  yield { digest: addToHash(digest, Uint8Array.of(0)), bytes, isLast: true };
}

function addToHash(before: number, bytes: Uint8Array): number {
  let hash = before | 0;
  for (let i = 0; i < bytes.length; i++) hash = Math.imul(hash ^ bytes[i]!, FNV_PRIME);
  return hash >>> 0;
}
