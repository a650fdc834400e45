import {
  BOOLEAN,
  checkArgument,
  checkOptions,
  expecting,
  OBJECT,
  type OptionSchemas,
  STRING,
  STRING_OR_BYTES,
} from "@corosync/support";
import { ConfigError } from "../config-error.ts";
import type { ConfigMap, ReadonlyConfigMap } from "../config-map.ts";
import type { ConfigEnvironment } from "../evaluation/environment.ts";
import { type Evaluation, type EvaluationOptions, evaluate } from "../evaluation/evaluate.ts";
import { type LogSettings, readLogging } from "../evaluation/logging.ts";
import type { AccountLookup } from "../parser/accounts.ts";
import { parseConfiguration } from "../parser/parse-configuration.ts";
import { hostAccounts } from "./account-database.ts";
import { readConfigurationFiles } from "./configuration-files.ts";
import { type HostOptions, hostEnvironment, hostEnvironmentNow } from "./host-environment.ts";
import { hostFiles } from "./host-files.ts";

/** Options of `loadConfig`. Properties that are left out are taken from this machine. */
export interface LoadConfigOptions extends HostOptions, EvaluationOptions {
  readonly accounts?: AccountLookup;
  /**
   * The content of corosync.conf, to use instead of reading the file. The directory `uidgid.d` next to the given path
   * is still read.
   */
  readonly content?: string | Uint8Array;
  /**
   * If true, accepts a file that may be meant for another host, and evaluates it for the first node of its nodelist.
   * Log files, the key file, the state directory and the fencing daemon sbd are not checked. Host names are still
   * resolved on this machine. Defaults to false.
   */
  readonly anyHost?: boolean;
}

export const LOAD_OPTIONS: OptionSchemas<LoadConfigOptions> = {
  content: STRING_OR_BYTES,
  anyHost: BOOLEAN,
  testOnly: BOOLEAN,
  allowUnresolved: BOOLEAN,
  accounts: OBJECT,
  defaultKeyFile: STRING,
  defaultStateDirectory: STRING,
  currentStateDirectory: STRING,
  startDirectory: STRING,
  hostName: STRING,
  interfaces: expecting("a list", Array.isArray),
  nameService: OBJECT,
};

/**
 * Reads a corosync.conf, validates it for this machine, and applies the defaults. This function resolves host names,
 * but changes nothing on the machine.
 * @returns the configuration, or the file's first error with the settings that are needed to log it. An invalid or
 *   unreadable file does not reject the promise.
 * @example
 * ```ts
 * import { loadConfig } from "@corosync/config";
 *
 * const { configuration, error } = await loadConfig("/etc/corosync/corosync.conf");
 * if (configuration === null) console.error(error.message);
 * else console.log(configuration.nodeId, configuration.totem.tokenTimeoutMs);
 * ```
 */
export async function loadConfig(path: string, options: LoadConfigOptions = {}): Promise<Evaluation> {
  checkArgument("path", path, STRING);
  checkOptions(options, LOAD_OPTIONS);
  try {
    const files = readConfigurationFiles(path, options.content);
    const map = parseConfiguration(files, options.accounts ?? (await hostAccounts(files)));
    const environment = await environmentFor(map, options);
    return evaluate(map, environment, options);
  } catch (error) {
    if (!(error instanceof ConfigError)) throw error;
    return { configuration: null, error, logging: null, warnings: [] };
  }
}

/** The parsed configuration files, and the environment in which to evaluate them. */
export interface ConfigurationReading {
  readonly files: ConfigMap;
  readonly environment: ConfigEnvironment;
}

/**
 * Reads the files for a running daemon. The caller evaluates the result. It is synchronous where it can be, so that a
 * reload takes effect before the next message is delivered, as in C.
 * @returns a promise if names of hosts, users or groups have to be resolved
 * @throws ConfigError of step "file", or rejects with it
 */
export function readConfiguration(
  path: string,
  options: Omit<LoadConfigOptions, "anyHost"> = {},
): ConfigurationReading | Promise<ConfigurationReading> {
  const contents = readConfigurationFiles(path, options.content);
  const parse = (accounts: AccountLookup) => {
    const files = parseConfiguration(contents, accounts);
    const environment = hostEnvironmentNow(files, options);
    if (environment !== null) return { files, environment };
    return hostEnvironment(files, options).then((resolved) => ({ files, environment: resolved }));
  };
  const accounts = options.accounts ?? hostAccounts(contents);
  return accounts instanceof Promise ? accounts.then(parse) : parse(accounts);
}

/** A host that has every file that the configuration names. Its key is as long as one from `corosync-keygen`. */
export const ASSUMED_FILES: Partial<ConfigEnvironment> = {
  checkLogFile: () => null,
  checkDirectory: () => null,
  readKeyFile: () => ({ lengthBytes: 256 }),
};

/** Returns the environment of this machine, or with `anyHost` one that suits any file. */
export async function environmentFor(
  map: ReadonlyConfigMap,
  options: LoadConfigOptions,
): Promise<ConfigEnvironment> {
  const environment = await hostEnvironment(map, options);
  return options.anyHost ? { ...environment, ...ASSUMED_FILES, isFirstNode: true } : environment;
}

/**
 * Evaluates the keys under `logging.` for this machine; others do not matter.
 * @throws ConfigError of step "logging"
 */
export function readLogSettings(map: ReadonlyConfigMap): LogSettings {
  return readLogging(map, hostFiles);
}
