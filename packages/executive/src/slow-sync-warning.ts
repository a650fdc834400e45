import type { ServiceEngine } from "@corosync/engine";
import type { ExecutiveLog } from "./rare-log.ts";
import type { SetTimer } from "./service-timers.ts";
import { LAST_ROUND_ID, type SyncEngine } from "./sync-engine.ts";

/** A synchronization is logged when it has lasted this long, and then at doubling intervals up to the maximum. */
const FIRST_WARNING_MS = 10_000;
const INTERVAL_MAX_MS = 600_000;

interface Environment {
  readonly log: ExecutiveLog;
  readonly nowMs: () => number;
  readonly setTimer: SetTimer;
}

/**
 * Logs what a synchronization that has just begun is waiting for, if it takes long.
 * @returns a function that ends the warnings
 */
export function warnOfSlowSync(
  sync: SyncEngine,
  engines: readonly ServiceEngine[],
  { log, nowMs, setTimer }: Environment,
): () => void {
  const startMs = nowMs();
  let delayMs = FIRST_WARNING_MS;
  const warn = (): void => {
    const { awaited } = sync;
    if (awaited === null) return;
    const { service, nodeIds } = awaited;
    const seconds = Math.round((nowMs() - startMs) / 1000);
    const nodes = `${nodeIds.length === 1 ? "node" : "nodes"} ${nodeIds.join(", ")}`;
    log(
      "SYNC",
      "warning",
      `Service synchronization has held up all messages for ${seconds} s, and is still waiting for ${describeRound(service, engines)} on ${nodes}. Check the log on ${nodes}.`,
    );
    delayMs = Math.min(2 * delayMs, INTERVAL_MAX_MS);
    cancelTimer = setTimer(delayMs, warn);
  };
  let cancelTimer = setTimer(delayMs, warn);
  return () => cancelTimer();
}

function describeRound(service: number | null, engines: readonly ServiceEngine[]): string {
  if (service === null) return "the list of services";
  const engine = engines.find(({ id, sync }) => id === service && sync !== null);
  if (engine !== undefined) return `the service ${engine.name}`;
  return service === LAST_ROUND_ID ? "the last round" : `the service with id ${service}`;
}
