import type { SectionLines } from "../parser/grammar.ts";

/** Returns a line without its newline. Lines count from 1, as in the parser's positions. */
export function lineAt(text: string, line: number): string {
  return text.split("\n")[line - 1] ?? "";
}

/**
 * Replaces `count` lines. The new lines get the line end of the file's first line; the others keep theirs. A file whose
 * last line has no line end, as Notepad saves it, still has none afterwards.
 */
export function spliced(text: string, line: number, count: number, added: readonly string[] = []): string {
  const lineEnd = /\r?\n/.exec(text)?.[0] ?? "\n";
  const isEnded = text === "" || text.endsWith("\n");
  const lines = (isEnded ? text : text + lineEnd).match(/[^\n]*\n/g) ?? [];
  const result = lines.toSpliced(line - 1, count, ...added.map((one) => one + lineEnd)).join("");
  return !isEnded && result.endsWith(lineEnd) ? result.slice(0, -lineEnd.length) : result;
}

export function indentOf(line: string): string {
  return /^[ \t]*/.exec(line)![0];
}

/** Returns the file's indentation for one level. */
export function indentStep(text: string): string {
  return /^[ \t]+(?=\w)/m.exec(text)?.[0] ?? "\t";
}

/** Returns the indentation of a section's content. */
export function indentWithin(text: string, { start, end }: SectionLines): string {
  const content = text.split("\n").slice(start, end - 1);
  const first = content.find((line) => /^\s*\w/.test(line));
  return first === undefined ? indentOf(lineAt(text, start)) + indentStep(text) : indentOf(first);
}
