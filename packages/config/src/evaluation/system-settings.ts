import type { CryptoLibrary } from "@corosync/crypto";
import { SYSTEM_DEFAULTS } from "@corosync/support/defaults";
import { INTEGER_RANGES } from "../catalogue/catalogue-key.ts";
import { ConfigError } from "../config-error.ts";
import type { ReadonlyConfigMap } from "../config-map.ts";
import { SIGNED_DECIMAL } from "../parser/values.ts";
import type { ConfigEnvironment } from "./environment.ts";

/** The system section (spec config 2.5). */
export interface SystemSettings {
  readonly stateDirectory: string;
  /**
   * Directory for IPC sockets in the file system instead of abstract names, or null
   * (`system.ipc_socket_dir`, not a key of the C daemon).
   */
  readonly ipcSocketDirectory: string | null;
  /**
   * The most MiB of events that may be queued for all clients; 0 leaves it to the size of the memory
   * (`system.ipc_backlog_limit`, not a key of the C daemon).
   */
  readonly ipcBacklogMebibytes: number;
  /** What encrypts the ring's packets (`system.crypto_library`, not a key of the C daemon). */
  readonly cryptoLibrary: CryptoLibrary;
  readonly realtimeScheduling: boolean;
  /** The nice value of the process group, or one end of its range. Null means that it is not set. */
  readonly priority: number | "max" | "min" | null;
  readonly moveToRootCgroup: "yes" | "no" | "auto";
}

const AUTOMATIC_BACKLOG_LIMIT = 0;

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
