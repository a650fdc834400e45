import { BOOLEAN, checkOptions, expecting, type OptionSchemas } from "@corosync/support";
import * as v from "valibot";
import { LIMIT_BYTES } from "./store-limits.ts";

/**
 * The options of the store, which holds all maps that a program opens on one cluster object. The program's first map
 * sets these options, unless `openCluster` has already set them. Later maps may omit the options or repeat the same
 * values.
 */
export interface StoreOptions {
  /**
   * The name of the store. A cluster object can have only one store. On a host that runs a daemon, different names keep
   * the stores of different applications apart. Defaults to "default".
   */
  readonly store?: string;
  /**
   * The directory in which this program keeps its copy of the store. The directory is created if necessary, and must
   * not be shared with another program. A write is acknowledged once a majority has it on disk, so the write survives
   * even if all members lose power at once. Either all members have a directory or none has, not counting learners.
   *
   * With `false`, the copy is kept in a temporary file, and the store is lost when its last member ends. `false` has no
   * effect if this program has already opened the store with a directory.
   *
   * Defaults to a directory under the `stateDirectory` of `openCluster` if the cluster has one. Otherwise the program's
   * first map must give this option, unless the program is a learner. Only a cluster for development or for tests, from
   * `openCluster()` or `openTestCluster`, defaults to `false`. An explicit `undefined`, such as an environment variable
   * that is not set, never selects a temporary file.
   */
  readonly storage?: string | false;
  /**
   * The ids of the voting nodes. A write is acknowledged once a majority of these nodes has it, so a short list makes
   * the data depend on few machines. All programs should give the same list. Defaults to the nodes in the cluster's
   * configuration.
   *
   * A store with `storage` is created only when a program has opened it on each of these nodes.
   */
  readonly nodes?: readonly number[];
  /**
   * If true, this program joins the store as a learner. A learner reads and writes like any other member, but never
   * votes, never counts as a copy, and never creates the store. A learner can therefore exit at any time without
   * affecting the other members, which suits tools and scripts. The option has no effect if this program is already a
   * full member. Defaults to false.
   */
  readonly learner?: boolean;
  /**
   * If true, the store calls `Replication.recover` automatically whenever the copies of a majority are lost.
   * Acknowledged writes that only the lost copies had are then discarded, in all maps of the store. Defaults to false.
   */
  readonly recover?: boolean;
  /**
   * The TCP port on which this member sends the store to a member that is catching up, if more than 1 MiB has to be
   * sent. The port is open only until that member has connected. With `false`, or if no connection can be made, the
   * data goes through the ring, which is slower. Bun and Deno always use the ring. Defaults to any free port.
   */
  readonly tcpPort?: number | false;
  /**
   * The size limit of a newly created store, in bytes on disk; at least 1 MiB. If the members that create the store
   * give different values, the smallest is used. After that, only `setLimit` changes the limit. Defaults to 1 GiB, or
   * less if the volume is too small for that.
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
  // The name is sent as UTF-8, in which all lone surrogates are the same character.
  store: expecting(
    "a string without lone surrogates",
    (name) => typeof name === "string" && name.isWellFormed(),
  ),
  storage: v.message(
    v.union([v.pipe(v.string(), v.nonEmpty()), v.literal(false)]),
    "the path of a directory, or false for temporary data",
  ),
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
