/**
 * The form in which a state is transferred between nodes: lines of text, which are split into pieces. The first lines
 * are the compressed slices of a snapshot. Each further line holds compressed batches from the sender's journal, whose
 * changes the receiver applies to the snapshot.
 */

import { STRING_CHARACTERS_MAX } from "../node-library.ts";
import { compress, decompress, NO_COMPRESSION } from "./compression.ts";
import type { StoredEntry } from "./entry.ts";
import type { Head, Piece } from "./messages.ts";

/** One write to a journal: some entries of one round, and the description of the copy after the last of them. */
export interface Batch extends Head {
  readonly entries: readonly StoredEntry[];
  /** In the batch that follows a snapshot, the checksums of the last entries before it; see checksum-log.ts. */
  readonly checksums?: string | undefined;
}

/** Begins a line that holds batches. This character does not occur in base64. */
const BATCHES = "!";

/**
 * The maximum length of one message of a state transfer. Longer lines are split, so that queued pieces do not delay
 * other programs' messages for long.
 */
export const PIECE_CHARACTERS = 80 * 1024;

/** Longer batches hold a record that is already compressed. A second attempt would block the ring's thread for seconds. */
const COMPRESSED_CHARACTERS_MAX = 4 * 1024 * 1024;

/** Returns the line for some batches, which are given as JSON. */
export function packBatches(batches: readonly string[]): string {
  const text = batches.join("\n");
  return BATCHES + compress(text, text.length > COMPRESSED_CHARACTERS_MAX ? NO_COMPRESSION : undefined);
}

/** Turns the lines of a journal into those of a state transfer, by packing each series of batches. */
export function packLines(texts: readonly string[]): string[] {
  const lines: string[] = [];
  const batches: string[] = [];
  for (const [at, text] of texts.entries()) {
    if (!isBatch(text)) lines.push(text);
    else if (batches.push(text) > 0 && !isBatch(texts[at + 1] ?? ""))
      lines.push(packBatches(batches.splice(0)));
  }
  return lines;
}

/** Returns the batches in a line of a journal, as JSON. */
export function unpackLine(line: string): string[] {
  if (isPackedBatches(line)) return decompress(line.slice(BATCHES.length), STRING_CHARACTERS_MAX).split("\n");
  return isBatch(line) ? [line] : [];
}

export function isBatch(line: string): boolean {
  return line.startsWith("{");
}

export function isPackedBatches(line: string): boolean {
  return line.startsWith(BATCHES);
}

export function piecesOf(line: string): Piece[] {
  const text = `${line}\n`;
  const pieces: Piece[] = [];
  for (let at = 0; at < text.length; at += PIECE_CHARACTERS)
    pieces.push({ type: "piece", text: text.slice(at, at + PIECE_CHARACTERS) });
  return pieces;
}

/** Joins the texts of pieces to lines again. */
export function linesOf(texts: readonly string[]): string[] {
  const lines: string[] = [];
  let line = "";
  for (const text of texts) {
    line += text;
    if (!text.endsWith("\n")) continue;
    lines.push(line.slice(0, -1));
    line = "";
  }
  return lines;
}
