import { totalmem } from "node:os";
import { TABLE_BYTES_MAX } from "./table.ts";

/**
 * The options of a store. The first state that a program opens in it sets them, or `openCluster` does. Later states may
 * leave them out, or repeat them.
 */
export interface StoreOptions {
  /**
   * The name of the store that holds the state. Default "default". Each store has its own log, voters and limit, so name
   * another only for states that need other options, or that belong to another application beside the same daemons.
   */
  readonly store?: string;
  /**
   * A directory for this member alone, which is created if necessary. A write is acknowledged once a majority has it on
   * disk, so it survives even if all members lose power at once. All members but learners must have a directory, or
   * none. With `false` the store is in memory, and is lost when its last member ends, unless it is on disk already.
   * Default: a directory under the `stateDirectory` of `openCluster` if the cluster has one, and otherwise `false`.
   */
  readonly storage?: string | false;
  /**
   * The ids of the nodes that vote. A write is acknowledged when it is on a majority of them, so a short list risks the
   * store on few machines. All programs should name the same ones. Default: those of the cluster's configuration.
   */
  readonly nodes?: readonly number[];
  /**
   * Makes this program a learner, unless it is a member already: it reads and writes like any other, but never votes,
   * counts as a copy or creates the store. It can end at any time at no cost, which suits tools and scripts.
   */
  readonly learner?: boolean;
  /**
   * Calls `recover` whenever the majority is lost. This risks the acknowledged writes that only the lost copies had, in
   * all states of the store.
   */
  readonly recover?: boolean;
  /**
   * The TCP port on which other members connect to this one, to get a store of more than 1 MB. The port is open only
   * until they have connected. With `false`, or when no connection can be made, the store goes through the ring, which
   * is slower. Default: any free port. Bun and Deno always use the ring.
   */
  readonly tcpPort?: number | false;
  /**
   * The memory that the store's entries may take, from 1 MiB to 1.5 GiB. The smallest value among the members counts.
   * Default: a quarter of what the machine or container has beyond 128 MiB, but at least 4 MiB and at most 1 GiB.
   */
  readonly maxStoreBytes?: number;
}

/** The checked options of a store. They keep this shape from the program's call to the store's thread. */
export type StoreSettings = Required<Omit<StoreOptions, "nodes" | "recover">> & {
  readonly nodes: readonly number[] | null;
};

export const DEFAULT_STORE = "default";
const MIB = 2 ** 20;
/** The rest of a table is for bookkeeping, which the limit does not refuse. */
const STORE_BYTES_MAX = 0.75 * TABLE_BYTES_MAX;

/**
 * @param directory the default of `storage`
 * @param open the settings with which the store is open already
 * @throws TypeError that names an option which is invalid, or differs from `open`
 */
export function storeSettings(
  options: StoreOptions,
  directory: string | undefined,
  open?: StoreSettings,
): StoreSettings {
  const {
    store = DEFAULT_STORE,
    learner = false,
    nodes = null,
    tcpPort = 0,
    maxStoreBytes = defaultBytes(),
  } = options;
  const { storage = !learner && (directory ?? false) } = options;
  const refusal = (text: string) => new TypeError(`The store "${store}": ${text}`);
  if (storage !== false && learner) throw refusal("storage cannot be combined with learner");
  if (nodes?.length === 0 || nodes?.every((nodeId) => Number.isInteger(nodeId) && nodeId > 0) === false)
    throw refusal(`nodes must list node ids, but is [${nodes}]`);
  if (!Number.isInteger(maxStoreBytes) || maxStoreBytes < MIB || maxStoreBytes > STORE_BYTES_MAX)
    throw refusal(
      `maxStoreBytes must be an integer from ${MIB} to ${STORE_BYTES_MAX}, but is ${maxStoreBytes}`,
    );
  const settings = { store, storage, learner, nodes, tcpPort, maxStoreBytes };
  if (open === undefined) return settings;
  // A store on disk, and a member that votes, promise more than was asked for.
  const asked = {
    ...options,
    storage: options.storage || undefined,
    learner: open.learner ? learner : undefined,
  };
  for (const key of ["storage", "learner", "nodes", "tcpPort", "maxStoreBytes"] as const) {
    if (asked[key] === undefined || `${asked[key]}` === `${open[key]}`) continue;
    const values = `is ${JSON.stringify(asked[key])}, but the store is open with ${JSON.stringify(open[key])}`;
    throw refusal(
      `${key} ${values}. Give all its states the same, or name another store in the option store.`,
    );
  }
  return open;
}

/** A member that catches up holds its old data, the new data and a part of the log at the same time. */
function defaultBytes(): number {
  const memoryBytes = Math.min(totalmem(), process.constrainedMemory?.() || Number.POSITIVE_INFINITY);
  return Math.min(1024, Math.max(4, Math.floor((memoryBytes / MIB - 128) / 4))) * MIB;
}
