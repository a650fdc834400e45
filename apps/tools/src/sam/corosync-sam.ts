import { Option } from "@commander-js/extra-typings";
import { CsError } from "@corosync/client";
import { type SuperviseOptions, type SupervisionEvent, type Supervisor, supervise } from "@corosync/sam";
import { eventText, type SamCluster, signalName } from "@corosync/sam/internal";
import { strerror } from "@corosync/support";
import { integer, repeated, toolCommand, usageExitCode } from "../tool-command.ts";
import { errorLine } from "../tool-failure.ts";
import { printable } from "../tool-streams.ts";
import { CheckError, type ProgramHealth, readChecks } from "./checks.ts";

const PROGRAM = "corosync-sam";

/** The exit codes for failures outside the command itself, the same as in env(1) and timeout(1). */
export const EXIT_OWN_FAILURE = 125;
const EXIT_NOT_EXECUTABLE = 126;
const EXIT_NOT_FOUND = 127;

const POLICIES: Readonly<Record<string, Pick<SuperviseOptions, "recovery" | "quorum">>> = {
  quit: { recovery: "quit" },
  restart: { recovery: "restart" },
  "quorum-quit": { recovery: "quit", quorum: true },
  "quorum-restart": { recovery: "restart", quorum: true },
};

const MAX_NUMBER = 0x7fff_ffff;

/** The program's input and output, which tests replace. */
export interface SamToolIo {
  stdout(text: string): void;
  stderr(text: string): void;
  /** Called with the supervisor once it has been created. */
  supervising?(supervisor: Supervisor): void;
  /** Whether signals sent to this process are forwarded to the command. */
  readonly forwardSignals: boolean;
  /** The cluster to use. The default is this machine's daemon. */
  readonly cluster?: SamCluster;
}

interface Invocation {
  readonly command: string;
  readonly args: readonly string[];
  readonly options: SuperviseOptions;
  readonly quiet: boolean;
  readonly json: boolean;
}

/**
 * corosync-sam: runs a command under supervision.
 * @param args the command line after the program's name
 * @returns the command's exit code, 128 plus the number of the signal that ended it, or 125 to 127
 */
export async function runSam(args: readonly string[], io: SamToolIo): Promise<number> {
  let invocation: Invocation;
  try {
    invocation = readInvocation(args, io);
  } catch (error) {
    if (!(error instanceof CheckError)) return usageExitCode(error, EXIT_OWN_FAILURE, null);
    io.stderr(errorLine(`${PROGRAM}: ${error.message}`));
    return EXIT_OWN_FAILURE;
  }
  const { command, options, quiet, json } = invocation;
  const text = (event: SupervisionEvent) =>
    json ? JSON.stringify(eventValue(event)) : eventLine(event, command);
  try {
    const supervisor = await supervise(command, invocation.args, {
      ...options,
      forwardSignals: io.forwardSignals,
      ...(io.cluster && { cluster: io.cluster }),
      onEvent: (event) => {
        if (!quiet) io.stderr(errorLine(text(event)));
      },
    });
    io.supervising?.(supervisor);
    const { exitCode, spawnError } = await supervisor.outcome;
    if (spawnError === null) return exitCode;
    if (quiet) io.stderr(errorLine(`${PROGRAM}: ${command}: ${strerror(spawnError)}`));
    return "code" in spawnError && spawnError.code === "ENOENT" ? EXIT_NOT_FOUND : EXIT_NOT_EXECUTABLE;
  } catch (error) {
    if (!(error instanceof CsError)) throw error;
    io.stderr(errorLine(`${PROGRAM}: cannot connect to the daemon: ${error.message}`));
    return EXIT_OWN_FAILURE;
  }
}

/** @throws CheckError for an invalid check; the parser's error for the help and for other mistakes */
function readInvocation(args: readonly string[], io: SamToolIo): Invocation {
  const number = integer(0, MAX_NUMBER);
  const program = toolCommand(PROGRAM, io).enablePositionalOptions().helpCommand(false);
  const run = program
    .command("run")
    .description("Runs a command, checks its health, and restarts it when it fails.")
    .passThroughOptions()
    .argument("<command>")
    .argument("[argument...]")
    .addOption(
      new Option("-p, --policy <policy>", "what to do when the command fails")
        .choices(Object.keys(POLICIES))
        .default("restart"),
    )
    .option("-C, --cmap", "show the command's state in cmap, under resources.process.")
    .option(
      "-i, --interval <ms>",
      "how long the command may go without a heartbeat or a successful check",
      integer(1, MAX_NUMBER),
      10_000,
    )
    .option(
      "-c, --check <check>",
      "the health check: exec:COMMAND, http://..., https://..., tcp:HOST:PORT, pipe or sam",
      repeated,
    )
    .option(
      "-s, --start-timeout <ms>",
      "timeout for the first heartbeat or successful check (default: the interval)",
      number,
    )
    .option("-k, --kill-after <ms>", "time between SIGTERM and SIGKILL (default: the interval)", number)
    .option("-d, --restart-delay <ms>", "delay before a restart", number, 100)
    .option(
      "--max-restart-delay <ms>",
      "double the restart delay after each failure, up to this limit",
      number,
    )
    .option(
      "-n, --max-restarts <n>",
      "give up if the command fails again after this many restarts (default: unlimited)",
      number,
    )
    .option("-q, --quiet", "do not report events")
    .option("--json", "report each event as one line of JSON");
  // The help of the only subcommand is the program's.
  program.configureHelp({ formatHelp: () => run.helpInformation() }).parse(args, { from: "user" });
  const { policy, check = [], startTimeout, killAfter, maxRestarts, maxRestartDelay, ...given } = run.opts();
  if (maxRestartDelay !== undefined && maxRestartDelay < given.restartDelay)
    run.error(`--max-restart-delay must be at least --restart-delay (${given.restartDelay})`);
  const options = {
    intervalMs: given.interval,
    restartDelayMs: given.restartDelay,
    ...(maxRestartDelay !== undefined && { maxRestartDelayMs: maxRestartDelay }),
    ...(startTimeout !== undefined && { startTimeoutMs: startTimeout }),
    ...(killAfter !== undefined && { killAfterMs: killAfter }),
    ...(maxRestarts !== undefined && { maxRestarts }),
    ...POLICIES[policy]!,
    ...programOptions(readChecks(check)),
    cmap: given.cmap === true,
  };
  const [command, rest] = run.processedArgs;
  return { command, args: rest, quiet: given.quiet === true, json: given.json === true, options };
}

function programOptions(health: ProgramHealth): Pick<SuperviseOptions, "program" | "probe"> {
  if (health.kind === "sam") return { program: "sam" };
  if (health.kind === "lines") return { program: "plain", probe: "lines" };
  return { program: "plain", ...(health.probe && { probe: health.probe }) };
}

function eventLine(event: SupervisionEvent, command: string): string {
  const subject = event.type === "spawn failed" ? `${command}: ` : "";
  return `${PROGRAM}: ${subject}${eventText(event)}`;
}

/** Describes an event for `--json`. */
function eventValue(event: SupervisionEvent): object {
  if (event.type === "spawn failed" || event.type === "check error")
    return { event: event.type, error: strerror(event.error) };
  if (event.type === "signal")
    return { event: event.type, reason: event.reason, signal: signalName(event.signal) };
  if (event.type === "exit") {
    const { code, signal } = event.exit;
    return { event: event.type, code, signal: signal === null ? null : signalName(signal) };
  }
  const { type, ...details } = event;
  return { event: type, ...details };
}

/** The streams and signal handling of the real process. */
export const samProcess: SamToolIo = {
  stdout: (text) => process.stdout.write(printable(text)),
  stderr: (text) => process.stderr.write(printable(text)),
  forwardSignals: true,
};
