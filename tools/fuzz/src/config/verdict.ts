import { spawnSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { loadConfig } from "@corosync/config";
import { runDaemon, type Starter } from "@corosync/daemon/internal";
import { C_DAEMON_FILE } from "@corosync/lab";

/** The result of `corosync -t` for one file. */
export interface Verdict {
  /** The exit code, or null if the daemon crashed or timed out. */
  readonly exit: number | null;
  /** The text on stderr, without the parts that differ from run to run. */
  readonly stderr: string;
  /** The code of the error, or null if there is none or the output does not show it. */
  readonly kind: string | null;
}

const { kinds, layout } = JSON.parse(
  readFileSync(new URL("../../../../packages/config/test/vectors/error-kinds.json", import.meta.url), "utf8"),
) as { kinds: Record<string, string>; layout: string };

/** Whether the status, the kind of error, and each line without its prose are the same. */
export function agree(ours: Verdict, c: Verdict): boolean {
  if (ours.exit !== c.exit) return false;
  // C prints this in place of a long message, sometimes without the line.
  if (c.stderr.includes("Can't format parser error")) return ours.stderr.startsWith("parser error");
  const withoutProse = ({ stderr }: Verdict) => stderr.match(new RegExp(layout, "gm"))?.join("\n");
  return withoutProse(ours) === withoutProse(c) && (c.stderr === "" || ours.kind === c.kind);
}

const TIMESTAMP = /^[A-Z][a-z]{2} [0-9]{2} [0-9]{2}:[0-9]{2}:[0-9]{2}(\.[0-9]{3})? /gm;
/** C describes its own steps with `debug: on`; ours has other steps. */
const DEBUG_LINE = /^(<TS> )?(debug|trace) .*\n/gm;
const EXIT_SITE = /( exiting with status [0-9]+ at )\S+:[0-9]+\.$/gm;
/** Matches the source location in a log line. */
const LOG_SITE = /^((?:<TS> )?[a-z]+ +\[[A-Z]+ *\]) \S+ /gm;
/** Matches the options that add the source location. */
const SITE_OPTION = /^\s*(fileline|function_name)[\s:]*on\s*$/m;

function withoutRunDetails(printed: string, file: string): string {
  const text = printed
    .replaceAll(TIMESTAMP, "<TS> ")
    .replaceAll(DEBUG_LINE, "")
    // Our daemon escapes carriage returns within a message.
    .replaceAll("\r", "\\r")
    .replaceAll(EXIT_SITE, "$1FILE:LINE.");
  return SITE_OPTION.test(file) ? text.replaceAll(LOG_SITE, "$1 SITE ") : text;
}

/**
 * The verdict of the C daemon.
 * @param file what the file at this path holds
 */
export function verdictOfC(path: string, file: string): Verdict {
  const { status, stderr } = spawnSync(C_DAEMON_FILE, ["-t", "-c", path], { timeout: 20_000 });
  const text = withoutRunDetails(stderr.toString(), file);
  const kind = Object.entries(kinds).find(([, pattern]) => new RegExp(pattern).test(text))?.[0] ?? null;
  return { exit: status, stderr: text, kind };
}

/** The verdict of our daemon, which runs in this process. */
export async function verdictOfOurs(path: string, file: string): Promise<Verdict> {
  let printed = "";
  const starter: Starter = {
    background: true,
    write: (text) => {
      printed += text;
    },
    ready: () => {},
  };
  const command = {
    kind: "run",
    ignored: [],
    foreground: true,
    testOnly: true,
    configPath: path,
    lockPath: null,
    report: null,
  } as const;
  // This comes first, because the daemon changes the working directory.
  const { error } = await loadConfig(path, { testOnly: true });
  const exit = await runDaemon(command, starter);
  return { exit, stderr: withoutRunDetails(printed, file), kind: error?.code ?? null };
}
