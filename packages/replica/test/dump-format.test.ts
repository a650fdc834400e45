import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import { DUMP_START, DumpChecksum, type DumpSource, parseDump } from "../src/api/dump-format.ts";

const entryLine = (key: string, value = "'text") => JSON.stringify({ key, value, expiresAtMs: null });
const checksum = new DumpChecksum();
const ENTRIES = ["Müller", "one\u2028two\u2029"].map((key) => checksum.add(entryLine(key)));
const LINES = [DUMP_START, ...ENTRIES, checksum.endLine()];
const TEXT = `${LINES.join("\n")}\n`;
const keysOf = (source: DumpSource, isEdited?: boolean) =>
  Array.fromAsync(parseDump(source, isEdited), ([[key]]) => key);

it.each<[string, DumpSource]>([
  ["bytes, with line separators that an earlier release has not escaped", [Buffer.from(TEXT)]],
  ["CRLF", [Buffer.from(TEXT.replaceAll("\n", "\r\n"))]],
  ["a byte order mark", [Buffer.from(`\ufeff${TEXT}`)]],
  ["no line end after the last line", [Buffer.from(TEXT.trimEnd())]],
  ["empty lines", [Buffer.from(TEXT.replaceAll("\n", "\n \n"))]],
  ["strings that were split at LF", `\ufeff${TEXT.replaceAll("\n", "\r\n")}`.split("\n")],
  ["format 1, which has no checksum", ['{"format":1}', ...ENTRIES, '{"end":true}']],
])("reads a dump with %s", async (_, source) => {
  expect(await keysOf(source)).toEqual(["Müller", "one\u2028two\u2029"]);
});

it.each<[string, string[], string]>([
  ["lacks a line", LINES.toSpliced(1, 1), "its last line counts 2 entries, but it has 1"],
  ["has a line twice", LINES.toSpliced(1, 0, LINES[1]!), "its last line counts 2 entries, but it has 3"],
  ["has another value", LINES.with(1, entryLine("Müller", "'other")), "do not match the checksum"],
  ["has its lines in another order", LINES.toSpliced(1, 2, ...ENTRIES.toReversed()), "do not match"],
  ["has no checksum", LINES.with(3, '{"end":true}'), "do not match the checksum"],
  ["claims format 1, and lacks a line", LINES.toSpliced(0, 2, '{"format":1}'), "but it has 1"],
])("reads a dump that %s only if it is said to be edited", async (_, lines, problem) => {
  await expect(keysOf(lines)).rejects.toThrow(new RegExp(`${problem}.*edited: true.*--edited`));
  expect(await keysOf(lines, true)).toHaveLength(lines.length - 2);
  await expect(keysOf(lines.slice(0, -1), true)).rejects.toThrow("incomplete: it ends at line");
});

describe("a dump is refused", () => {
  it("as incomplete wherever it is cut after its first line", async () => {
    const bytes = Buffer.from(TEXT);
    for (let length = DUMP_START.length; length < bytes.length - 1; length++)
      await expect(keysOf([bytes.subarray(0, length)])).rejects.toThrow(/incomplete: it ends at line [1-4]/);
  });

  it.each<[string, DumpSource]>([
    ["incomplete: it is empty", []],
    ["Line 2 of the dump is not UTF-8", [Buffer.from(TEXT, "latin1")]],
    ["Line 1 of the dump is not UTF-8", [Buffer.from(`\ufeff${TEXT}`, "utf16le")]],
    ["does not begin with", LINES.slice(1)],
    ["LF or CRLF", [Buffer.from(LINES.join("\r"))]],
    ["Line 5 of the dump follows its end", [...LINES, ...LINES]],
    ["Line 3 of the dump has a lone surrogate", LINES.with(2, '{"key":"\ud800","value":"\'"}')],
    ["Line 3 of the dump is not valid: key must be", LINES.with(2, "null")],
    ["Line 3 of the dump is not valid: value must be", LINES.with(2, '{"key":"a","value":-3}')],
    ["Line 3 of the dump is not valid: ttlMs must be", LINES.with(2, '{"key":"a","value":"\'","ttlMs":-1}')],
    ["not valid: expiresAtMs must be", LINES.with(2, '{"key":"a","value":"\'","expiresAtMs":"1"}')],
    ["Line 3 of the dump is not valid: Invalid input", LINES.with(2, entryLine("a", "[[5]]"))],
    ["Line 3 of the dump is not valid", LINES.with(2, '{"key":"a",')],
    ["contains a no-break space", LINES.with(2, entryLine("a").replace(",", ",\u00a0"))],
    ["Line 2 of the dump is longer than 32.0 MiB", [DUMP_START, ...Array(33).fill(Buffer.alloc(2 ** 20))]],
    ["more than the limit of 10000 empty lines", [Buffer.alloc(10_001, "\n")]],
  ])("with the message: %s", async (message, source) => {
    await expect(keysOf(source)).rejects.toThrow(message);
  });

  it("with a SyntaxError, or is read unchanged, whichever byte is damaged", async () => {
    const position = fc.nat(Buffer.byteLength(TEXT) - 1);
    await fc.assert(
      fc.asyncProperty(position, fc.nat(255), async (at, byte) => {
        const outcome = await keysOf([Buffer.from(TEXT).fill(byte, at, at + 1)]).catch((error) => error);
        if (Array.isArray(outcome)) expect(outcome).toEqual(await keysOf(LINES));
        else expect(outcome).toBeInstanceOf(SyntaxError);
      }),
    );
  });
});
