import cluster from "node:cluster";
import { createSocket } from "node:dgram";
import { once } from "node:events";
import { isIPv6 } from "node:net";
import { setTimeout as delay } from "node:timers/promises";

/**
 * The default wait for the port in a worker. It gives a process manager time to stop the old worker, and that worker
 * time to close its replicated states.
 */
const WORKER_WAIT_MS = 30_000;
const RETRY_MS = 20;
/** The wait after which a warning is emitted. Shorter ones are usual: pm2 stops the old worker only after 3 s. */
const WARNING_MS = 5000;

/**
 * Checks the option `waitForPortMs`, and supplies its default. Call it in the program's thread.
 * @throws RangeError
 */
export function portWaitMs(option: number | undefined): number {
  if (option === undefined) return cluster.isWorker ? WORKER_WAIT_MS : 0;
  if (typeof option === "number" && option >= 0) return option;
  throw new RangeError(`waitForPortMs: must be a number of milliseconds, 0 or more, but is ${option}.`);
}

/**
 * Waits until a UDP port is free. A reload starts the new worker of an instance before it stops the old one. The port is
 * the last thing that a node releases, so its directories are free by then too.
 * @throws the system's error when the time is over, or the port cannot be bound for another reason
 */
export async function waitForPort(
  address: string,
  port: number,
  waitMs: number,
  warn: (text: string) => void,
): Promise<void> {
  const text = `self: waiting for another process to release UDP port ${port} of ${address}. Unless that process is being replaced, give each worker a port and a stateDirectory of its own.`;
  const warning = setTimeout(warn, WARNING_MS, text);
  const endMs = performance.now() + waitMs;
  try {
    for (;;) {
      const error = await bindError(address, port);
      // The transport waits for an address that is tentative, or that has disappeared in the meantime.
      if (error === null || error.code === "EADDRNOTAVAIL") return;
      if (error.code !== "EADDRINUSE" || performance.now() >= endMs) throw error;
      await delay(RETRY_MS);
    }
  } finally {
    clearTimeout(warning);
  }
}

export async function bindError(address: string, port: number): Promise<NodeJS.ErrnoException | null> {
  const socket = createSocket(isIPv6(address) ? "udp6" : "udp4");
  try {
    const listening = once(socket, "listening");
    socket.bind({ address, port, exclusive: true });
    await listening;
    return null;
  } catch (error) {
    return error as NodeJS.ErrnoException;
  } finally {
    await new Promise<void>((resolve) => socket.close(resolve));
  }
}
