import type { CsErrorName } from "@corosync/client";
import { escapeControls } from "@corosync/support";

/** The line that all tools print on stdout with `--json` for a change that was made. */
export const SUCCESS_JSON = '{"ok":true}\n';

/** Returns a line of JSON without the control characters that `JSON.stringify` leaves, such as DEL. */
export function jsonLine(value: unknown): string {
  return `${escapeControls(JSON.stringify(value))}\n`;
}

/** Returns a message as one line for stderr, even if a file name, a key or an operand in it has a line break. */
export function errorLine(message: string): string {
  return `${escapeControls(message)}\n`;
}

/** Returns the line that all tools print on stdout with `--json` for a failure. */
export function failureJson(error: CsErrorName, reason: string | null): string {
  return jsonLine({ ok: false, error, ...(reason !== null && { reason }) });
}

/** A failure that ends a tool; its message goes to stderr. */
export class ToolFailure extends Error {
  readonly code: CsErrorName;
  readonly exitCode: number;

  /** The daemon's explanation for the JSON output, or null if there is none. */
  readonly reason: string | null;

  /** @param code the error name for the JSON output */
  constructor(message: string, code: CsErrorName, exitCode = 1, reason: string | null = null) {
    super(message);
    this.code = code;
    this.exitCode = exitCode;
    this.reason = reason;
  }

  /** The line that all tools print on stdout with `--json`, in addition to the message on stderr. */
  get json(): string {
    return failureJson(this.code, this.reason);
  }
}
