import { execFileSync } from "node:child_process";
import * as fc from "fast-check";
import { expect, test } from "vitest";
import { escapeControls } from "./escape-controls.ts";
import { shellOperand, shellPath, shellWord } from "./shell-quote.ts";

const unit = fc.constantFrom(..."a7 '\"\\$`(){}[]*?~#!&|;<>=%-\n\t\x1b\x9b\u202eé😀");
const manyWords = fc.array(fc.string({ unit }), { minLength: 20, maxLength: 20 });
/** Each run starts shells. */
const RUNS = { numRuns: 3 };

/** The arguments that a program gets from this part of a command line. */
function received(shell: string, line: string): string[] {
  return execFileSync(shell, ["-c", `printf '%s\\0' ${line}`], { encoding: "utf8" })
    .split("\0")
    .slice(0, -1);
}

test("plain words are not quoted", () => {
  for (const word of ["/etc/corosync/authkey", "eth0.7", "fe80::1%eth0", "root@node-1", "a=b"])
    expect(shellWord(word)).toBe(word);
  expect(["", "shop keys", "=ls"].map(shellWord)).toEqual(["''", "'shop keys'", "'=ls'"]);
});

test("the shell reads each quoted text as one unchanged word, although no control character is printed", async () => {
  await fc.assert(
    fc.asyncProperty(manyWords, async (words) => {
      const texts = words.filter((word) => !word.endsWith("\n"));
      const line = texts.map(shellWord).join(" ");
      expect(escapeControls(line)).toBe(line);
      expect(received("sh", line)).toEqual(texts);
    }),
    RUNS,
  );
});

test("line breaks at the end of a word are kept", () => {
  const texts = ["\n", "a\n\n"];
  expect(received("bash", texts.map(shellWord).join(" "))).toEqual(texts);
});

test("a command keeps its words when it is passed to a second shell, as ssh does", async () => {
  await fc.assert(
    fc.asyncProperty(manyWords, async (words) => {
      const [remote] = received("sh", shellWord(words.map(shellWord).join(" ")));
      expect(received("bash", remote!)).toEqual(words);
    }),
    RUNS,
  );
});

test("a path or an operand that begins with a dash is not an option", () => {
  expect(["-rf", "-a b", "/a/-b"].map(shellPath)).toEqual(["./-rf", "'./-a b'", "/a/-b"]);
  expect(["-a b", "a-b"].map(shellOperand)).toEqual(["-- '-a b'", "a-b"]);
});
