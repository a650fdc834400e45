import fc from "fast-check";
import { expect, it } from "vitest";
import { decodeMessage, encodePiece, type Message } from "../src/messages.ts";
import { readPiece, writePieces } from "../src/pieces.ts";

const unit = fc.constantFrom(
  "a",
  "'",
  "[",
  "+",
  "\n",
  "\r",
  "ä",
  "\ufeff",
  "\ud83d",
  "\ude00",
  "x".repeat(20_000),
);

it("carries any items as JSON would, in messages and as texts", () => {
  fc.assert(
    fc.property(fc.array(fc.oneof(fc.string({ unit }), fc.jsonValue()), { maxLength: 30 }), (items) => {
      const pieces = [...writePieces(items)];
      const messages = pieces.map((piece) => decodeMessage(encodePiece("1.a", 1, 1, piece)));
      const bodies = (messages as (Message & { kind: "piece" })[]).map(({ body }) => body);
      for (const form of [pieces, bodies])
        expect(JSON.stringify(form.flatMap(readPiece))).toBe(JSON.stringify(items));
    }),
  );
});

it("writes strings as they are, and neighbouring other items as one array", () => {
  expect([...writePieces([1, undefined, '{"a":1}', "", "two\nlines"])]).toEqual([
    `[1,null]\n'{"a":1}\n'\n["two\\nlines"]\n`,
  ]);
});
