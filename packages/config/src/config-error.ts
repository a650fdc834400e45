import { hiddenCharacter, valueFlaw } from "./hidden-character.ts";
import { hideEnd, misplacedKey } from "./misplaced-key.ts";

/** The startup step in which a configuration failed (spec config 3.1). */
export type ConfigStep = "file" | "logging" | "state-directory" | "totem" | "validation" | "system";

/**
 * The status with which the daemon exits if it cannot use its configuration: 7 for invalid log settings, 16 for an
 * unusable state directory, and 8 for any other error (spec config 10.4).
 */
export type ConfigExitCode = 7 | 8 | 16;

/** The exit code for an error in each step. */
export const EXIT_CODES: Readonly<Record<ConfigStep, ConfigExitCode>> = {
  file: 8,
  logging: 7,
  "state-directory": 16,
  totem: 8,
  validation: 8,
  system: 8,
};

/** A position in a configuration file: the file's path, and a line number that counts from 1. */
export interface FilePosition {
  readonly file: string;
  readonly line: number;
}

/** Identifies the kind of a `ConfigError`. Unlike the message, it does not depend on the key or the value. */
export type ConfigErrorCode =
  // Syntax
  | "unreadable-file"
  | "line-too-long"
  | "nul-byte"
  | "invalid-line"
  | "missing-section-name"
  | "text-after-opening-brace"
  | "text-around-closing-brace"
  | "unexpected-closing-brace"
  | "missing-closing-brace"
  | "path-too-long"
  | "empty-key-name"
  | "invalid-key-name"
  | "unexpected-section"
  | "unexpected-key"
  | "missing-key"
  // Single values
  | "invalid-integer"
  | "invalid-dscp"
  | "invalid-choice"
  | "invalid-port"
  | "invalid-percentage"
  | "invalid-priority"
  | "invalid-subsystem"
  | "unsupported-version"
  | "unknown-account"
  | "inaccessible-log-file"
  | "inaccessible-state-directory"
  // Encryption
  | "cipher-without-hash"
  | "invalid-inline-key"
  | "unusable-key-file"
  // Nodes and links
  | "unresolved-address"
  | "no-matching-interface"
  | "no-links"
  | "local-node-not-found"
  | "missing-node-id"
  | "node-id-too-large"
  | "duplicate-node-id"
  | "missing-node-name"
  | "too-many-nodes"
  | "too-many-links"
  | "link-number-too-large"
  | "missing-link-address"
  | "mixed-address-families"
  | "missing-multicast-address"
  | "invalid-multicast-address"
  | "unsupported-by-transport"
  // Timeouts
  | "timeout-too-short"
  | "consensus-below-join"
  | "retransmit-interval-too-short";

/** The key, value and limits that a `ConfigError` concerns. Which fields are present depends on the error's `code`. */
export interface ConfigErrorDetails {
  /**
   * The full name of the key that caused the error, such as `nodelist.node.0.nodeid`, or the path of a section. The key
   * may be missing from the file.
   */
  readonly key?: string;
  /** The value that caused the error, as text. The cluster's secret key never appears here. */
  readonly value?: string;
  /** Other keys that contribute to the error, the most relevant first. */
  readonly relatedKeys?: readonly string[];
  /** The valid values, key names or transports, if they are a fixed set. */
  readonly allowed?: readonly string[];
  /** The lowest valid number, in the unit of the key. `max` is the highest. */
  readonly min?: number | bigint;
  readonly max?: number | bigint;
  /** The path of the section around a syntax error, or "" at the top level. */
  readonly section?: string;
  /** The number of the line on which the unclosed section begins, for the error `missing-closing-brace`. */
  readonly sectionLine?: number;
  /**
   * The file and line that caused the error. Only errors of the step `file` have this field. For other errors, pass
   * `key` to `ConfigMap.position`.
   */
  readonly position?: FilePosition;
}

/**
 * The error for a configuration that cannot be used. `message` is a single line for people to read; programs should use
 * `code` and `details`.
 *
 * Errors of the steps `file` and `logging` occur before logging is set up, so the daemon writes them to stderr. Errors
 * of later steps go to the daemon's log.
 */
export class ConfigError extends Error {
  override readonly name = "ConfigError";
  readonly exitCode: ConfigExitCode;
  /** The error message without its prefix, such as "parse error in config: " or the file name and line number. */
  readonly summary: string;

  /**
   * @param prefix what is printed before the summary, such as "parse error in config: "
   * @param source the text of the line that caused a syntax error
   */
  constructor(
    readonly step: ConfigStep,
    readonly code: ConfigErrorCode,
    summary: string,
    readonly details: ConfigErrorDetails = {},
    prefix = "",
    source = "",
  ) {
    // A comment after a value is quoted as part of it, and may hold a key.
    const shown = withCause(hideEnd(summary, misplacedKey(summary)), details, source);
    super(prefix + shown);
    this.summary = shown;
    this.exitCode = EXIT_CODES[step];
  }
}

/** Adds a likely cause that the message would not show, such as a no-break space after a correct value. */
function withCause(
  summary: string,
  { value = "", section = "" }: ConfigErrorDetails,
  source: string,
): string {
  const causes = [
    ["The value", valueFlaw(value)],
    ["The line contains", hiddenCharacter(source)],
    ["The name of the section contains", hiddenCharacter(section)],
  ];
  const cause = causes.find(([, found]) => found !== null);
  return cause === undefined ? summary : `${summary.replace(/\.$/, "")}. ${cause.join(" ")}`;
}

/** The prefix of most errors that are found after parsing. corosync-doctor looks for it in the log. */
export const PARSE_ERROR_PREFIX = "parse error in config: ";

/**
 * An error in the current line, thrown by the section readers. Its message, key and value have one character per byte
 * of the file. The grammar turns it into a `ConfigError` with the file name and line number.
 */
export class LineError extends Error {
  override readonly name = "LineError";

  constructor(
    readonly code: ConfigErrorCode,
    message: string,
    readonly details: ConfigErrorDetails = {},
  ) {
    super(message);
  }
}

const UNPRINTABLE_ERROR = "The key or its value is invalid, and too long to quote";
const MAX_QUOTING_CHARACTERS = 255;

/** Creates an error that quotes a key or a value. A long one is not quoted. */
export function quotingError(code: ConfigErrorCode, text: string, details: ConfigErrorDetails): LineError {
  return new LineError(code, text.length > MAX_QUOTING_CHARACTERS ? UNPRINTABLE_ERROR : text, details);
}

/** The message for a key whose value is not one of a fixed set. */
export function invalidChoice(name: string, value: string, allowed: readonly string[]): string {
  return `${name} must be ${allowed.slice(0, -1).join(", ")} or ${allowed.at(-1)}, but is "${value}"`;
}
