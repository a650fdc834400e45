import { endProcessIfBlocked, exitWithoutWaiting } from "@corosync/support/system";

/** How long the last synchronous calls of the daemon may block, in seconds. */
export const BLOCKED_LIMIT_S = 5;

/** Ends the process, even while a name lookup, a log file or the state directory hangs. */
export function exitDaemon(code: number): never {
  // At the exit, Node writes its compile cache, and waits for the threads of a loaded service.
  return endProcessIfBlocked(BLOCKED_LIMIT_S, () => exitWithoutWaiting(code));
}
