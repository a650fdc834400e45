import { Readable } from "node:stream";
import * as fc from "fast-check";
import { expect, it } from "vitest";
import { forEachLine, LineTooLongError, readLines } from "./read-lines.ts";

it("ends a line only at LF or CRLF, wherever the chunks end", async () => {
  const line = fc.string({
    unit: fc.constantFrom("a", "é", "😀", "\u2028", "\u2029", "\u0085", "\0", "\r."),
  });
  const ended = fc.array(fc.tuple(line, fc.constantFrom("\n", "\r\n")));
  await fc.assert(
    fc.asyncProperty(ended, line, fc.integer({ min: 1, max: 20 }), async (lines, last, chunkBytes) => {
      const bytes = Buffer.from(lines.flat().join("") + last);
      const chunks = Array.from({ length: Math.ceil(bytes.length / chunkBytes) }, (_, i) =>
        bytes.subarray(i * chunkBytes, (i + 1) * chunkBytes),
      );
      expect(await Array.fromAsync(readLines(Readable.from(chunks)), String)).toEqual([
        ...lines.map(([text]) => text),
        ...(last === "" ? [] : [last]),
      ]);
    }),
  );
});

it("refuses a line that never ends", async () => {
  async function* endless() {
    yield Buffer.from("abcd\nefgh\n");
    for (;;) yield Buffer.from("x");
  }
  const lines = readLines(endless(), 4);
  expect([`${(await lines.next()).value}`, `${(await lines.next()).value}`]).toEqual(["abcd", "efgh"]);
  await expect(lines.next()).rejects.toThrow(LineTooLongError);
});

it("passes on a line of more than 1 MiB in parts, and continues to read", async () => {
  const lengths: number[] = [];
  const chunks = [...Array(4).fill(Buffer.alloc(2 ** 19, "x")), Buffer.from("\nabc\n")];
  await forEachLine(Readable.from(chunks), ({ length }) => lengths.push(length));
  expect(lengths).toEqual([3 * 2 ** 19, 2 ** 19, 3]);
});
