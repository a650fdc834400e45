import { constants } from "node:os";
import { CsError } from "@corosync/client";
import { strerror } from "@corosync/codec";
import {
  type SamCluster,
  type SuperviseOptions,
  type SupervisionEvent,
  type Supervisor,
  supervise,
} from "@corosync/sam";
import { getopt, type LongOption, type OptionArgument } from "../getopt.ts";
import { CheckError, type ProgramHealth, readChecks } from "./checks.ts";

const PROGRAM = "corosync-sam";

/** The exit codes for failures outside the command itself, the same as in env(1) and timeout(1). */
const EXIT_OWN_FAILURE = 125;
const EXIT_NOT_EXECUTABLE = 126;
const EXIT_NOT_FOUND = 127;

const USAGE = `Usage: corosync-sam run [OPTION]... [--] COMMAND [ARGUMENT]...
Runs COMMAND, checks its health, and restarts it when it fails. Defaults are in parentheses.
  -p, --policy=POLICY       quit, restart, quorum-quit or quorum-restart (restart)
  -C, --cmap                show the state in cmap, under resources.process.
  -i, --interval=MS         longest time without a sign of health (10000)
  -c, --check=CHECK         exec:COMMAND, http://..., https://..., tcp:HOST:PORT, pipe or sam
  -s, --start-timeout=MS    time for the first sign of health (the interval)
  -k, --kill-after=MS       time between the warning, SIGTERM, and SIGKILL (the interval)
  -d, --restart-delay=MS    pause before a restart (100)
  -n, --max-restarts=N      restarts after which a failure is final (unlimited)
  -q, --quiet               do not report events
      --json                report each event as one line of JSON
  -h, --help                print this help
`;

const LONG: readonly LongOption[] = (
  [
    ["policy", "required", "p"],
    ["cmap", "none", "C"],
    ["interval", "required", "i"],
    ["check", "required", "c"],
    ["start-timeout", "required", "s"],
    ["kill-after", "required", "k"],
    ["restart-delay", "required", "d"],
    ["max-restarts", "required", "n"],
    ["quiet", "none", "q"],
    ["json", "none", "json"],
    ["help", "none", "h"],
  ] as const satisfies readonly (readonly [string, OptionArgument, string])[]
).map(([name, argument, result]) => ({ name, argument, result }));

const SYNTAX = { short: "+p:Ci:c:s:k:d:n:qh", long: LONG };

const POLICIES: Readonly<Record<string, Pick<SuperviseOptions, "recovery" | "quorum">>> = {
  quit: { recovery: "quit" },
  restart: { recovery: "restart" },
  "quorum-quit": { recovery: "quit", quorum: true },
  "quorum-restart": { recovery: "restart", quorum: true },
};

type NumberOption = "intervalMs" | "startTimeoutMs" | "killAfterMs" | "restartDelayMs" | "maxRestarts";

/** Options of `supervise` that take a number, by their letters. */
const NUMBERS: Readonly<Record<string, NumberOption>> = {
  i: "intervalMs",
  s: "startTimeoutMs",
  k: "killAfterMs",
  d: "restartDelayMs",
  n: "maxRestarts",
};

const MAX_NUMBER = 0x7fff_ffff;
const SIGNAL_NAMES = new Map(Object.entries(constants.signals).map(([name, number]) => [number, name]));

/** The program's input and output, which tests replace. */
export interface SamToolIo {
  stdout(text: string): void;
  stderr(text: string): void;
  /** Called with the supervisor once it has been created. */
  supervising?(supervisor: Supervisor): void;
  /** Whether termination signals sent to this process are forwarded to the command. */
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
  let invocation: Invocation | "help";
  try {
    invocation = readInvocation(args);
  } catch (error) {
    if (!(error instanceof CheckError)) throw error;
    io.stderr(`${PROGRAM}: ${error.message}\n${USAGE}`);
    return EXIT_OWN_FAILURE;
  }
  if (invocation === "help") {
    io.stdout(USAGE);
    return 0;
  }
  const { command, options, quiet, json } = invocation;
  const text = (event: SupervisionEvent) =>
    json ? JSON.stringify(eventValue(event)) : `${PROGRAM}: ${eventText(event, command)}`;
  try {
    const supervisor = await supervise(command, invocation.args, {
      ...options,
      forwardSignals: io.forwardSignals,
      ...(io.cluster && { cluster: io.cluster }),
      onEvent: (event) => {
        if (!quiet) io.stderr(`${text(event)}\n`);
      },
    });
    io.supervising?.(supervisor);
    const { exitCode, spawnError } = await supervisor.outcome;
    if (spawnError === null) return exitCode;
    if (quiet) io.stderr(`${PROGRAM}: ${command}: ${strerror(spawnError)}\n`);
    return "code" in spawnError && spawnError.code === "ENOENT" ? EXIT_NOT_FOUND : EXIT_NOT_EXECUTABLE;
  } catch (error) {
    if (!(error instanceof CsError)) throw error;
    io.stderr(`${PROGRAM}: cannot connect to the daemon: ${error.message}\n`);
    return EXIT_OWN_FAILURE;
  }
}

/** @throws CheckError when the command line is invalid */
function readInvocation(args: readonly string[]): Invocation | "help" {
  const named = args[0] === "run";
  const { options: found, operands } = getopt(PROGRAM, named ? args.slice(1) : args, SYNTAX);
  const numbers: Partial<Record<NumberOption, number>> = {};
  const checks: string[] = [];
  let policy = "restart";
  let [cmap, quiet, json] = [false, false, false];
  for (const { option, argument, error } of found) {
    if (error !== null) throw new CheckError(error.replace(`${PROGRAM}: `, ""));
    if (option === "h") return "help";
    if (option === "C") cmap = true;
    else if (option === "q") quiet = true;
    else if (option === "json") json = true;
    else if (option === "p") policy = argument ?? "";
    else if (option === "c") checks.push(argument ?? "");
    else numbers[NUMBERS[option]!] = readNumber(option, argument ?? "");
  }
  const [program, ...rest] = operands;
  if (!named)
    throw new CheckError(
      program === undefined ? "missing subcommand 'run'" : `unknown subcommand '${program}'`,
    );
  if (program === undefined) throw new CheckError("missing COMMAND");
  if (!Object.hasOwn(POLICIES, policy)) throw new CheckError(`unknown policy '${policy}'`);
  const intervalMs = numbers.intervalMs ?? 10_000;
  if (intervalMs === 0) throw new CheckError("--interval must be at least 1 ms");
  const options = {
    restartDelayMs: 100,
    ...numbers,
    ...POLICIES[policy]!,
    ...programOptions(readChecks(checks)),
  };
  return {
    command: program,
    args: rest,
    quiet,
    json,
    options: { ...options, intervalMs, cmap, signalExitCode: true },
  };
}

function programOptions(health: ProgramHealth): Pick<SuperviseOptions, "program" | "probe"> {
  if (health.kind === "sam") return { program: "sam" };
  if (health.kind === "lines") return { program: "plain", probe: "lines" };
  return { program: "plain", ...(health.probe && { probe: health.probe }) };
}

function readNumber(letter: string, text: string): number {
  const number = /^\d{1,10}$/.test(text) ? Number(text) : Number.NaN;
  if (number <= MAX_NUMBER) return number;
  const name = LONG.find(({ result }) => result === letter)!.name;
  throw new CheckError(`--${name} must be a number from 0 to ${MAX_NUMBER}, but is '${text}'`);
}

function eventText(event: SupervisionEvent, command: string): string {
  if (event.type === "instance")
    return `instance ${event.instanceId}${event.pid ? ` is process ${event.pid}` : ""}`;
  if (event.type === "spawn failed") return `${command}: ${strerror(event.error)}`;
  if (event.type === "signal") return `${event.reason}: ${signalName(event.signal)}`;
  if (event.type === "state") return event.state;
  const { code, signal } = event.exit;
  return signal === null ? `exited with ${code}` : `ended by ${signalName(signal)}`;
}

/** Describes an event for `--json`. */
function eventValue(event: SupervisionEvent): object {
  if (event.type === "spawn failed") return { event: event.type, error: strerror(event.error) };
  if (event.type === "signal")
    return { event: event.type, reason: event.reason, signal: signalName(event.signal) };
  if (event.type === "exit") {
    const { code, signal } = event.exit;
    return { event: event.type, code, signal: signal === null ? null : signalName(signal) };
  }
  const { type, ...details } = event;
  return { event: type, ...details };
}

function signalName(signal: number): string {
  return SIGNAL_NAMES.get(signal) ?? `signal ${signal}`;
}

/** The streams and signal handling of the real process. */
export const samProcess: SamToolIo = {
  stdout: (text) => process.stdout.write(text),
  stderr: (text) => process.stderr.write(text),
  forwardSignals: true,
};
