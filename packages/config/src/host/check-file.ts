import { checkArgument, checkOptions, FUNCTION, type OptionSchemas, STRING } from "@corosync/support";
import { ConfigError } from "../config-error.ts";
import type { ReadonlyConfigMap } from "../config-map.ts";
import type { Configuration } from "../evaluation/configuration.ts";
import { evaluate } from "../evaluation/evaluate.ts";
import { findAll, unreadableFileFinding } from "../findings/find-all.ts";
import type { Finding, StartFault } from "../findings/finding.ts";
import { parseConfiguration } from "../parser/parse-configuration.ts";
import { hostAccounts } from "./account-database.ts";
import { readConfigurationFiles } from "./configuration-files.ts";
import { libqbWarnings } from "./libqb.ts";
import { environmentFor, LOAD_OPTIONS, type LoadConfigOptions } from "./load-config.ts";
import { sbdWarnings } from "./sbd.ts";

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

/**
 * Returns all findings about a configuration file on this machine. Names are resolved, and nothing is changed.
 */
export async function checkFile(path: string, options: CheckFileOptions = {}): Promise<readonly Finding[]> {
  checkArgument("path", path, STRING);
  checkOptions(options, CHECK_OPTIONS);
  try {
    const files = readConfigurationFiles(path, options.content);
    const errors: ConfigError[] = [];
    const accounts = options.accounts ?? (await hostAccounts(files, { skipsErrors: true }));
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
