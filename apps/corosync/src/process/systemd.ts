import { spawn } from "node:child_process";
import { close, fstatSync, write } from "node:fs";
import { loadUnixSockets } from "@corosync/native/unix-socket";
import { strerror } from "@corosync/support";

const STDERR = 2;
/** Runs its arguments when it reads a line, and nothing if the daemon exits first. */
const WAIT_FOR_LINE = 'read -r line || exit 0; exec "$@"';

/**
 * Returns a function that notifies systemd that the daemon is ready (spec config 10.6), or null if systemd is not
 * waiting. Call this before the daemon may move to the root cgroup.
 *
 * @param hasKoffi without koffi, `systemd-notify` sends the message, because Node has no Unix datagram sockets
 * @param failed called with the reason for a failure
 * @param program the program to start; tests replace it
 */
export function systemdReady(
  pid: number,
  hasKoffi: boolean,
  failed: (reason: string) => void,
  program = "systemd-notify",
): (() => void) | null {
  const address = process.env["NOTIFY_SOCKET"];
  if (!address) return null;
  const fail = (reason: string) => failed(`Can't notify systemd: ${reason}`);
  try {
    return hasKoffi ? socketNotifier(address, pid, fail) : programNotifier(program, pid, fail);
  } catch (error) {
    // `spawn` throws some errors, such as a lack of memory, and emits the others.
    fail((error as Error).message);
    return null;
  }
}

/** @param address a path, or an abstract name that begins with `@`; see sd_notify(3) */
function socketNotifier(address: string, pid: number, fail: (reason: string) => void): () => void {
  const report = (error: unknown) => fail(`${address}: ${strerror(error)}`);
  const connect = loadUnixSockets();
  return () => {
    try {
      const socket = connect(address.replace(/^@/, "\0"));
      // If the queue of a busy systemd is full, this waits in the thread pool.
      write(socket, `READY=1\nMAINPID=${pid}`, (error) => {
        close(socket, () => undefined);
        if (error !== null) report(error);
      });
    } catch (error) {
      report(error);
    }
  };
}

/**
 * systemd ignores a child that is not in the unit's cgroup, so it is started now. Before systemd 246 the program does
 * not wait until its message is read, and a busy systemd drops the message of a process that has exited.
 */
function programNotifier(program: string, pid: number, fail: (reason: string) => void): () => void {
  const args = ["-c", WAIT_FOR_LINE, "corosync-notify", program, "--ready", `--pid=${pid}`];
  const child = spawn("/bin/sh", args, { stdio: ["pipe", "ignore", "ignore"] });
  child.unref();
  child.on("error", (error) => fail(error.message));
  child.once("exit", (code, signal) => {
    if (code !== 0) fail(`${program} exited with ${signal ?? code}`);
  });
  // The pipe breaks only if the process has ended, which is reported above. Without free descriptors there is no pipe.
  child.stdin?.on("error", () => undefined);
  return () => {
    if (child.stdin?.writable) child.stdin.end("\n");
  };
}

/** Whether systemd has connected stderr to its journal, which receives the lines for syslog too. See systemd.exec(5). */
export function isStderrJournal(): boolean {
  const { dev, ino } = fstatSync(STDERR, { bigint: true });
  return process.env["JOURNAL_STREAM"] === `${dev}:${ino}`;
}
