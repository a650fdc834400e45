import { closeSync, fchmodSync, fstatSync, fsyncSync, openSync, readSync, writeSync } from "node:fs";
import { generateAuthkey } from "@corosync/crypto";
import { DEFAULT_AUTHKEY_BYTES, MAX_AUTHKEY_BYTES, MIN_AUTHKEY_BYTES } from "@corosync/crypto/internal";
import { type FoundOption, getopt, type OptionSyntax, strerror } from "@corosync/support";
import { DEFAULT_PATHS } from "@corosync/support/defaults";
import { errorLine, failureJson, ToolFailure } from "../tool-failure.ts";
import { printable } from "../tool-streams.ts";

const PROGRAM = "corosync-keygen";
const DEFAULT_RANDOM_FILE = "/dev/urandom";

const USAGE = `Usage: corosync-keygen [OPTION]...

Creates the key that all nodes of a cluster share. See corosync-keygen(8).

  -k, --key-file FILE     where to write the key (default: ${DEFAULT_PATHS.keyFile})
  -s, --size BYTES        the key's size, ${MIN_AUTHKEY_BYTES} to ${MAX_AUTHKEY_BYTES} (default: ${DEFAULT_AUTHKEY_BYTES})
  -r, --random-file FILE  where to read random bytes (default: ${DEFAULT_RANDOM_FILE})
      --json              print one line of JSON
  -l, --less-secure       accepted and ignored
  -h, --help              print this help
`;

const SYNTAX: OptionSyntax = {
  short: "k:r:s:lh",
  long: [
    { name: "key-file", argument: "required", result: "k" },
    { name: "less-secure", argument: "none", result: "l" },
    { name: "random-file", argument: "required", result: "r" },
    { name: "size", argument: "required", result: "s" },
    { name: "json", argument: "none", result: "json" },
    { name: "help", argument: "none", result: "h" },
  ],
};

/** The program's input and output, which tests replace. */
export interface KeygenIo {
  stdout(text: string): void;
  stderr(text: string): void;
  /** Opens a file, like `openSync` of node:fs. */
  open(path: string, flags: string, mode?: number): number;
}

interface KeygenOptions {
  readonly keyFile: string;
  readonly randomFile: string;
  readonly sizeBytes: number;
}

/**
 * corosync-keygen: writes a new authkey (spec config 11).
 * @param args the command line after the program's name
 * @returns the exit code
 */
export function runKeygen(args: readonly string[], io: KeygenIo): number {
  const found = getopt(PROGRAM, args, SYNTAX).options;
  const json = found.some(({ option }) => option === "json");
  // With --json, the messages for people are left out of the standard output.
  const forPeople = json ? { ...io, stdout: () => undefined } : io;
  try {
    const options = readOptions(found, forPeople);
    if (options === null) {
      io.stdout(USAGE);
      return 0;
    }
    writeNewKey(options, forPeople);
    if (json) io.stdout(`${JSON.stringify({ ok: true, ...options })}\n`);
    return 0;
  } catch (error) {
    if (!(error instanceof ToolFailure)) throw error;
    if (error.message !== "") io.stderr(errorLine(`${PROGRAM}: ${error.message}`));
    if (json) io.stdout(failureJson(error.code, error.reason ?? error.message));
    return error.exitCode;
  }
}

/** Parses the options. Returns null if help was requested. */
function readOptions(found: readonly FoundOption[], io: KeygenIo): KeygenOptions | null {
  let keyFile = DEFAULT_PATHS.keyFile;
  let randomFile = DEFAULT_RANDOM_FILE;
  let sizeBytes = DEFAULT_AUTHKEY_BYTES;
  for (const { option, argument, error } of found) {
    if (error !== null) {
      io.stderr(errorLine(error));
      throw new ToolFailure("", "CS_ERR_INVALID_PARAM", 1, error);
    }
    if (option === "h") return null;
    if (option === "k") keyFile = argument ?? "";
    else if (option === "r") randomFile = argument ?? "";
    else if (option === "s") sizeBytes = keySize(argument ?? "");
  }
  return { keyFile, randomFile, sizeBytes };
}

function keySize(text: string): number {
  const size = /^[ \t\n\v\f\r]*[+-]?[0-9]+$/.test(text) ? Number(text) : Number.NaN;
  if (size >= MIN_AUTHKEY_BYTES && size <= MAX_AUTHKEY_BYTES) return size;
  throw new ToolFailure(
    `-s must be between ${MIN_AUTHKEY_BYTES} and ${MAX_AUTHKEY_BYTES} bytes, but is "${text}"`,
    "CS_ERR_INVALID_PARAM",
  );
}

function writeNewKey({ keyFile, randomFile, sizeBytes }: KeygenOptions, io: KeygenIo): void {
  io.stdout("Corosync Cluster Engine Authentication key generator.\n");
  io.stdout(`Gathering ${sizeBytes * 8} bits for key from ${randomFile}.\n`);
  const random = attempt(1, `Cannot open ${randomFile}`, () => io.open(randomFile, "r"));
  let key: ReturnType<typeof generateAuthkey>;
  try {
    key = generateAuthkey(sizeBytes, (bytes) => fillFrom(random, randomFile, bytes, io));
  } finally {
    closeSync(random);
  }
  try {
    const file = attempt(2, `Cannot create ${keyFile}`, () => io.open(keyFile, "w", 0o600));
    attempt(3, "Cannot restrict the key file to mode 0400", () => fchmodSync(file, 0o400));
    io.stdout(`Writing corosync key to ${keyFile}.\n`);
    attempt(4, `Cannot write ${keyFile}`, () => key.withBytes((bytes) => writeAll(file, bytes)));
    attempt(5, `Cannot close ${keyFile}`, () => closeSync(file));
  } finally {
    key.wipe();
  }
}

function fillFrom(random: number, randomFile: string, bytes: Uint8Array, io: KeygenIo): void {
  for (let filled = 0; filled < bytes.length;) {
    const count = attempt(1, `Cannot read ${randomFile}`, () => {
      return readSync(random, bytes, filled, bytes.length - filled, null);
    });
    if (count === 0)
      throw new ToolFailure(`${randomFile} contains too few bytes to generate the key`, "CS_ERR_LIBRARY");
    filled += count;
    if (filled < bytes.length) {
      const neededBits = (bytes.length - filled) * 8;
      io.stdout(`Waiting for ${neededBits} more random bits.\n`);
    }
  }
}

function writeAll(file: number, bytes: Uint8Array): void {
  for (let written = 0; written < bytes.length;) {
    written += writeSync(file, bytes, written, bytes.length - written);
  }
  // Only a sync reveals a write that the device refuses. A daemon could read such a key until the next boot.
  if (fstatSync(file).isFile()) fsyncSync(file);
}

function attempt<T>(exitCode: number, what: string, action: () => T): T {
  try {
    return action();
  } catch (error) {
    const code = (error as NodeJS.ErrnoException).code === "EACCES" ? "CS_ERR_ACCESS" : "CS_ERR_LIBRARY";
    throw new ToolFailure(`${what}: ${strerror(error)}`, code, exitCode);
  }
}

/** The standard streams and the files of this process. */
export const keygenProcess: KeygenIo = {
  stdout: (text) => process.stdout.write(printable(text)),
  stderr: (text) => process.stderr.write(printable(text)),
  open: openSync,
};
