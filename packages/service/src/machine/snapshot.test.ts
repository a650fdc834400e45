import { createHash } from "node:crypto";
import { expect, it } from "vitest";
import { compress } from "../protocol/compression.ts";
import type { Piece } from "../protocol/messages.ts";
import { linesOf, packBatches, piecesOf } from "../protocol/transfer-lines.ts";
import { serialize } from "../values/state-slices.ts";
import { PieceReader } from "./piece-reader.ts";
import { captureOf, type Snapshot } from "./snapshot.ts";
import { emptyTimerQueue } from "./timer-queue.ts";
import { guardedCopyOf } from "./transaction/copy.ts";

const snapshotOf = (state: object): Snapshot => ({
  state: guardedCopyOf(state),
  version: 1,
  nowMs: 0,
  callers: new Set(),
  timers: emptyTimerQueue(),
});

/** Text that cannot be compressed. */
const noise = (bytes: number) => createHash("shake128", { outputLength: bytes }).digest("base64");
const pieceOf = (text: string): Piece => ({ type: "piece", text: `${text}\n` });

function* writeSnapshot(snapshot: Snapshot): Generator<string> {
  for (const capture = captureOf(snapshot); !capture.isComplete;) yield compress(capture.nextSlice());
}

const writePieces = (snapshot: Snapshot) => [...writeSnapshot(snapshot)].flatMap(piecesOf);
/** Each batch puts its number at the start of the state, which is a list. */
const batchesAt = (...numbers: number[]) => {
  const copy = { epoch: { id: "" }, release: { version: 1 }, checksum: 0 };
  const entryOf = (number: number) => ({ type: "tick", nowMs: 0, changes: [[1, "splice", 0, 0, number]] });
  return piecesOf(packBatches(numbers.map((number) => JSON.stringify({ copy, entries: [entryOf(number)] }))));
};

function read(pieces: readonly Piece[]): Snapshot {
  const reader = new PieceReader(() => expect.unreachable());
  for (const piece of pieces) reader.read(piece);
  return reader.finish();
}

it("a state is sent in pieces that are short, but not empty", () => {
  const snapshot = snapshotOf([noise(200_000), "😀", noise(10)]);
  const pieces = writePieces(snapshot);
  for (const { text } of pieces) expect(text).toMatch(/^.{1,81920}$/s);
  expect(read(pieces)).toEqual(snapshot);
  expect(linesOf(pieces.map(({ text }) => text))).toEqual([...writeSnapshot(snapshot)]);
});

it("a line that exactly fills a piece is not followed by an empty piece", () => {
  const pieceLength = piecesOf("x".repeat(200_000))[0]!.text.length;
  expect(piecesOf("x".repeat(pieceLength - 1))).toHaveLength(1);
});

it("a state that repeats itself takes little room", () => {
  const snapshot = snapshotOf(Array.from({ length: 8 }, () => "x".repeat(70_000)));
  const texts = Array.from(writePieces(snapshot), ({ text }) => text);
  expect(texts.length).toBeLessThan(4);
  expect(texts.join("").length).toBeLessThan(10_000);
  expect(read(writePieces(snapshot))).toEqual(snapshot);
});

it.each<[string, Piece[], string]>([
  ["nothing", [], "the data is incomplete"],
  ["batches without a snapshot", batchesAt(1), "the data is incomplete"],
  [
    "a state, and then a damaged batch",
    [...writePieces(snapshotOf([])), ...piecesOf(packBatches(["{"]))],
    "JSON",
  ],
  ["another value", [pieceOf(compress(`${serialize({})}\n`))], "the data is incomplete"],
  ["a damaged piece, and then a state", [pieceOf(compress("{\n")), ...writePieces(snapshotOf([]))], "JSON"],
  [
    "a state, and then a damaged piece",
    [...writePieces(snapshotOf([])), pieceOf(compress("[[99]]\n"))],
    "not defined",
  ],
])("no state is read from %s", (_, pieces, reason) => {
  expect(() => read(pieces)).toThrow(new RegExp(`a state cannot be read: .*${reason}`));
});

it("the batches that follow a snapshot are applied to it in order", () => {
  const pieces = [...writePieces(snapshotOf([0])), ...batchesAt(1, 2), ...batchesAt(3)];
  expect(read(pieces).state).toEqual([3, 2, 1, 0]);
});
