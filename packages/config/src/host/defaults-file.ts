/// <reference path="./ini.d.ts" />
import { invisibleCharacter, strerror, UTF16_HINT } from "@corosync/support";
import { MAX_SMALL_FILE_BYTES } from "@corosync/support/defaults";
import { readBounded } from "@corosync/support/system";
import { parse } from "ini";
import { type Finding, NO_LINE } from "../findings/finding.ts";
import { nearest } from "../findings/nearest.ts";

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
  const findings = invisibleCharacterFindings(path, text);
  for (const [name, value] of Object.entries(parse(text))) {
    if (typeof value !== "string") continue;
    const fault = variableFault(name, value, optionFault);
    if (fault !== null) findings.push(variableFinding(path, text, name, fault));
  }
  return findings;
}

/** The parser of this check takes such characters for white space, but systemd and the shell do not. */
function invisibleCharacterFindings(path: string, text: string): Finding[] {
  return text.split(/\r?\n/).flatMap((source, index) => {
    const character = /^[ \t]*#/.test(source) ? null : invisibleCharacter(source);
    if (character === null) return [];
    const reason = "A service manager does not treat this character as white space. Retype the line.";
    const finding = fileFinding(path, { text: `the line contains ${character}`, reason });
    return { ...finding, line: index + 1, column: 1, length: source.length, source };
  });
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
    const text = optionFault(value.split(/\s+/).filter((word) => word !== ""));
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

/** Points at the last assignment of a variable, which is the one that takes effect. */
function variableFinding(path: string, content: string, name: string, fault: Fault): Finding {
  const lines = content.split(/\r?\n/);
  const index = lines.findLastIndex((line) => line.split("=")[0]?.trim() === name);
  const source = lines[index];
  const finding = fileFinding(path, fault);
  if (source === undefined) return finding;
  const start = source.length - source.trimStart().length;
  return { ...finding, line: index + 1, column: start + 1, length: source.trim().length, source };
}
