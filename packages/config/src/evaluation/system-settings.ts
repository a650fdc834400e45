import type { CryptoLibrary } from "@corosync/crypto";
import { SYSTEM_DEFAULTS } from "@corosync/support/defaults";
import { INTEGER_RANGES } from "../catalogue/catalogue-key.ts";
import { ConfigError } from "../config-error.ts";
import type { ReadonlyConfigMap } from "../config-map.ts";
import { SIGNED_DECIMAL } from "../parser/values.ts";
import type { ConfigEnvironment } from "./environment.ts";

/** The settings of the `system` section of corosync.conf, with defaults applied (spec config 2.5). */
export interface SystemSettings {
  readonly stateDirectory: string;
  /**
   * The directory in which the daemon creates the socket files for its clients, or null to use Linux's abstract socket
   * names. This is `system.ipc_socket_dir`, a key that C Corosync does not have.
   */
  readonly ipcSocketDirectory: string | null;
  /**
   * The maximum size of the unread events that the daemon queues for all its clients together, in MiB. With 0, the
   * limit is derived from the size of the memory. This is `system.ipc_backlog_limit`, a key that C Corosync does not
   * have.
   */
  readonly ipcBacklogMebibytes: number;
  /**
   * The library that encrypts the ring's packets. This is `system.crypto_library`, a key that C Corosync does not have.
   */
  readonly cryptoLibrary: CryptoLibrary;
  readonly realtimeScheduling: boolean;
  /**
   * The nice value of the daemon's process group, or "max" or "min" for the highest or lowest priority. Null if
   * `system.priority` is not set.
   */
  readonly priority: number | "max" | "min" | null;
  readonly moveToRootCgroup: "yes" | "no" | "auto";
}

const AUTOMATIC_BACKLOG_LIMIT = 0;

/**
 * Whether a corosync.conf lets other nodes replace that file and the authkey. This is `system.accept_remote_config`, a
 * key that C Corosync does not have.
 */
export function acceptsRemoteConfig(map: ReadonlyConfigMap): boolean {
  return map.string("system.accept_remote_config") === "yes";
}

/** The directory of everything the daemon keeps: the configured one, or the environment's. */
export function readStateDirectory(map: ReadonlyConfigMap, environment: ConfigEnvironment): string {
  return map.string("system.state_dir") ?? environment.defaultStateDirectory;
}

/** @throws ConfigError of step "state-directory" when the directory cannot be worked in */
export function checkStateDirectory(directory: string, environment: ConfigEnvironment): void {
  const reason = environment.checkDirectory(directory);
  if (reason === null) return;
  throw new ConfigError(
    "state-directory",
    "inaccessible-state-directory",
    `Cannot use the state directory ${directory}: ${reason}`,
    { key: "system.state_dir", value: directory },
  );
}

/**
 * Reads the system section. The parser has checked all its values except `priority`.
 * @param testOnly leaves the priority unchecked, as `corosync -t` does (spec config 3.1)
 * @throws ConfigError of step "system"
 */
export function readSystem(
  map: ReadonlyConfigMap,
  environment: ConfigEnvironment,
  testOnly: boolean,
): SystemSettings {
  const cgroup = map.string("system.move_to_root_cgroup");
  return {
    stateDirectory: readStateDirectory(map, environment),
    ipcSocketDirectory: map.string("system.ipc_socket_dir") || null,
    ipcBacklogMebibytes: map.number("system.ipc_backlog_limit", "u32") ?? AUTOMATIC_BACKLOG_LIMIT,
    cryptoLibrary:
      (map.string("system.crypto_library") ?? SYSTEM_DEFAULTS.crypto_library) === "noble"
        ? "noble"
        : "openssl",
    realtimeScheduling: (map.string("system.sched_rr") ?? SYSTEM_DEFAULTS.sched_rr) === "yes",
    priority: priority(map.string("system.priority"), testOnly),
    moveToRootCgroup:
      cgroup === "yes" || cgroup === "no" || cgroup === "auto" ? cgroup : SYSTEM_DEFAULTS.move_to_root_cgroup,
  };
}

function priority(word: string | undefined, testOnly: boolean): SystemSettings["priority"] {
  if (word === undefined) return null;
  if (word === "max" || word === "min") return word;
  // C's strtol reads an empty text as 0.
  if (word === "") return 0;
  const value = Number(word);
  const { min, max } = INTEGER_RANGES.i32;
  if (SIGNED_DECIMAL.test(word) && value >= min && value <= max) return value;
  if (testOnly) return null;
  throw new ConfigError(
    "system",
    "invalid-priority",
    `priority must be a 32-bit integer, max or min, but is "${word}"`,
    {
      key: "system.priority",
      value: word,
    },
  );
}
