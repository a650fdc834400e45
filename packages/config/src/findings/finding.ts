import type { FilePosition } from "../config-error.ts";

/** How serious a finding is. An `error` prevents startup; a `warning` marks a setting that may not work as meant. */
export type Severity = "error" | "warning" | "note";

/** An error, warning or note about a configuration. */
export interface Finding {
  readonly severity: Severity;
  readonly file: string;
  /** The line number, counted from 1, or null if no single line is at fault. */
  readonly line: number | null;
  /** The column at which the faulty text begins, counted from 1. Null if `line` is null. */
  readonly column: number | null;
  /** The length of the faulty text in characters, or 0 if `line` is null. */
  readonly length: number;
  /** The text of the line that the finding concerns, or null if it concerns no single line. */
  readonly source: string | null;
  /**
   * The full name of the key that the finding concerns, such as `nodelist.node.0.name`, or null if it concerns no key.
   */
  readonly key: string | null;
  /** A one-line description of the problem. For an error, this is the message that the daemon prints. */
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
  /** The full name of the key that causes the problem, such as `quorum.provider`, or null if no key does. */
  readonly key: string | null;
  /** The file and line that cause the problem, or undefined if no single line does. */
  readonly position: FilePosition | undefined;
  readonly text: string;
  readonly reason: string;
  /** A likely correction of the problem, or null if there is none. */
  readonly suggestion: string | null;
}
