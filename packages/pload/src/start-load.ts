/** Keys of the map that start a load. */
export const COUNT_KEY = "pload.count";
export const SIZE_KEY = "pload.size";
export const START_KEY = "pload.start";
/** The value that `START_KEY` must have. */
export const START_WORDS = "i_totally_understand_pload_will_crash_my_cluster_and_kill_corosync_on_exit";

/** The map's client through which a load is started: `cluster.cmap`. */
export interface LoadMap {
  /** Sets a number. */
  set(key: string, type: "u32", value: number, signal?: AbortSignal): Promise<void>;
  /** Sets a text. */
  set(key: string, type: "str", value: string, signal?: AbortSignal): Promise<void>;
}

/** Options that set the number and size of the messages in a load test. */
export interface LoadOptions {
  /** The number of messages to count, from all nodes together. The default is 1,500,000. */
  readonly count?: number;
  /** The size of each message in bytes, up to 1 MiB. The default is 300. */
  readonly bytes?: number;
  /** Aborts the wait for the daemon's response. A load test that has already been requested continues. */
  readonly signal?: AbortSignal;
}

/**
 * Starts a load on every node of the ring by setting the same keys as `test/ploadstart` in the sources of C Corosync.
 * Resolves when the load has been requested. When the load ends, the node of this map and all C nodes exit with status
 * 99. The other nodes log the result and keep running.
 *
 * @throws the errors of the map's client; the signal's reason when it aborts
 */
export async function startLoad(map: LoadMap, options: LoadOptions = {}): Promise<void> {
  const { count, bytes, signal } = options;
  if (count !== undefined) await map.set(COUNT_KEY, "u32", count, signal);
  if (bytes !== undefined) await map.set(SIZE_KEY, "u32", bytes, signal);
  await map.set(START_KEY, "str", START_WORDS, signal);
}
