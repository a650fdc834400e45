import { createHash } from "node:crypto";
import { expect, it } from "vitest";
import { compress } from "../compression.ts";
import type { Piece } from "./messages.ts";
import { cloneSnapshot, PieceReader, type Snapshot, writePieces } from "./snapshot.ts";
import { serialize } from "./state-slices.ts";
import { repairTimers, setTimer } from "./timer-queue.ts";

const snapshotOf = (state: object): Snapshot => ({
  state,
  version: 1,
  nowMs: 0,
  callers: new Set(),
  timers: { byKey: new Map(), inOrder: [] },
});

/** Text that cannot be compressed. */
const noise = (bytes: number) => createHash("shake128", { outputLength: bytes }).digest("base64");
const pieceOf = (text: string): Piece => ({ type: "piece", text: `${text}\n` });

function read(pieces: readonly Piece[]): Snapshot {
  const reader = new PieceReader();
  for (const piece of pieces) reader.read(piece);
  return reader.finish();
}

it("a state is sent in pieces that are short, but not empty", () => {
  const snapshot = snapshotOf([noise(200_000), "😀", noise(10)]);
  const pieces = [...writePieces(snapshot)];
  for (const { text } of pieces) expect(text).toMatch(/^.{1,81920}$/s);
  expect(read(pieces)).toEqual(snapshot);
});

it("a state that repeats itself takes little room", () => {
  const snapshot = snapshotOf(Array.from({ length: 8 }, () => "x".repeat(70_000)));
  const texts = Array.from(writePieces(snapshot), ({ text }) => text);
  expect(texts.length).toBeLessThan(4);
  expect(texts.join("").length).toBeLessThan(10_000);
  expect(cloneSnapshot(snapshot)).toEqual(snapshot);
});

it.each<[string, Piece[], string]>([
  ["nothing", [], "the data is incomplete"],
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

it("timers are put in order again after an interruption", () => {
  const { timers } = snapshotOf([]);
  for (const atMs of [3, 1, 2]) setTimer(timers, { key: `${atMs}`, atMs, text: "", caller: "" });
  timers.inOrder.shift();
  repairTimers(timers);
  expect(timers.inOrder.map(({ atMs }) => atMs)).toEqual([1, 2, 3]);
});
