import { checkFile, type Finding } from "@corosync/config";
import { checkDefaultsFiles } from "@corosync/config/internal";
import { loadNative } from "@corosync/native";
import { escapeControls } from "@corosync/support";
import { EXIT } from "../exit.ts";
import { watchdogWarnings } from "../services/watchdog-device.ts";
import { defaultPaths } from "../startup/paths.ts";
import { serviceOptionFault } from "./service-options.ts";
import { startFaults } from "./start-faults.ts";

/** How many characters of a line are shown, and how many of them precede the mark in a long line. */
const SHOWN_CHARACTERS = 100;
const LEAD_CHARACTERS = 40;
/** Invisible characters other than the ordinary space. A pasted file may have them where its author sees nothing. */
const UNSEEN = /[^\P{Z} ]|\p{Cf}/gu;

/**
 * Prints all findings about a configuration, either as text on stderr or as JSON on stdout.
 * @param configPath the path from the command line, or null
 * @param tested the exit code of the configuration test
 * @returns that exit code, or 8 if the test passed but a real start would fail
 */
export async function reportConfiguration(
  configPath: string | null,
  report: "explain" | "json",
  tested: number,
): Promise<number> {
  const paths = defaultPaths(process.env);
  const file = configPath ?? paths.config;
  const native = await loadNative();
  const ofFile = await checkFile(file, {
    defaultKeyFile: paths.authkey,
    defaultStateDirectory: paths.stateDirectory,
    startFaults: (map, configuration) => [
      ...startFaults(map, configuration),
      ...watchdogWarnings(map, native),
    ],
  });
  // The system service's options are checked only with the default configuration file.
  const ofService =
    configPath === null ? await checkDefaultsFiles((args) => serviceOptionFault(args, file)) : [];
  const findings = [...ofFile, ...ofService];
  const refused = findings.some(({ severity }) => severity === "error");
  const exitCode = tested === EXIT.normal && refused ? EXIT.configuration : tested;
  const [stream, text] =
    report === "json"
      ? [process.stdout, findingsJson(file, exitCode, findings)]
      : [process.stderr, findings.length === 0 ? "No problems found.\n" : explanation(findings)];
  await new Promise<void>((resolve, reject) => {
    stream.write(text, (error) => (error ? reject(error) : resolve()));
  });
  return exitCode;
}

/** Formats the findings as text: position, message, the line with a caret, the reason, and a suggestion. */
function explanation(findings: readonly Finding[]): string {
  return findings.map(explained).join("\n");
}

function explained(finding: Finding): string {
  const { severity, file, line, column, text, reason, suggestion } = finding;
  const position = line === null ? file : `${file}:${line}:${column}`;
  const rows = [`${position}: ${severity}: ${text}`, ...sourceRows(finding)];
  if (reason !== "") rows.push(`  ${reason}`);
  if (suggestion !== null) rows.push(`  Did you mean: ${suggestion}`);
  return `${rows.map(printable).join("\n")}\n`;
}

function sourceRows({ line, column, length, source }: Finding): string[] {
  if (line === null || column === null || source === null) return [];
  const start = column > SHOWN_CHARACTERS ? column - 1 - LEAD_CHARACTERS : 0;
  const shown = source.replaceAll("\t", " ").slice(start, start + SHOWN_CHARACTERS);
  const gutter = `${line}`.padStart(5);
  const at = column - 1 - start;
  const marked = shown.slice(at, at + Math.max(1, Math.min(length, SHOWN_CHARACTERS - at)));
  const carets = "^".repeat(Math.max(1, printable(marked).length));
  const lead = " ".repeat(printable(shown.slice(0, at)).length);
  return [`${gutter} | ${shown}`, `${" ".repeat(5)} | ${lead}${carets}`];
}

function printable(text: string): string {
  const code = (one: string) => one.codePointAt(0)!.toString(16);
  return escapeControls(text.replaceAll(UNSEEN, (one) => `<U+${code(one).toUpperCase().padStart(4, "0")}>`));
}

/** The findings for programs: one JSON object. */
function findingsJson(file: string, exitCode: number, findings: readonly Finding[]): string {
  return `${escapeControls(JSON.stringify({ file, valid: exitCode === 0, exitCode, findings }, null, 2), "\n")}\n`;
}
