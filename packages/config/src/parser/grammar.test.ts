import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import { ConfigError, EXIT_CODES, LineError } from "../config-error.ts";
import { readSections, type SectionReader } from "./grammar.ts";

/** Parses a text and returns one line per event. The state of a section is its depth. */
function read(text: string, refuse?: string): string[] {
  const events: string[] = [];
  const reader: SectionReader<number> = {
    topLevel: 0,
    enter: (path, outer) => {
      events.push(`${path} {`);
      return outer + 1;
    },
    item: (path, value, depth) => {
      if (path === refuse) throw new LineError("unexpected-key", `no ${path}`);
      events.push(`${path} = ${value} @${depth}`);
    },
    leave: (path, depth) => events.push(`} ${path} @${depth}`),
  };
  readSections("f.conf", new TextEncoder().encode(text), reader);
  return events;
}

function error(text: string, refuse?: string): ConfigError {
  try {
    read(text, refuse);
  } catch (thrown) {
    if (thrown instanceof ConfigError) return thrown;
    throw thrown;
  }
  throw new Error("was accepted");
}

describe("readSections", () => {
  it("reads sections and keys with their full paths", () => {
    expect(read("a: 1\nb {\n c: d: e \n inner : {\n x:\n }\n}\n")).toEqual([
      "a = 1 @0",
      "b {",
      "b.c = d: e @1",
      "b.inner {",
      "b.inner.x =  @2",
      "} b.inner @2",
      "} b @1",
    ]);
  });

  it("recognizes comments only at the start of a line", () => {
    expect(read("# a: b\n\t #x {\na: b # c\n")).toEqual(["a = b # c @0"]);
  });

  it("treats only space and tab as whitespace", () => {
    expect(read("\n \t\nk\f: v\n")).toEqual(["k\f = v @0"]);
  });

  it("strips colons and blanks from names, but not the first character", () => {
    expect(read("a : : {\n}\n : {\n}\n")).toEqual(["a {", "} a @1", ": {", "} : @1"]);
  });

  it("refuses an empty key name", () => {
    expect(error("::\n").message).toBe("parser error: f.conf:1: The key needs a name");
  });

  it.each([
    { text: "a {\n", line: 1, reason: "The file ends inside a section. Add its closing brace" },
    { text: "a {\n}\n}\n", line: 3, reason: "This brace closes no section" },
    { text: "a { # c\n}\n", line: 1, reason: "Text follows an opening brace on the same line" },
    { text: "a {\n} b\n", line: 2, reason: "A closing brace has other text on its line" },
    { text: " {\n}\n", line: 1, reason: "The section needs a name" },
    { text: "\n\nword\n", line: 3, reason: "The line needs a colon or a brace" },
    {
      text: "a: \0\n",
      line: 1,
      reason: "Line contains a NUL byte. The file was probably saved as UTF-16. Save it as UTF-8",
    },
    { text: `ok: 1\n${"x".repeat(511)}`, line: 2, reason: "The line is longer than 510 bytes" },
    {
      text: `${"s".repeat(200)} {\n${"k".repeat(60)}: v\n}\n`,
      line: 2,
      reason: "The full name of the key is too long",
    },
    { text: `${"s".repeat(254)} {\n}\n`, line: 1, reason: "The full name of the section is too long" },
  ])("refuses $text", ({ text, line, reason }) => {
    const found = error(text);
    expect(found.message).toBe(`parser error: f.conf:${line}: ${reason}`);
    expect(found.details.position).toEqual({ file: "f.conf", line });
    expect(found.exitCode).toBe(EXIT_CODES.file);
  });

  it("names the line of a key that the reader refuses", () => {
    expect(error("a: 1\nb: 2\n", "b").message).toBe("parser error: f.conf:2: no b");
  });

  it("keeps bytes that are not UTF-8", () => {
    const values: string[] = [];
    const reader: SectionReader<null> = {
      topLevel: null,
      enter: () => null,
      item: (_path, value) => values.push(value),
      leave: () => {},
    };
    readSections("f", Buffer.from("a:\xff\x80\n", "latin1"), reader);
    expect(values).toEqual(["\xff\x80"]);
  });

  it("throws only ConfigError for any input", async () => {
    const piece = fc.constantFrom("a", "key", " ", "\t", ":", "{", "}", "\n", "\r\n", "#", "\0", "é", "\xa0");
    await fc.assert(
      fc.property(fc.array(piece, { maxLength: 60 }), (pieces) => {
        try {
          read(pieces.join(""));
        } catch (thrown) {
          expect(thrown).toBeInstanceOf(ConfigError);
        }
      }),
    );
  });

  it("preserves every value that a line can contain", async () => {
    const value = fc
      .string({ maxLength: 60, unit: "binary" })
      .map((text) => text.replace(/[\0\n{]/g, "").trim());
    await fc.assert(
      fc.property(value, (text) => {
        expect(read(`k: ${text}\n`)).toEqual([`k = ${Buffer.from(text).toString("latin1")} @0`]);
      }),
    );
  });
});
