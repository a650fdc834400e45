import { setTimeout as delay } from "node:timers/promises";
import type { ConfigError } from "@corosync/config";

const RETRY_MS = 1000;

/**
 * Evaluates a file without a nodelist again until this host has an address in the network of its `bindnetaddr`. Such a
 * node cannot form a ring of one meanwhile, as others do, because its address and usually its id are still unknown.
 * @param load reads the file again, so a mistyped network can be corrected during the wait
 * @returns the first evaluation that succeeds or has another error, or null if `stop` aborts the wait
 */
export async function waitForNetwork<Loaded extends { readonly error: ConfigError | null }>(
  first: Loaded,
  load: () => Promise<Loaded>,
  warn: (text: string) => void,
  stop: AbortSignal,
): Promise<Loaded | null> {
  let loaded = first;
  let lastWarning: string | null = null;
  while (loaded.error?.code === "no-matching-interface") {
    const text = `Waiting for an address in the network of bindnetaddr ${loaded.error.details.value}, which this host does not have. Check the file and the interfaces.`;
    if (text !== lastWarning) warn(text);
    lastWarning = text;
    await delay(RETRY_MS, null, { signal: stop }).catch(() => undefined);
    if (stop.aborted) return null;
    loaded = await load();
  }
  return loaded;
}
