import {
  BOOLEAN,
  checkArgument,
  checkOptions,
  expecting,
  FUNCTION,
  OBJECT,
  type OptionSchemas,
  STRING,
  STRING_OR_BYTES,
} from "@corosync/support";
import { ConfigError } from "../config-error.ts";
import type { ConfigMap, ReadonlyConfigMap } from "../config-map.ts";
import type { Configuration } from "../evaluation/configuration.ts";
import type { ConfigEnvironment } from "../evaluation/environment.ts";
import { type Evaluation, type EvaluationOptions, evaluate } from "../evaluation/evaluate.ts";
import { type LogSettings, readLogging } from "../evaluation/logging.ts";
import { findAll, unreadableFileFinding } from "../findings/find-all.ts";
import type { Finding, StartFault } from "../findings/finding.ts";
import type { AccountLookup } from "../parser/accounts.ts";
import { parseConfiguration } from "../parser/parse-configuration.ts";
import { hostAccounts } from "./account-database.ts";
import { readConfigurationFiles } from "./configuration-files.ts";
import { type HostOptions, hostEnvironment, hostEnvironmentNow } from "./host-environment.ts";
import { hostFiles } from "./host-files.ts";
import { libqbWarnings } from "./libqb.ts";
import { sbdWarnings } from "./sbd.ts";

/** Options of `loadConfig`. Properties that are left out are taken from this machine. */
export interface LoadConfigOptions extends HostOptions, EvaluationOptions {
  readonly accounts?: AccountLookup;
  /** The text or bytes to use instead of those of the file. `uidgid.d` is still read from beside it. */
  readonly content?: string | Uint8Array;
  /**
   * Accepts a file that may be meant for another host. The file is evaluated for its first node.
   * Log files, the key file, the state directory and sbd are not checked. Host names are still resolved here.
   */
  readonly anyHost?: boolean;
}

const LOAD_OPTIONS: OptionSchemas<LoadConfigOptions> = {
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
 * Reads and evaluates a configuration file on this machine. Names are resolved, and nothing is changed.
 * @returns the configuration, or the first error of the file with what is needed to report it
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
 * Reads the files synchronously for a running daemon. The caller evaluates the result.
 * @returns a promise if names of hosts, users or groups have to be resolved
 * @throws ConfigError of step "file", or rejects with it
 */
export function readConfiguration(
  path: string,
  options: LoadConfigOptions = {},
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

/** Options of `checkFile`. */
export interface CheckFileOptions extends LoadConfigOptions {
  /**
   * Returns the problems that the calling daemon would report at startup about an otherwise valid configuration.
   * @param configuration the result of evaluating the map, or null if it has errors
   */
  readonly startFaults?: (
    map: ReadonlyConfigMap,
    configuration: Configuration | null,
  ) => readonly StartFault[];
  /** The directory in whose `etc` and `proc` to look for sbd and libqb's settings. The default is `/`. */
  readonly hostRoot?: string;
}

const CHECK_OPTIONS: OptionSchemas<CheckFileOptions> = {
  ...LOAD_OPTIONS,
  startFaults: FUNCTION,
  hostRoot: STRING,
};

/** A host that has every file that the configuration names. Its key is as long as one from `corosync-keygen`. */
export const ASSUMED_FILES: Partial<ConfigEnvironment> = {
  checkLogFile: () => null,
  enterDirectory: () => null,
  readKeyFile: () => ({ lengthBytes: 256 }),
};

async function environmentFor(
  map: ReadonlyConfigMap,
  options: LoadConfigOptions,
): Promise<ConfigEnvironment> {
  const environment = await hostEnvironment(map, options);
  return options.anyHost ? { ...environment, ...ASSUMED_FILES, isFirstNode: true } : environment;
}

/**
 * Returns all findings about a configuration file on this machine. Names are resolved, and nothing is changed.
 */
export async function checkFile(path: string, options: CheckFileOptions = {}): Promise<readonly Finding[]> {
  checkArgument("path", path, STRING);
  checkOptions(options, CHECK_OPTIONS);
  try {
    const files = readConfigurationFiles(path, options.content);
    const errors: ConfigError[] = [];
    const skipsErrors = true;
    const accounts = options.accounts ?? (await hostAccounts(files, skipsErrors));
    const map = parseConfiguration(files, accounts, (error) => errors.push(error));
    const environment = await environmentFor(map, options);
    const { configuration } = evaluate(map.copy(), environment);
    const validConfiguration = errors.length === 0 ? configuration : null;
    const startFaults = options.startFaults?.(map, validConfiguration) ?? [];
    const hostFaults = options.anyHost
      ? []
      : [...(await sbdWarnings(map, options.hostRoot)), ...(await libqbWarnings(map, options.hostRoot))];
    return findAll(files, map, errors, environment, [...startFaults, ...hostFaults]);
  } catch (error) {
    if (!(error instanceof ConfigError)) throw error;
    return [unreadableFileFinding(error, path)];
  }
}

/**
 * Evaluates the keys under `logging.` for this machine; others do not matter.
 * @throws ConfigError of step "logging"
 */
export function readLogSettings(map: ReadonlyConfigMap): LogSettings {
  return readLogging(map, hostFiles);
}
