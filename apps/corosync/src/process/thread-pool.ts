import { access } from "node:fs";
import { setUsesThreadPool } from "@corosync/support/system";

/**
 * More than can hang at once, so that a thread is always left for the ring id. libuv gives name lookups at most half of
 * the threads. The log files take at most four, and stderr, the history and the flight data take one each.
 */
const POOL_THREADS = 16;
const SIZE_VARIABLE = "UV_THREADPOOL_SIZE";

/**
 * Starts Node's thread pool, and makes the node's files use it. The daemon has the pool to itself, and a thread of the
 * pool needs far less memory than a worker thread. Call this before anything else uses the pool, and before the
 * priority of the threads is set.
 */
export function reserveThreadPool(): void {
  const configured = process.env[SIZE_VARIABLE];
  process.env[SIZE_VARIABLE] = `${Math.max(POOL_THREADS, Number(configured) || 0)}`;
  // The first request starts the threads.
  access("/", () => undefined);
  // Child processes keep their usual size.
  if (configured === undefined) delete process.env[SIZE_VARIABLE];
  else process.env[SIZE_VARIABLE] = configured;
  setUsesThreadPool(true);
}
