import { lstatSync, type Stats } from "node:fs";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { FlightDataError, flightDataText, readFlightData } from "@corosync/blackbox";
import { levelName } from "@corosync/blackbox/internal";
import { getopt, type OptionSyntax, strerrorWithNumber } from "@corosync/support";
import { DEFAULT_PATHS, MAX_SMALL_FILE_BYTES } from "@corosync/support/defaults";
import { processName, readBoundedSync } from "@corosync/support/system";
import { isCProgram } from "../c-program.ts";
import { errorLine, ToolFailure } from "../tool-failure.ts";

const PROGRAM = "corosync-blackbox";
/** Largest file that is read, in bytes; a dump has 8 MiB. */
const MAX_FILE_BYTES = 256 * 1024 * 1024;
const DUMP_KEY = "runtime.blackbox.dump_flight_data";
const POLL_INTERVAL_MS = 50;

const USAGE = `Usage: corosync-blackbox [OPTION]... [FILE]

Prints the running daemon's flight data, or the dump in FILE.

  -l FILE       the daemon's pid file (default: ${DEFAULT_PATHS.pidFile})
  -s DIRECTORY  the daemon's state directory (default: ${DEFAULT_PATHS.stateDirectory})
  --json        print one line of JSON for each message
  -h            print this help
`;

const SYNTAX: OptionSyntax = {
  short: "l:s:h",
  long: [{ name: "json", argument: "none", result: "json" }],
};

/** The program's input and output, which tests replace. */
export interface BlackboxIo {
  stdout(text: string): void;
  stderr(text: string): void;
  /** Sends a signal, like `process.kill`. */
  signal(pid: number, signal: "SIGUSR2"): void;
  /** Writes a string to the daemon's configuration map, and gives up when `signal` aborts. */
  setKey(key: string, value: string, signal: AbortSignal): Promise<void>;
  /** Longest wait for the daemon's answer, in milliseconds. */
  readonly answerMs: number;
}

/**
 * corosync-blackbox: prints the flight recorder of a running daemon, or of one that has ended (spec config 12.6).
 * @param args the command line after the program's name
 * @returns the exit code; if the daemon has left no dump, this is 0 as in C, or 1 with `--json`
 */
export async function runBlackbox(args: readonly string[], io: BlackboxIo): Promise<number> {
  let pidFile = DEFAULT_PATHS.pidFile;
  let stateDirectory = DEFAULT_PATHS.stateDirectory;
  const { options, operands } = getopt(PROGRAM, args, SYNTAX);
  const json = options.some(({ option }) => option === "json");
  for (const { option, argument, error } of options) {
    if (error !== null) {
      io.stderr(errorLine(error) + USAGE);
      if (json) io.stdout(new ToolFailure(error, "CS_ERR_INVALID_PARAM").json);
      return 1;
    }
    if (option === "h") {
      io.stdout(USAGE);
      return 0;
    }
    if (option === "l") pidFile = argument ?? "";
    else if (option === "s") stateDirectory = argument ?? "";
  }
  const [file] = operands;
  if (file !== undefined) return print(file, json, io) ? 0 : 1;
  const link = join(stateDirectory, "fdata");
  await requestFlightData(pidFile, link, io);
  if (!json) io.stdout(`Dumping the contents of ${link}\n`);
  return print(link, json, io) || !json ? 0 : 1;
}

/** Asks the running daemon for a dump and waits for it. Failures are reported on stderr. */
async function requestFlightData(pidFile: string, link: string, io: BlackboxIo): Promise<void> {
  const before = linkState(link);
  try {
    const pid = daemonPid(pidFile);
    // The C daemon writes no dump on the signal, only when the key gets a new value.
    if (isCProgram(pid)) await io.setKey(DUMP_KEY, String(Date.now()), AbortSignal.timeout(io.answerMs));
    else io.signal(pid, "SIGUSR2");
  } catch (error) {
    io.stderr(
      errorLine(
        `Cannot request flight data from the daemon whose pid file is ${pidFile}: ${strerrorWithNumber(error)}`,
      ),
    );
    return;
  }
  for (let waitedMs = 0; waitedMs < io.answerMs; waitedMs += POLL_INTERVAL_MS) {
    const now = linkState(link);
    // The C daemon removes the old link before it makes the new one.
    if (now !== before && now !== "") return;
    await delay(POLL_INTERVAL_MS);
  }
  io.stderr(errorLine(`Timed out waiting for the daemon whose pid file is ${pidFile} to write ${link}`));
}

/** @throws when the pid file is unreadable or names no running daemon */
function daemonPid(pidFile: string): number {
  const text = readBoundedSync(pidFile, MAX_SMALL_FILE_BYTES).toString("latin1");
  const pid = /^\d{1,10}\n?$/.test(text) ? Number.parseInt(text, 10) : 0;
  if (pid === 0) throw new Error("the file contains no pid");
  // The signal ends programs that do not expect it.
  if (processName(pid) !== "corosync") throw new Error(`process ${pid} is not corosync`);
  return pid;
}

/** Returns a string that changes whenever the link is replaced. */
function linkState(path: string): string {
  const state: Stats | undefined = lstatSync(path, { throwIfNoEntry: false });
  return state === undefined ? "" : `${state.ino} ${state.ctimeMs}`;
}

function print(path: string, json: boolean, io: BlackboxIo): boolean {
  try {
    const file = readBoundedSync(path, MAX_FILE_BYTES);
    for (const line of json ? jsonLines(file) : flightDataText(file)) io.stdout(`${line}\n`);
    return true;
  } catch (error) {
    const reason = error instanceof FlightDataError ? error.message : strerrorWithNumber(error);
    io.stderr(errorLine(`Can't read flight data from ${path}: ${reason}`));
    if (json) io.stdout(new ToolFailure(reason, "CS_ERR_FAILED_OPERATION", 1, reason).json);
    return false;
  }
}

/** @throws FlightDataError, as `flightDataText` */
function* jsonLines(file: Uint8Array): Generator<string, void, undefined> {
  for (const { timeMs, level, ...entry } of readFlightData(file).entries) {
    yield JSON.stringify({
      // An invalid date becomes null in JSON.
      date: new Date(timeMs),
      level: levelName(level),
      function: entry.function,
      line: entry.line,
      tag: entry.tag,
      text: entry.text,
    });
  }
}
