import { spawn } from "node:child_process";

/**
 * Returns a function that notifies systemd that a synchronization is complete (spec config 10.6), or null if systemd is
 * not waiting. It runs `systemd-notify`, because Node has no Unix datagram sockets.
 *
 * @param failed called with the reason for a failure, and not again until a notification has succeeded
 * @param program the program to start; tests replace it
 */
export function systemdReady(
  pid: number,
  failed: (reason: string) => void,
  program = "systemd-notify",
): (() => void) | null {
  if (!process.env["NOTIFY_SOCKET"]) return null;
  let failing = false;
  const fail = (reason: string) => {
    if (!failing) failed(`Can't notify systemd: ${reason}`);
    failing = true;
  };
  return () => {
    const child = spawn(program, ["--ready", `--pid=${pid}`], { stdio: "ignore" });
    child.unref();
    child.once("error", (error) => fail(error.message));
    child.once("exit", (code, signal) => {
      if (code === 0) failing = false;
      else fail(`${program} exited with ${signal ?? code}`);
    });
  };
}
