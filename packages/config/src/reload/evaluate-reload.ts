import { ConfigError } from "../config-error.ts";
import type { ConfigMap } from "../config-map.ts";
import type { Configuration } from "../evaluation/configuration.ts";
import type { ConfigEnvironment } from "../evaluation/environment.ts";
import { assembleConfiguration, readingWarnings } from "../evaluation/evaluate.ts";
import { type LogSettings, readLogging } from "../evaluation/logging.ts";
import { readCrypto } from "../evaluation/totem/crypto-settings.ts";
import { rereadRing } from "../evaluation/totem/read-totem.ts";
import { validateTotem } from "../evaluation/totem/totem-validation.ts";

/** The step at which a reload failed; the C daemon's log tells them apart (spec config 8). */
export type ReloadStage = "interfaces" | "crypto" | "validation";

/** The result of an evaluation for a running daemon. */
export type ReloadEvaluation =
  | {
      readonly configuration: Configuration;
      /** The reason why the previous log settings are kept, or null if the new ones apply. */
      readonly loggingError: ConfigError | null;
    }
  | { readonly configuration: null; readonly stage: ReloadStage; readonly error: ConfigError };

/**
 * Evaluates a map for a running daemon, in the order of the C daemon's reload (spec config 8, steps 7 to 11). Startup
 * steps are not repeated, so the system section stays as it was.
 * @param map receives the keys that evaluation derives; keys that cannot change must have their previous values
 * @param pingTokenTimeoutMs the token timeout from which knet's ping times are derived; by default the one in the map
 */
export function evaluateReload(
  map: ConfigMap,
  environment: ConfigEnvironment,
  running: Configuration,
  pingTokenTimeoutMs?: number,
): ReloadEvaluation {
  let stage: ReloadStage = "interfaces";
  try {
    const { draft, totem } = rereadRing(map, environment, pingTokenTimeoutMs);
    stage = "crypto";
    const crypto = readCrypto(draft, running.system.stateDirectory);
    stage = "validation";
    validateTotem(draft, totem);
    const { logging, error } = logSettings(map, environment, running);
    const warnings = readingWarnings(draft);
    return {
      configuration: assembleConfiguration({ draft, crypto, totem }, logging, running.system, warnings),
      loggingError: error,
    };
  } catch (error) {
    if (!(error instanceof ConfigError)) throw error;
    return { configuration: null, stage, error };
  }
}

function logSettings(
  map: ConfigMap,
  environment: ConfigEnvironment,
  running: Configuration,
): { logging: LogSettings; error: ConfigError | null } {
  try {
    return { logging: readLogging(map, environment), error: null };
  } catch (error) {
    if (!(error instanceof ConfigError)) throw error;
    return { logging: running.logging, error };
  }
}
