import { checkArgument, checkOptions, FUNCTION, type OptionSchemas, STRING } from "@corosync/support";
import { ConfigError } from "../config-error.ts";
import { ConfigMap, type ReadonlyConfigMap } from "../config-map.ts";
import type { Configuration } from "../evaluation/configuration.ts";
import { evaluate } from "../evaluation/evaluate.ts";
import { findAll, MAX_FINDINGS, unreadableFileFinding } from "../findings/find-all.ts";
import type { Finding, StartFault } from "../findings/finding.ts";
import { parseWithErrors } from "../parser/parse-configuration.ts";
import { hostAccounts } from "./account-database.ts";
import { readConfigurationFiles } from "./configuration-files.ts";
import { libqbWarnings } from "./libqb.ts";
import { environmentFor, LOAD_OPTIONS, type LoadConfigOptions } from "./load-config.ts";
import { sbdWarnings } from "./sbd.ts";

/** Options of `checkFile`. */
export interface CheckFileOptions extends LoadConfigOptions {
  /**
   * Called to add the problems that the calling daemon would report at startup about an otherwise valid configuration.
   * `checkFile` includes the returned problems in its findings.
   * @param configuration the result of evaluating `map`, or null if the file has errors
   */
  readonly startFaults?: (
    map: ReadonlyConfigMap,
    configuration: Configuration | null,
  ) => readonly StartFault[];
  /**
   * The root directory under which `checkFile` reads `etc` and `proc`, to detect the fencing daemon sbd and the
   * settings of libqb. Defaults to `/`.
   */
  readonly hostRoot?: string;
}

const CHECK_OPTIONS: OptionSchemas<CheckFileOptions> = {
  ...LOAD_OPTIONS,
  startFaults: FUNCTION,
  hostRoot: STRING,
};

/**
 * Checks a corosync.conf for this machine, and returns its errors, warnings and notes, at most 100 in all. Unlike
 * `loadConfig`, this function continues after an error where it can. It resolves host names, but changes nothing on the
 * machine.
 * @example
 * ```ts
 * import { checkFile } from "@corosync/config";
 *
 * for (const { severity, line, text } of await checkFile("/etc/corosync/corosync.conf"))
 *   console.log(`${severity} on line ${line}: ${text}`);
 * ```
 */
export async function checkFile(path: string, options: CheckFileOptions = {}): Promise<readonly Finding[]> {
  checkArgument("path", path, STRING);
  checkOptions(options, CHECK_OPTIONS);
  try {
    const files = readConfigurationFiles(path, options.content);
    const accounts = options.accounts ?? (await hostAccounts(files, { maxErrors: MAX_FINDINGS }));
    const { map, errors } = parseWithErrors(files, accounts, MAX_FINDINGS);
    if (map === null) {
      const noKeys = new ConfigMap();
      return findAll(files, noKeys, errors, await environmentFor(noKeys, options));
    }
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
