import * as fc from "fast-check";
import { expect, test } from "vitest";
import { escapeControls } from "./escape-controls.ts";

const RANGES = [
  [0x00, 0x1f],
  [0x7f, 0x9f],
  [0x2028, 0x202e],
  [0x2066, 0x2069],
];
const CONTROLS = RANGES.flatMap(([first, last]) =>
  Array.from({ length: last! - first! + 1 }, (_, index) => String.fromCharCode(first! + index)),
);
const text = fc.string({
  unit: fc.oneof(fc.constantFrom(...CONTROLS, "\\", '"'), fc.string({ unit: "binary" })),
});

test("every control character gets an escape of its own, in printable ASCII", () => {
  const escapes = CONTROLS.map((character) => escapeControls(character));
  for (const escaped of escapes) expect(escaped).toMatch(/^\\[a-z0-9]+$/);
  expect(new Set(escapes).size).toBe(CONTROLS.length);
  expect(escapeControls("a\x1b[2Kb\0\r\n\t\x9b\u202e")).toBe("a\\x1b[2Kb\\x00\\r\\n\\t\\u009b\\u202e");
});

test("letters of any script, emoji and backslashes are not changed", () => {
  const ordinary = "C:\\new größe שלום 日本語 👩‍👩‍👧 \u00a0";
  expect(escapeControls(ordinary)).toBe(ordinary);
});

test("the characters of the layout can be kept", () => {
  expect(escapeControls("a\tb\r\n", "\n")).toBe("a\\tb\\r\n");
});

test("a second call changes nothing", async () => {
  await fc.assert(
    fc.asyncProperty(text, async (one) => {
      expect(escapeControls(escapeControls(one))).toBe(escapeControls(one));
    }),
  );
});

test("JSON keeps its value", async () => {
  await fc.assert(
    fc.asyncProperty(text, async (one) => {
      expect(JSON.parse(escapeControls(JSON.stringify([one], null, 2), "\n"))).toEqual([one]);
    }),
  );
});
