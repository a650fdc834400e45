/**
 * Ends a process although one of its threads hangs. `process.exit` waits for all worker threads and for Node's thread
 * pool, and neither a name lookup nor a write to a stalled disk can be cancelled.
 */
import { requireFfi } from "./ffi.ts";
import { hasFileThreadCalls } from "./file-threads.ts";

/** The names that Node gives to file calls and name lookups in its pool. */
const POOL_REQUEST = /^(FSReq|CloseReq|FileHandleCloseReq|GetAddrInfo|GetNameInfo)/;

/** Like `process.exit`, but does not wait for this thread's file calls and name lookups. */
export function exitWithoutWaiting(code: number): never {
  const mayHang =
    hasFileThreadCalls() || process.getActiveResourcesInfo().some((name) => POOL_REQUEST.test(name));
  if (mayHang) exitImmediately(code);
  process.exit(code);
}

/** Ends the process without running any more JavaScript. Where node:ffi is unusable, a signal replaces the exit code. */
export function exitImmediately(code: number): void {
  if (callLibc("_exit", code)) return;
  // Service managers count SIGTERM as a clean stop.
  const signal = code === 0 ? "SIGTERM" : "SIGKILL";
  process.removeAllListeners(signal);
  process.kill(process.pid, signal);
}

/**
 * Runs synchronous calls in a process that is about to end. If they block for `limitS` seconds, the kernel ends the
 * process with SIGALRM. Where node:ffi is unusable, there is no limit.
 */
export function endProcessIfBlocked<Result>(limitS: number, calls: () => Result): Result {
  callLibc("alarm", limitS);
  try {
    return calls();
  } finally {
    callLibc("alarm", 0);
  }
}

/** Returns false if the function cannot be called. */
function callLibc(name: "_exit" | "alarm", argument: number): boolean {
  try {
    const { functions } = requireFfi().dlopen(null, { [name]: { arguments: ["i32"], return: "void" } });
    functions[name]!(argument);
    return true;
  } catch {
    return false;
  }
}
