import { parseCommandLine } from "../command-line.ts";

/**
 * Checks a command line that a service manager passes (`COROSYNC_OPTIONS`). Returns what is wrong with it, or null.
 * @param configPath the file that a service without `-c` reads
 */
export function serviceOptionFault(args: readonly string[], configPath: string): string | null {
  const command = parseCommandLine(args);
  if (command.kind === "wrong") return command.reason;
  if (command.kind === "version") return "-v only prints the version, so the corosync service will not start";
  if (command.kind === "help")
    return "--help only prints the options, so the corosync service will not start";
  if (command.testOnly)
    return "these options only test the configuration, so the corosync service will not start";
  if (command.ignored.length > 0) return `the daemon ignores the argument ${command.ignored[0]}`;
  if (command.configPath === null || command.configPath === configPath) return null;
  return `the corosync service reads ${command.configPath}, but the file being checked is ${configPath}`;
}
