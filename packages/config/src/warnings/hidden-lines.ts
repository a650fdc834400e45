/**
 * Only a line feed ends a line. If a comment ends with a carriage return alone, the settings after it therefore belong
 * to the comment. C Corosync accepts such a comment, so it is not an error in itself.
 */
import type { ConfigError } from "../config-error.ts";
import type { ReadonlyConfigMap } from "../config-map.ts";
import type { Finding } from "../findings/finding.ts";

/** Returns a warning for each file in which a comment hides lines. The line is not quoted, because it may hold the key. */
export function hiddenLines(map: ReadonlyConfigMap): readonly Pick<Finding, "file" | "text" | "reason">[] {
  return map.unendedComments.map(({ file, line }) => ({
    file,
    text: `The comment on line ${line} of ${file} ends with a carriage return alone, so the settings after it are part of the comment`,
    reason: "Save the file with LF or CRLF line ends.",
  }));
}

/** Returns the same warnings as lines for the log. */
export function hiddenLineWarnings(map: ReadonlyConfigMap): readonly string[] {
  return hiddenLines(map).map(({ text, reason }) => `${text}. ${reason}`);
}

/** Adds the first of these warnings to an error, which the absence of the hidden settings may have caused. */
export function withHiddenLines(error: ConfigError, map: ReadonlyConfigMap): ConfigError {
  const [warning] = hiddenLineWarnings(map);
  if (warning === undefined) return error;
  const explained = (text: string) => `${text.replace(/\.$/, "")}. ${warning}`;
  return Object.assign(error, { summary: explained(error.summary), message: explained(error.message) });
}
