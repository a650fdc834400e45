import { expect, it } from "vitest";
import { hasInlineKey } from "./environment.ts";

const WORD = "k".repeat(127);
const WORDS = "word ".repeat(30);

it.each([
  ["  key: ", WORD, true],
  ["token: 3000 # key: ", WORDS, true],
  ["# old_key: ", WORD, true],
  ["# To rotate the key: ", WORDS, false],
  ["# https://example.org/", WORD, false],
])("tells whether a long line that begins with %j holds the key", (start, rest, expected) => {
  expect(hasInlineKey(`totem {\n${start}${rest}\n}\n`)).toBe(expected);
});
