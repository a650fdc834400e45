/**
 * Reads a file as systemd's `EnvironmentFile=` does; see systemd.exec(5). The syntax differs from that of the shell.
 * Only a whole line can be a comment, and quotes count only at the start of a value or directly after other quotes.
 */

/** A line that is not empty and not a comment, with the lines over which its value continues. */
export interface Statement {
  /** The number of the first line, counted from 1. */
  readonly line: number;
  /** The text of all its lines. */
  readonly text: string;
  readonly name: string;
  /** Null if the line has no `=`. */
  readonly value: string | null;
  /** The end of the value that is outside quotes, as it is written. */
  readonly unquoted: string;
  /** Whether a quote is never closed, so that the value includes the rest of the file. */
  readonly isUnclosed: boolean;
}

/** Matches a part in quotes, after optional blanks. The closing quote may be missing. */
const QUOTED = /[ \t]*(?:'([^']*)('?)|"((?:\\.?|[^"\\])*)("?))/gs;
const STATEMENT = new RegExp(
  String.raw`[ \t]*[#;][^\n]*\n?|(?<name>[^=\n]*)(?:=(?<quoted>(?:${QUOTED.source})*)(?<rest>(?:\\.?|[^\\\n])*))?\n?`,
  "gs",
);

export function readEnvironmentFile(content: string): readonly Statement[] {
  const statements: Statement[] = [];
  let line = 1;
  // A carriage return ends a line even without a line feed.
  for (const { 0: text, groups = {} } of content.replace(/\r\n?/g, "\n").matchAll(STATEMENT)) {
    const { name = "", quoted, rest = "" } = groups;
    if (quoted !== undefined || /[^ \t]/.test(name)) {
      const parts = [...(quoted ?? "").matchAll(QUOTED)];
      const unquoted = rest.trim();
      const texts = parts.map(([, single, , double = ""]) => single ?? unescaped(double, /\\([\n"\\`$])/g));
      const value = quoted === undefined ? null : texts.join("") + unescaped(unquoted, /\\(.?)/gs);
      const isUnclosed = parts.some(([, , single, , double]) => !single && !double);
      statements.push({ line, text, name: name.trim(), value, unquoted, isUnclosed });
    }
    line += text.split("\n").length - 1;
  }
  return statements;
}

/** Removes the backslash of each escape. An escaped line break continues the line. */
function unescaped(text: string, escapes: RegExp): string {
  return text.replace(escapes, (_, character: string) => (character === "\n" ? "" : character));
}
