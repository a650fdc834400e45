import { SLICE_CHARACTERS } from "../values/slice-writer.ts";

/** The sizes that govern snapshots and state transfers. The simulator lowers them, so that small states reach them. */
export interface Sizes {
  /** A snapshot is never due before the journal's batches have this size. */
  readonly batchesBytesMin: number;
  readonly sliceCharacters: number;
  /** How much of a journal is read, written or sent in one step. */
  readonly portionBytes: number;
  /** How much of a state transfer, and how much of the round's messages, may wait on a joining node. */
  readonly joinBufferBytes: number;
}

export const SIZES: Sizes = {
  batchesBytesMin: 8 * 1024 * 1024,
  sliceCharacters: SLICE_CHARACTERS,
  portionBytes: 256 * 1024,
  joinBufferBytes: 32 * 1024 * 1024,
};
