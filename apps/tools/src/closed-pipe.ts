/** The exit code that a shell shows for a program killed by SIGPIPE: 128 plus the signal number. */
const PIPE_EXIT_CODE = 141;

/**
 * Makes this program exit silently when its output pipe is closed, as in `corosync-blackbox | head`. SIGPIPE would end
 * a C program, but Node ignores it.
 */
export function endWithClosedPipe(): void {
  process.stdout.on("error", (error: NodeJS.ErrnoException) => {
    if (error.code !== "EPIPE") throw error;
    process.exit(PIPE_EXIT_CODE);
  });
}
