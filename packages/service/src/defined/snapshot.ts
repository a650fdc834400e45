import { compress, decompress } from "../compression.ts";
import type { Caller } from "./definition.ts";
import type { Piece } from "./messages.ts";
import { describeThrown } from "./protocol.ts";
import { SliceReader, SliceWriter } from "./state-slices.ts";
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

/** The maximum length of a piece. Longer blocks are split, so that queued pieces do not delay other programs for long. */
const PIECE_CHARACTERS = 80 * 1024;
/** The maximum length of a serialized snapshot. */
const MAX_CHARACTERS = 256 * 1024 * 1024;
const UTF8_BYTES_PER_CHARACTER = 3;
/** The length from which slices form a block. Calls wait for the digest of one, which takes about 10 ms. */
const BLOCK_CHARACTERS = 256 * 1024;
const FNV_OFFSET = 0x811c9dc5;
const FNV_PRIME = 0x01000193;

export const LAST_PIECE: Piece = { type: "piece", text: "", endsSlice: true };

/** Yields the slices in blocks, one slice on each line. */
function* blocksOf(snapshot: Snapshot): Generator<{ text: string; isLast: boolean }, undefined, undefined> {
  let characters = 0;
  let text = "";
  for (const writer = new SliceWriter(snapshot); !writer.isFinished; ) {
    const slice = writer.write();
    characters += slice.length;
    if (characters > MAX_CHARACTERS)
      throw new RangeError(`It is larger than ${MAX_CHARACTERS / 2 ** 20} MiB`);
    if (text.length >= BLOCK_CHARACTERS) {
      yield { text, isLast: false };
      text = "";
    }
    text += `${slice}\n`;
  }
  yield { text, isLast: true };
}

/**
 * Blocks are compressed, because the ring takes longer to carry a state than the nodes take to write and read it.
 * @throws TypeError for a value that cannot be serialized; RangeError for a state that is too large
 */
export function* writePieces(snapshot: Snapshot): Generator<Piece, undefined, undefined> {
  for (const block of blocksOf(snapshot)) {
    const text = compress(block.text);
    const count = Math.ceil(text.length / PIECE_CHARACTERS);
    for (let index = 0; index < count; index++) {
      const piece = text.slice(index * PIECE_CHARACTERS, (index + 1) * PIECE_CHARACTERS);
      yield { type: "piece", text: piece, endsSlice: index === count - 1 };
    }
  }
}

/** Builds a snapshot from its pieces. */
export class PieceReader {
  readonly #slices = new SliceReader();
  #block = "";
  #failure: string | null = null;

  read({ text, endsSlice }: Piece): void {
    if (this.#failure !== null) return;
    try {
      this.#block += text;
      if (!endsSlice) return;
      const lines = decompress(this.#block, UTF8_BYTES_PER_CHARACTER * MAX_CHARACTERS);
      for (const slice of lines.split("\n").slice(0, -1)) this.#slices.read(slice);
      this.#block = "";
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
  for (const { text, isLast } of blocksOf(snapshot)) {
    // The end is hashed too, so that members with equal digests agree on whether the walk is over.
    const encoded = encoder.encode(isLast ? `${text}\n` : text);
    digest = addToHash(digest, encoded);
    bytes += encoded.length;
    yield { digest, bytes, isLast };
  }
}

function addToHash(before: number, bytes: Uint8Array): number {
  let hash = before | 0;
  for (let i = 0; i < bytes.length; i++) hash = Math.imul(hash ^ bytes[i]!, FNV_PRIME);
  return hash >>> 0;
}
