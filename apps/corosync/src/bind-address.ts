import { setTimeout as delay } from "node:timers/promises";
import type { SubsystemLog } from "./logging/log-system.ts";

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
  for (let looks = 0; !signal.aborted; looks++) {
    const address = search.findBindAddress();
    if (address !== null) {
      log("notice", `The network interface [${address}] is now up.`);
      return address;
    }
    if (looks === 0) {
      log(
        "warning",
        "No network interface has the address of this node or is in its network; waiting for one.",
      );
    }
    await delay(search.downcheckMs, undefined, { signal }).catch(() => undefined);
  }
  return null;
}
