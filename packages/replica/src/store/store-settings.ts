import { BOOLEAN, checkOptions, type OptionSchemas, STRING } from "@corosync/support";
import * as v from "valibot";
import { LIMIT_BYTES } from "./store-limits.ts";

/**
 * The options of a store. The first map that a program opens sets them, or `openCluster` does. Later maps may leave them
 * out, or repeat them.
 */
export interface StoreOptions {
  /**
   * The name of the store. Default "default". A cluster object has one store; beside a daemon, a name keeps it apart from
   * the stores of other applications.
   */
  readonly store?: string;
  /**
   * A directory for this member alone, which is created if necessary. A write is acknowledged once a majority has it on
   * disk, so it survives even if all members lose power at once. All members but learners must have a directory, or
   * none. With `false` the store is in a temporary file, and is lost when its last member ends, unless it has a directory
   * already. Default: a directory under the `stateDirectory` of `openCluster` if the cluster has one, and otherwise `false`.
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
   * all maps of the store.
   */
  readonly recover?: boolean;
  /**
   * The TCP port on which other members connect to this one, to get a store of more than 1 MB. The port is open only
   * until they have connected. With `false`, or when no connection can be made, the store goes through the ring, which
   * is slower. Default: any free port. Bun and Deno always use the ring.
   */
  readonly tcpPort?: number | false;
  /**
   * The bytes on disk that the entries of a new store may take, at least 1 MiB. The smallest value among the members that
   * create the store counts; afterwards only `setLimit` changes it. Default: 1 GiB, or as much as the volume allows.
   */
  readonly maxStoreBytes?: number;
}

/** The checked options of a store. They keep this shape from the program's call to the store's thread. */
export type StoreSettings = Required<Omit<StoreOptions, "nodes" | "recover" | "maxStoreBytes">> & {
  readonly nodes: readonly number[] | null;
  readonly maxStoreBytes: number | null;
};

const integerFrom = (least: number, most: number) =>
  v.pipe(v.number(), v.integer(), v.minValue(least), v.maxValue(most));

export const STORE_OPTIONS: OptionSchemas<StoreOptions> = {
  store: STRING,
  storage: v.message(v.union([v.pipe(v.string(), v.nonEmpty()), v.literal(false)]), "a path or false"),
  nodes: v.message(v.pipe(v.array(integerFrom(1, 2 ** 32 - 1)), v.nonEmpty()), "a list of node ids"),
  learner: BOOLEAN,
  recover: BOOLEAN,
  tcpPort: v.message(v.union([integerFrom(0, 65535), v.literal(false)]), "a port from 0 to 65535 or false"),
  maxStoreBytes: LIMIT_BYTES,
};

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
  checkOptions(options, STORE_OPTIONS);
  const { store = "default", learner = false, nodes = null, tcpPort = 0, maxStoreBytes = null } = options;
  const { storage = !learner && (directory ?? false) } = options;
  if (storage !== false && learner) throw new TypeError("storage cannot be combined with learner");
  if (open === undefined) return { store, storage, learner, nodes, tcpPort, maxStoreBytes };
  // A store on disk, and a member that votes, promise more than was asked for.
  const asked = {
    ...options,
    storage: options.storage || undefined,
    learner: open.learner ? learner : undefined,
  };
  for (const key of ["store", "storage", "learner", "nodes", "tcpPort", "maxStoreBytes"] as const) {
    if (asked[key] === undefined || `${asked[key]}` === `${open[key]}`) continue;
    const values = `is ${JSON.stringify(asked[key])}, but the store is open with ${JSON.stringify(open[key])}`;
    throw new TypeError(
      `${key} ${values}. A cluster object has one store, so open all its maps with the same store options.`,
    );
  }
  return open;
}
