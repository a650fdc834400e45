import { queryObjects } from "node:v8";
import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import { sampleHead } from "../../test/sample-copy.ts";
import { decompress } from "../protocol/compression.ts";
import { isPackedBatches, packBatches } from "../protocol/transfer-lines.ts";
import { FORMAT_LINE, JournalEnd, JournalParser } from "./journal-format.ts";

const NEWLINE = 0x0a;
const SECTOR_BYTES = 512;
const SLICE = "c2xpY2U=";
const DAMAGED = expect.stringMatching(/^the file is damaged after byte \d+$/);

const batchOf = (applied: number, text = "é\n\0😀") =>
  JSON.stringify({ ...sampleHead(applied), entries: [{ type: "command", text }] });

/** Encodes the lines of a journal. */
function linesOf(texts: readonly string[], formatLine = FORMAT_LINE): Buffer[] {
  const end = new JournalEnd();
  return [formatLine, ...texts].map((text) => Buffer.from(end.encode(text)));
}

/** Parses a file that is read in these chunks. Returns its texts with the batches unpacked, or the error's message. */
function parse(...chunks: readonly Uint8Array[]) {
  const parser = new JournalParser();
  const unpack = (line: string) =>
    isPackedBatches(line) ? decompress(line.slice(1), 2 ** 30).split("\n") : line;
  try {
    const texts = chunks.flatMap((chunk) => parser.push(chunk)).flatMap(unpack);
    return { texts, head: parser.finish(), bytes: parser.end.bytes };
  } catch (error) {
    return (error as Error).message;
  }
}

const TEXTS = [SLICE, batchOf(0), batchOf(1), batchOf(2)];
const LINES = linesOf(TEXTS);
const FILE = Buffer.concat(LINES);
const LAST_LINE_AT = FILE.length - LINES.at(-1)!.length;
const WHOLE = { texts: TEXTS, head: sampleHead(2), bytes: FILE.length };
const WITHOUT_LAST_WRITE = { texts: TEXTS.slice(0, -1), head: sampleHead(1), bytes: LAST_LINE_AT };
const range = (from: number, to: number) => Array.from({ length: to - from }, (_, index) => from + index);

it("a journal is read as it was written, with the head of its last batch", () => {
  expect(parse(FILE)).toEqual(WHOLE);
});

it("the end that was parsed continues the file like the end that was written", () => {
  const [written, parser] = [new JournalEnd(), new JournalParser()];
  for (const text of [FORMAT_LINE, SLICE, packBatches([batchOf(1)]), batchOf(1)])
    parser.push(written.encode(text));
  expect(parser.end).toEqual(written);
  expect(written.snapshotBytes).toBe(FORMAT_LINE.length + SLICE.length);
  expect(written.batchBytes).toBeGreaterThan(2 * batchOf(1).length);
});

it("the result does not depend on the sizes of the reads, even if a byte is changed", async () => {
  const offset = fc.nat(FILE.length - 1);
  const change = fc.option(fc.tuple(offset, fc.constantFrom(0, NEWLINE, 0x41)), { freq: 2 });
  await fc.assert(
    fc.property(fc.array(offset, { maxLength: 20 }), change, (cuts, changed) => {
      const file = changed === null ? FILE : FILE.with(...changed);
      const starts = [0, ...cuts.sort((a, b) => a - b)];
      expect(parse(...starts.map((start, at) => file.subarray(start, starts[at + 1])))).toEqual(parse(file));
    }),
  );
});

describe("a torn last write", () => {
  it.each([0, 100])("is ignored wherever it ends, with %i zeros behind it", (zeros) => {
    for (const length of range(LAST_LINE_AT, FILE.length))
      expect(parse(FILE.subarray(0, length), Buffer.alloc(zeros)), `${length}`).toEqual(WITHOUT_LAST_WRITE);
  });

  it("is ignored if the file system shows stale data in its place", () => {
    const stale = Buffer.from("the text\nof a deleted file\n".repeat(3));
    expect(parse(FILE.subarray(0, LAST_LINE_AT), stale)).toEqual(WITHOUT_LAST_WRITE);
  });

  it("is ignored whichever of its sectors are missing", async () => {
    const lengths = fc.tuple(fc.nat(SECTOR_BYTES), fc.nat(4 * SECTOR_BYTES));
    const sectors = fc.array(fc.nat(), { minLength: 1, maxLength: 4 });
    await fc.assert(
      fc.property(lengths, sectors, fc.nat(SECTOR_BYTES), ([earlier, last], missing, padding) => {
        const texts = [SLICE, batchOf(1, "x".repeat(earlier))];
        const bytes = Buffer.concat(linesOf(texts)).length;
        const file = Buffer.concat(linesOf([...texts, batchOf(2, "é".repeat(last))]));
        const first = Math.floor(bytes / SECTOR_BYTES);
        const count = Math.ceil(file.length / SECTOR_BYTES) - first;
        for (const start of missing.map((number) => (first + (number % count)) * SECTOR_BYTES))
          file.fill(0, Math.max(start, bytes), Math.min(start + SECTOR_BYTES, file.length));
        expect(parse(file, Buffer.alloc(padding))).toEqual({ texts, head: sampleHead(1), bytes });
      }),
    );
  });
});

it.each([1, 18, 5000])("%i zeros at the end of the file are ignored", (zeros) => {
  expect(parse(FILE, Buffer.alloc(zeros))).toEqual(WHOLE);
});

describe.each([0, 100])("a file that ends with %i zeros is damaged", (zeros) => {
  /** Returns the changes of a single byte that the parser does not report. */
  function unnoticed(offsets: readonly number[], values: (old: number) => number[]): string[] {
    return offsets.flatMap((at) =>
      values(FILE[at]!)
        .filter((value) => value !== FILE[at])
        .filter((value) => typeof parse(FILE.with(at, value), Buffer.alloc(zeros)) !== "string")
        .map((value) => `byte ${at - LAST_LINE_AT} of the last line is ${value}`),
    );
  }
  /** The bytes near the ends of each line, and every seventh byte between them. */
  const offsetsOf = (from: number, to: number) =>
    range(from, to).filter(
      (at) => at % 7 === 0 || FILE.subarray(Math.max(0, at - 20), at + 2).includes(NEWLINE),
    );

  it("if a byte before the last line is changed", () => {
    const offsets = [...range(0, 20), ...offsetsOf(20, LAST_LINE_AT)];
    expect(unnoticed(offsets, (old) => [0, NEWLINE, old ^ 1, old ^ 0x40])).toEqual([]);
  });

  it("if a byte of the last line is changed to anything but a zero", () => {
    const offsets = offsetsOf(LAST_LINE_AT, FILE.length);
    expect(unnoticed(offsets, (old) => [NEWLINE, old ^ 1, old ^ 0x80])).toEqual([]);
  });

  it("if zeros begin in an earlier line and end in the last line", () => {
    const file = Buffer.from(FILE).fill(0, LAST_LINE_AT - 50, LAST_LINE_AT + 50);
    expect(parse(file, Buffer.alloc(zeros))).toEqual(DAMAGED);
  });

  it.each(range(0, LINES.length - 1))(
    "if line %i is missing, repeated, or swapped with the next line",
    (at) => {
      const [line, next] = [LINES[at]!, LINES[at + 1]!];
      for (const replacement of [[next], [line, line, next], [next, line]])
        expect(parse(...LINES.toSpliced(at, 2, ...replacement), Buffer.alloc(zeros))).toEqual(DAMAGED);
    },
  );

  it.each([0, 1, 2])("if it has only %i lines, and so no batch", (count) => {
    expect(parse(...LINES.slice(0, count), Buffer.alloc(zeros))).toEqual(DAMAGED);
  });
});

describe("damage is reported before the end of the file", () => {
  const next = linesOf([...TEXTS, batchOf(3)]).at(-1)!;
  it.each([
    ["a line that ends before its length", "00000000 0fffffff abc\n"],
    ["a line that is longer than its length", "00000000 00000002 abc"],
    ["data behind a torn line", "00000000 00000002 a\0\nx"],
    ["a batch behind an invalid header", next.with(3, 0x7e).subarray(0, 30)],
  ])("at %s", (_title, rest) => {
    const parser = new JournalParser();
    parser.push(FILE);
    expect(() => parser.push(Buffer.from(rest))).toThrow(`the file is damaged after byte ${FILE.length}`);
  });
});

it("the bytes of a torn write are not kept, whatever they are", { tags: "slow" }, () => {
  // Each view of such a chunk has its class, so the heap shows how many views the parsers have kept.
  class Chunk extends Uint8Array {}
  const remains = [
    ["", "text without newlines"],
    ["", "17,alpha,3.5\n"],
    ["", "\0"],
    ["00000000 ffffffff ", "text behind a header that claims 4 GB"],
    ["00000000 0fffffff ", "\0"],
  ] as const;
  const parsers = remains.map(([header, fill]) => {
    const parser = new JournalParser();
    for (const chunk of [FILE, Buffer.from(header)]) parser.push(chunk);
    for (let count = 0; count < 20; count++) parser.push(new Chunk(Buffer.alloc(100 * fill.length, fill)));
    return parser;
  });
  expect(queryObjects(Chunk, { format: "count" })).toBe(0);
  for (const parser of parsers)
    expect([parser.finish(), parser.end.bytes]).toEqual([WHOLE.head, FILE.length]);
});

it("a well-formed line behind unrelated data is damage", () => {
  expect(parse(FILE, Buffer.from("stale\n".repeat(10)), LINES.at(-1)!)).toEqual(DAMAGED);
});

it("the error names the end of the last valid line", () => {
  expect(parse(FILE.with(LAST_LINE_AT + 30, 0x7e))).toBe(`the file is damaged after byte ${LAST_LINE_AT}`);
});

it("a last batch that describes no copy is damage", () => {
  expect(parse(...linesOf([SLICE, batchOf(0), '{"entries":[]}']))).toEqual(DAMAGED);
});

it.each([3, 7, 99])("a journal of format %i is refused", (format) => {
  expect(parse(...linesOf(TEXTS, `#format ${format}`))).toContain(`the file has format ${format}`);
});
