/**
 * Makes a program fail if its standard output is incomplete.
 *
 * Node loses output silently in three ways:
 *
 * - write(2) accepts fewer bytes than it was given when a disk, a quota or a size limit is reached. If standard output is
 *   a file, Node ignores that count, so the program succeeds unless it writes again.
 * - Node discards all output to a block device.
 * - Node reports an error in a later tick, which never comes if the program calls `process.exit` first.
 *
 * The check changes `process.stdout` itself, so it also covers `console.log` and the help texts of libraries.
 */
import { writeFileSync } from "node:fs";
import { Socket } from "node:net";
import type { Writable } from "node:stream";

const STDOUT_FD = 1;
/** The exit code that a shell shows for a program killed by SIGPIPE: 128 plus the signal number. */
const PIPE_EXIT_CODE = 141;

export interface OutputCheckOptions {
  /** Returns the exit code for incomplete output. Defaults to 1. */
  readonly failedExitCode?: () => number;
  /** Ends the program after a failed write. Defaults to `process.exit`. */
  readonly onFailure?: () => void;
  /**
   * Called when the reader has closed the pipe, as in `corosync-blackbox | head`. Defaults to a silent exit with 141,
   * because SIGPIPE would end a C program, but Node ignores that signal.
   */
  readonly onClosedPipe?: () => void;
}

/**
 * Makes this program end with a message on standard error if a write to standard output fails or is incomplete. Every
 * program of this project calls this function once, before its first output; libraries must not call it.
 */
export function checkStandardOutput({
  failedExitCode = () => 1,
  onFailure = () => process.exit(),
  onClosedPipe = () => process.exit(PIPE_EXIT_CODE),
}: OutputCheckOptions = {}): void {
  const stdout: Writable = process.stdout;
  let failure: Error | undefined;
  // Pipes and terminals are sockets, which write all bytes.
  if (!(stdout instanceof Socket))
    stdout._write = (chunk: Uint8Array, _encoding, done) => {
      try {
        // This function repeats a short write, and so gets the error.
        if (failure === undefined) writeFileSync(STDOUT_FD, chunk);
      } catch (error) {
        failure = error as Error;
      }
      done(failure);
    };
  stdout.on("error", (error: NodeJS.ErrnoException) => {
    if (error.code === "EPIPE") return onClosedPipe();
    failure ??= error;
    onFailure();
  });
  process.on("exit", () => {
    if (failure === undefined) return;
    process.exitCode = failedExitCode();
    process.stderr.write(`Cannot write to standard output: ${failure.message}. The output is incomplete.\n`);
  });
}
