import { getopt } from "@corosync/support";

/** The action that the command line asks for (spec config 10.1). */
export type CommandLine =
  | {
      readonly kind: "run";
      readonly foreground: boolean;
      /** Read and check the configuration, then exit. */
      readonly testOnly: boolean;
      readonly configPath: string | null;
      /** `-l`: the pid lock file. */
      readonly lockPath: string | null;
      /** The format of the detailed configuration report, which is printed in addition to the first error. */
      readonly report: "explain" | "json" | null;
      /** The arguments that belong to no option. C accepts them too. */
      readonly ignored: readonly string[];
    }
  | { readonly kind: "version" }
  | { readonly kind: "help"; readonly text: string }
  | { readonly kind: "wrong"; readonly reason: string; readonly text: string };

const USAGE = `Usage: corosync [OPTION]...

Runs this host's cluster node. See corosync(8).

  -c FILE    read FILE instead of /etc/corosync/corosync.conf
  -f         stay in the foreground
  -l FILE    use FILE as the pid file
  -t         only check the configuration
  --explain  like -t, and show each finding with its line, reason and fix
  --json     like -t, and print the findings as JSON
  -v         print the version and the features
  --help     print this help
`;

const SYNTAX = { short: "c:fl:tv", words: ["--help", "--explain", "--json"] };

/**
 * Reads the options. Our own `--explain` and `--json` imply `-t`.
 * @param args the arguments after the program's own path
 */
export function parseCommandLine(args: readonly string[]): CommandLine {
  let foreground = false;
  let testOnly = false;
  let configPath: string | null = null;
  let lockPath: string | null = null;
  let report: "explain" | "json" | null = null;

  const { options, operands: ignored } = getopt("corosync", args, SYNTAX);
  for (const { option, argument, error } of options) {
    if (error !== null)
      return { kind: "wrong", reason: error.replace("corosync: ", ""), text: `${error}\n${USAGE}` };
    if (option === "v") return { kind: "version" };
    if (option === "--help") return { kind: "help", text: USAGE };
    if (option === "f") foreground = true;
    else if (option === "t") testOnly = true;
    else if (option === "c") configPath = argument;
    else if (option === "l") lockPath = argument;
    else report = option === "--json" ? "json" : "explain";
  }
  return {
    kind: "run",
    foreground,
    testOnly: testOnly || report !== null,
    configPath,
    lockPath,
    report,
    ignored,
  };
}

/** A command line that runs the daemon, or tests its configuration. */
export type RunCommand = Extract<CommandLine, { kind: "run" }>;
