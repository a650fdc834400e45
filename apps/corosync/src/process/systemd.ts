import { spawn } from "node:child_process";
import { fstatSync } from "node:fs";

const STDERR = 2;
/** Runs its arguments when it reads a line, and nothing if the daemon exits first. */
const WAIT_FOR_LINE = 'read -r line || exit 0; exec "$@"';

/**
 * Returns a function that notifies systemd that the daemon is ready (spec config 10.6), or null if systemd is not
 * waiting. It runs `systemd-notify`, because Node has no Unix datagram sockets.
 *
 * Call this before the daemon may move to the root cgroup. systemd ignores a process that is not in the unit's cgroup,
 * so the one that will notify it is started now.
 *
 * @param failed called with the reason for a failure
 * @param program the program to start; tests replace it
 */
export function systemdReady(
  pid: number,
  failed: (reason: string) => void,
  program = "systemd-notify",
): (() => void) | null {
  if (!process.env["NOTIFY_SOCKET"]) return null;
  const fail = (reason: string) => failed(`Can't notify systemd: ${reason}`);
  const args = ["-c", WAIT_FOR_LINE, "corosync-notify", program, "--ready", `--pid=${pid}`];
  const child = spawn("/bin/sh", args, { stdio: ["pipe", "ignore", "ignore"] });
  child.unref();
  child.once("error", (error) => fail(error.message));
  child.once("exit", (code, signal) => {
    if (code !== 0) fail(`${program} exited with ${signal ?? code}`);
  });
  // The pipe breaks only if the process has ended, which is reported above.
  child.stdin.on("error", () => undefined);
  return () => {
    if (child.stdin.writable) child.stdin.end("\n");
  };
}

/** Whether systemd has connected stderr to its journal, which receives the lines for syslog too. See systemd.exec(5). */
export function isStderrJournal(): boolean {
  const { dev, ino } = fstatSync(STDERR, { bigint: true });
  return process.env["JOURNAL_STREAM"] === `${dev}:${ino}`;
}
