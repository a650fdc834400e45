import { invisibleCharacter, strerror, UTF16_HINT } from "@corosync/support";
import { MAX_SMALL_FILE_BYTES } from "@corosync/support/defaults";
import { readBounded } from "@corosync/support/system";
import { type Finding, NO_LINE } from "../findings/finding.ts";
import { nearest } from "../findings/nearest.ts";
import { readEnvironmentFile, type Statement } from "./environment-file.ts";

/** Where Debian and Red Hat keep the options that a service manager passes to the daemon (spec config 10.8). */
const DEFAULTS_FILES: readonly string[] = ["/etc/default/corosync", "/etc/sysconfig/corosync"];

/** Variables with a meaning for the daemon, or for a script that starts it. */
const VARIABLES: readonly string[] = [
  "COROSYNC_OPTIONS",
  "COROSYNC_INIT_TIMEOUT",
  "COROSYNC_MAIN_CONFIG_FILE",
  "COROSYNC_TOTEM_AUTHKEY_FILE",
  "COROSYNC_RUN_DIR",
  "STATE_DIRECTORY",
];
/** Variables that the runtime reads itself. */
const RUNTIME_VARIABLE = /^(NODE|UV|OPENSSL|SSL|LC|TZ|LANG)(_|$)/;

/**
 * Checks the defaults files, and skips any that do not exist.
 * @param optionFault returns the problem with a command line for the service, or null
 */
export async function checkDefaultsFiles(
  optionFault: (args: readonly string[]) => string | null,
  paths: readonly string[] = DEFAULTS_FILES,
): Promise<readonly Finding[]> {
  const findings: Finding[] = [];
  for (const path of paths) {
    let content: string;
    try {
      content = (await readBounded(path, MAX_SMALL_FILE_BYTES)).toString();
    } catch (error) {
      if (error instanceof Error && "code" in error && error.code === "ENOENT") continue;
      const reason = "A service manager cannot read this file either.";
      findings.push(fileFinding(path, { text: `cannot be read: ${strerror(error)}`, reason }));
      continue;
    }
    findings.push(...checkDefaults(path, content, optionFault));
  }
  return findings;
}

/** Checks the text of a defaults file: lines of `NAME=value` or `NAME="value"`. */
function checkDefaults(
  path: string,
  text: string,
  optionFault: (args: readonly string[]) => string | null,
): readonly Finding[] {
  if (text.includes("\0"))
    return [fileFinding(path, { text: "contains a NUL byte", reason: `${UTF16_HINT}.` })];
  const statements = readEnvironmentFile(text);
  // Only the last assignment of a variable takes effect.
  const effective = new Map(statements.filter(({ value }) => value !== null).map((one) => [one.name, one]));
  return statements.flatMap((statement) => {
    const { name, value } = statement;
    const fault =
      syntaxFault(statement) ??
      (effective.get(name) === statement ? variableFault(name, value!, optionFault) : null);
    return fault === null ? [] : lineFinding(path, statement, fault);
  });
}

/** Returns what makes systemd read a statement differently from what its author meant. */
function syntaxFault({ text, value, unquoted, isUnclosed }: Statement): Fault | null {
  if (isUnclosed)
    return {
      text: "the closing quote is missing",
      reason: "systemd takes the rest of the file as part of the value.",
    };
  if (/(^|\s)#/.test(unquoted))
    return {
      text: "a comment follows the value",
      reason: "systemd takes the comment as part of the value. Move the comment to its own line.",
    };
  const character = invisibleCharacter(text.replaceAll("\n", ""));
  if (character !== null)
    return {
      text: `the line contains ${character}`,
      reason: "A service manager does not treat this character as white space. Retype the line.",
    };
  if (value === null)
    return { text: "the line has no =", reason: "systemd ignores the line. Write NAME=value." };
  if (/(^|\s)[\p{Pi}\p{Pf}„‚]/u.test(value))
    return {
      text: "the value has typographic quotes",
      reason: "A service manager takes these quotes as part of the value. Use straight quotes.",
    };
  return null;
}

/** Splits a value as systemd does for `$NAME` in a command line: at white space, unless that is in quotes. */
function wordsOf(value: string): readonly string[] {
  const words = value.match(/(?:"[^"]*"|'[^']*'|\S)+/g) ?? [];
  return words.map((word) => word.replace(/"([^"]*)"|'([^']*)'/g, "$1$2"));
}

interface Fault {
  readonly text: string;
  readonly reason: string;
  readonly suggestion?: string | null;
}

function variableFault(
  name: string,
  value: string,
  optionFault: (args: readonly string[]) => string | null,
): Fault | null {
  if (name === "COROSYNC_OPTIONS") {
    const text = optionFault(wordsOf(value));
    return text === null
      ? null
      : { text, reason: "A service manager passes COROSYNC_OPTIONS to the daemon as its command line." };
  }
  if (name === "COROSYNC_INIT_TIMEOUT") {
    if (/^0*[1-9][0-9]*$/.test(value)) return null;
    return {
      text: `${name} must be a positive number of seconds`,
      reason: "Start scripts use 60 seconds instead.",
    };
  }
  if (VARIABLES.includes(name) || RUNTIME_VARIABLE.test(name)) return null;
  return {
    text: `unknown variable ${name}`,
    reason: "The daemon ignores this variable.",
    suggestion: nearest(name, VARIABLES),
  };
}

function fileFinding(path: string, fault: Fault): Finding {
  return { severity: "warning", file: path, key: null, suggestion: null, ...fault, ...NO_LINE };
}

/** Points at the first line of a statement. */
function lineFinding(path: string, { line, text }: Statement, fault: Fault): Finding {
  const source = text.split("\n", 1)[0]!;
  const start = source.length - source.trimStart().length;
  return { ...fileFinding(path, fault), line, column: start + 1, length: source.trim().length, source };
}
