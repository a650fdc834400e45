import type { ReadonlyConfigMap } from "../config-map.ts";
import type { ConfigEnvironment } from "../evaluation/environment.ts";

/** The facts that a diagnosis can use. */
export interface DiagnosisContext {
  readonly map: ReadonlyConfigMap;
  /** The environment, or null while the file is being parsed. */
  readonly environment: ConfigEnvironment | null;
  /** The line at fault as it is, or "". */
  readonly source: string;
  /** Returns a group that the pattern captured from the message. */
  readonly part: (index: number) => string;
  /** The first key at fault, and its value as text. */
  readonly key: string | null;
  readonly value: string;
}

/** The explanation of one kind of error. */
export interface Diagnosis {
  /** Matches the message without `parser error: FILE:LINE: ` and `parse error in config: `. */
  readonly pattern: RegExp;
  readonly mark?: Mark;
  /** The cmap keys at fault. The first is shown, and all are removed so that further errors can be found. */
  readonly keys?: (context: DiagnosisContext) => readonly string[];
  /** Like `keys`, but only for display, when removing the keys would not help to find further errors. */
  readonly shown?: (context: DiagnosisContext) => readonly string[];
  /** Matches an entry of `unreadLines` that may contain the setting which this error reports as missing. */
  readonly misses?: RegExp;
  readonly reason: string | ((context: DiagnosisContext) => string);
  readonly suggestion?: (context: DiagnosisContext) => string | null;
}

/** The part of a line that a finding is about. */
export type Mark = "line" | "key" | "value" | "afterBrace" | "end";

/** The first marked column, counted from 1, and the number of marked characters, which is at least one. */
export interface MarkedPart {
  readonly column: number;
  readonly length: number;
}

/** Locates a part of a line. If the line has no such part, its whole text is marked. */
export function markedPart(line: string, mark: Mark): MarkedPart {
  const [start, end] = bounds(line, mark);
  // Only space and tab count as blanks. Another character that looks blank may be the cause of the error.
  const part = line.slice(start, end);
  const first = start + (part.length - part.replace(/^[ \t]+/, "").length);
  const last = start + part.replace(/[ \t\r]+$/, "").length;
  if (last > first) return { column: first + 1, length: last - first };
  return { column: Math.min(end, line.length) + 1, length: 1 };
}

function bounds(line: string, mark: Mark): [start: number, end: number] {
  const colon = line.indexOf(":");
  const brace = line.indexOf("{");
  if (mark === "key" && colon !== -1) return [0, colon];
  if (mark === "value" && colon !== -1) return [colon + 1, line.length];
  if (mark === "afterBrace" && brace !== -1) return [brace + 1, line.length];
  if (mark === "end") return [Math.max(0, line.length - 1), line.length];
  return [0, line.length];
}
