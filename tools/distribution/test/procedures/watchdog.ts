import { constants, openSync } from "node:fs";
import { Socket } from "node:net";

/** The default of SBD_WATCHDOG_TIMEOUT. */
const TIMEOUT_MS = 5000;

/**
 * Plays a watchdog device through a named pipe. Like the kernel's, it starts with the first write, and "V" stops it.
 * @returns a function that switches the watchdog off
 */
export function playWatchdog(pipe: string, onExpiry: () => void): () => void {
  const input = new Socket({ fd: openSync(pipe, constants.O_RDWR | constants.O_NONBLOCK), writable: false });
  let timer: NodeJS.Timeout | undefined;
  let expiry: NodeJS.Immediate | undefined;
  const stop = () => {
    clearTimeout(timer);
    clearImmediate(expiry);
  };
  input.on("data", (bytes) => {
    stop();
    if (bytes.at(-1) === "V".charCodeAt(0)) return;
    timer = setTimeout(() => {
      // If this process was busy, a write may be waiting in the pipe. It is read before the immediate runs.
      expiry = setImmediate(onExpiry);
    }, TIMEOUT_MS);
  });
  return () => {
    stop();
    input.destroy();
  };
}
