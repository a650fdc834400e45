import type { SectionLines } from "../parser/grammar.ts";

/** Returns a line without its newline. Lines count from 1, as in the parser's positions. */
export function lineAt(text: string, line: number): string {
  return text.split("\n", line)[line - 1] ?? "";
}

/**
 * Replaces `count` lines. The new lines get the line end of the file's first line; the others keep theirs. A file whose
 * last line has no line end, as Notepad saves it, still has none afterwards.
 */
export function spliced(text: string, line: number, count: number, added: readonly string[] = []): string {
  return editLines(text, (lines, lineEnd) =>
    lines.toSpliced(line - 1, count, ...added.map((one) => one + lineEnd)),
  );
}

/** Removes several ranges of lines in one pass. */
export function withoutLines(text: string, ranges: readonly SectionLines[]): string {
  return editLines(text, (lines) => {
    for (const { start, end } of ranges) lines.fill("", start - 1, end);
    return lines;
  });
}

/** Passes the lines to `edit`, each with a line end. A byte order mark belongs to the file, not to its first line. */
function editLines(text: string, edit: (lines: string[], lineEnd: string) => readonly string[]): string {
  const mark = text.startsWith("\ufeff") ? "\ufeff" : "";
  const body = text.slice(mark.length);
  const lineEnd = /\r?\n/.exec(body)?.[0] ?? "\n";
  const isEnded = body === "" || body.endsWith("\n");
  const result = edit((isEnded ? body : body + lineEnd).match(/[^\n]*\n/g) ?? [], lineEnd).join("");
  return mark + (!isEnded && result.endsWith(lineEnd) ? result.slice(0, -lineEnd.length) : result);
}

export function indentOf(line: string): string {
  return /^\ufeff?([ \t]*)/.exec(line)![1]!;
}

/** Returns the file's indentation for one level. */
export function indentStep(text: string): string {
  return /^\ufeff?([ \t]+)\w/m.exec(text)?.[1] ?? "\t";
}

/** Returns the indentation of a section's content. */
export function indentWithin(text: string, { start, end }: SectionLines): string {
  const content = text.split("\n", end - 1).slice(start);
  const first = content.find((line) => /^\s*\w/.test(line));
  return first === undefined ? indentOf(lineAt(text, start)) + indentStep(text) : indentOf(first);
}
