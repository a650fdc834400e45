import {
  ConfigError,
  type ConfigErrorCode,
  type ConfigErrorDetails,
  PARSE_ERROR_PREFIX,
} from "../../config-error.ts";

/** Creates an error of the step "totem". */
export function totemError(
  code: ConfigErrorCode,
  summary: string,
  details: ConfigErrorDetails,
  prefix = "",
): ConfigError {
  return new ConfigError("totem", code, summary, details, prefix);
}

/** Creates an error of the step "validation". */
export function validationError(
  code: ConfigErrorCode,
  summary: string,
  details: ConfigErrorDetails = {},
): ConfigError {
  return new ConfigError("validation", code, summary, details, PARSE_ERROR_PREFIX);
}
