import { spawnSync } from "node:child_process";
import { runDaemon, type Starter } from "@corosync/daemon/internal";
import { C_DAEMON_FILE } from "@corosync/lab";

/** The result of `corosync -t` for one file. */
export interface Verdict {
  /** The exit code, or null if the daemon crashed or timed out. */
  readonly exit: number | null;
  /** The text on stderr, without the parts that differ from run to run. */
  readonly stderr: string;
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
  return { exit: status, stderr: withoutRunDetails(stderr.toString(), file) };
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
    foreground: true,
    testOnly: true,
    configPath: path,
    lockPath: null,
    report: null,
  } as const;
  const exit = await runDaemon(command, starter);
  return { exit, stderr: withoutRunDetails(printed, file) };
}
