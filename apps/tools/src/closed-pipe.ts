/** The exit code that a shell shows for a program killed by SIGPIPE: 128 plus the signal number. */
const PIPE_EXIT_CODE = 141;

/**
 * Makes this program exit silently when its output pipe is closed, as in `corosync-blackbox | head`. SIGPIPE would end
 * a C program, but Node ignores it. Any other error, such as a full disk, ends the program with a message.
 */
export function endWithClosedPipe(): void {
  process.stdout.on("error", (error: NodeJS.ErrnoException) => {
    if (error.code === "EPIPE") process.exit(PIPE_EXIT_CODE);
    process.stderr.write(`Cannot write to standard output: ${error.message}\n`);
    process.exit(1);
  });
}
