import type { FilePosition } from "../config-error.ts";

/** How serious a finding is. An `error` prevents startup; a `warning` marks a setting that may not work as meant. */
export type Severity = "error" | "warning" | "note";

/** An error, warning or note about a configuration. */
export interface Finding {
  readonly severity: Severity;
  readonly file: string;
  /** The line number, counted from 1, or null if no single line is at fault. */
  readonly line: number | null;
  /** First character at fault, counting from 1; null without a line. */
  readonly column: number | null;
  /** The number of characters at fault, or 0 without a line. */
  readonly length: number;
  /** The line itself, or null. */
  readonly source: string | null;
  /** The key at fault as cmap has it, or null. */
  readonly key: string | null;
  /** The problem in one line. For an error, it is the message that the daemon gives. */
  readonly text: string;
  /** An explanation of the problem. */
  readonly reason: string;
  /** A likely correction, either a replacement for the marked text or an instruction. Null if there is none. */
  readonly suggestion: string | null;
}

/** The fields of a finding for which no single line is at fault. */
export const NO_LINE = { line: null, column: null, length: 0, source: null } as const;

/** A problem that the daemon reports at startup about an otherwise valid configuration. */
export interface StartFault {
  /** The severity, which is `error` if the daemon does not start. */
  readonly severity: Severity;
  /** The name of the key in cmap, or null. */
  readonly key: string | null;
  /** Undefined when no line is at fault. */
  readonly position: FilePosition | undefined;
  readonly text: string;
  readonly reason: string;
  /** A likely correction, or null. */
  readonly suggestion: string | null;
}
