import { setTimeout as delay } from "node:timers/promises";
import { strerrorWithNumber } from "@corosync/codec/internal";
import type { SubsystemLog } from "../logging/log-system.ts";

export interface BindAddressSearch {
  /** Returns the local address to bind, or null while this machine has no suitable one (spec config 3.7). */
  findBindAddress(): string | null;
  /** The name of the transport in the log. */
  readonly transportName: string;
  /** The time between two checks, in milliseconds. */
  readonly downcheckMs: number;
  readonly log: SubsystemLog;
  /** Ends the search. */
  readonly signal: AbortSignal;
}

/** Waits until the network is up and returns the address to bind, or null if the signal aborts first. */
export async function awaitBindAddress(search: BindAddressSearch): Promise<string | null> {
  const { log, signal } = search;
  log("notice", `Initializing transport (${search.transportName}).`);
  for (let attempt = 0; !signal.aborted; attempt++) {
    const address = search.findBindAddress();
    if (address !== null) {
      log("notice", `The network interface [${address}] is now up.`);
      return address;
    }
    if (attempt === 0) {
      log(
        "warning",
        "No network interface has the address of this node or is in its network; waiting for one.",
      );
    }
    await delay(search.downcheckMs, undefined, { signal }).catch(() => undefined);
  }
  return null;
}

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
      warn(`bind token socket failed: ${strerrorWithNumber(error)}${addressOf(error)}`);
      if (retry > RETRIES) throw error;
      await wait(PAUSE_MS * retry);
    }
  }
}

/** The address that could not be bound, if Node reports it. */
function addressOf(error: unknown): string {
  const { address, port } = error as { readonly address?: unknown; readonly port?: unknown };
  return typeof address === "string" ? `: ${address} port ${port}` : "";
}
