import { setTimeout as delay } from "node:timers/promises";
import { strerrorWithNumber } from "@corosync/codec";

/** The same number of retries as in the C daemon (spec totem 15.2). */
const RETRIES = 10;
/** The pause grows by this amount with each retry. */
const PAUSE_MS = 100;

/**
 * Opens sockets, and retries if binding fails: an IPv6 address cannot be bound for a second or two after it appears,
 * and a previous daemon may still hold the port.
 * @param wait waits for the given number of milliseconds
 * @throws the error of the last attempt; errors that do not come from binding are thrown at once
 */
export async function withBindRetries<T>(
  open: () => Promise<T>,
  warn: (text: string) => void,
  wait: (ms: number) => Promise<unknown> = delay,
): Promise<T> {
  for (let retry = 1; ; retry++) {
    try {
      return await open();
    } catch (error) {
      const { code } = error as NodeJS.ErrnoException;
      if (code !== "EADDRINUSE" && code !== "EADDRNOTAVAIL") throw error;
      warn(`bind token socket failed: ${strerrorWithNumber(error)}${placeOf(error)}`);
      if (retry > RETRIES) throw error;
      await wait(PAUSE_MS * retry);
    }
  }
}

/** The address that could not be bound, if Node reports it. */
function placeOf(error: unknown): string {
  const { address, port } = error as { readonly address?: unknown; readonly port?: unknown };
  return typeof address === "string" ? `: ${address} port ${port}` : "";
}
