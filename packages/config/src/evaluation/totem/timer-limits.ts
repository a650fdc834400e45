import type { ConfigError } from "../../config-error.ts";
import type { ReadonlyConfigMap } from "../../config-map.ts";
import { validationError } from "./totem-errors.ts";
import { NO_FAILURE_TIMEOUT, type TotemTimers } from "./totem-timers.ts";

export const MIN_TIMEOUT_MS = 30;
export const MIN_HOLD_MS = 14;
const MIN_FAILURE_TIMEOUT_MS = 200;

/** Checks the limits of the values that may change at run time (spec config 4.2). Returns null if all are valid. */
export function timerError(map: ReadonlyConfigMap, totem: TotemTimers): ConfigError | null {
  const tooShort = (name: string, valueMs: number, min = MIN_TIMEOUT_MS): ConfigError | null => {
    if (valueMs >= min) return null;
    const message = `${name} must be at least ${min} ms, but is ${valueMs} ms`;
    // A timeout that is not configured can be too short only because it is derived from one of these.
    const relatedKeys = ["totem.token_retransmit", "totem.token"];
    return validationError("timeout-too-short", message, {
      key: `totem.${name}`,
      value: String(valueMs),
      relatedKeys,
      min,
    });
  };
  const failureTimeoutError = (valueMs: number): ConfigError | null => {
    if (valueMs === NO_FAILURE_TIMEOUT) return null;
    return tooShort("failure_timeout", valueMs, MIN_FAILURE_TIMEOUT_MS);
  };
  return (
    tooShort("max_network_delay", totem.maxNetworkDelayMs) ??
    tooShort("token", totem.tokenTimeoutMs) ??
    tokenWarningError(totem.tokenWarningPercent) ??
    derivedRetransmitError(map, totem.tokenRetransmitMs) ??
    tooShort("token_retransmit", totem.tokenRetransmitMs) ??
    tooShort("hold", totem.holdMs, MIN_HOLD_MS) ??
    tooShort("join", totem.joinMs) ??
    tooShort("consensus", totem.consensusMs) ??
    consensusError(totem) ??
    tooShort("merge", totem.mergeMs) ??
    tooShort("downcheck", totem.downcheckMs) ??
    failureTimeoutError(totem.failureTimeoutMs)
  );
}

function tokenWarningError(percent: number): ConfigError | null {
  if (percent <= 100) return null;
  const message = `token_warning must be between 0 and 100, but is ${percent}`;
  return validationError("invalid-percentage", message, {
    key: "totem.token_warning",
    value: String(percent),
    min: 0,
    max: 100,
  });
}

function derivedRetransmitError(map: ReadonlyConfigMap, valueMs: number): ConfigError | null {
  const key = "totem.token_retransmit";
  if (valueMs >= MIN_TIMEOUT_MS || map.number(key, "u32") !== undefined) return null;
  const message = `token and token_retransmits_before_loss_const leave ${valueMs} ms between retransmits, but ${MIN_TIMEOUT_MS} ms are needed`;
  const relatedKeys = ["totem.token_retransmits_before_loss_const", "totem.token"];
  return validationError("retransmit-interval-too-short", message, {
    key,
    value: String(valueMs),
    relatedKeys,
    min: MIN_TIMEOUT_MS,
  });
}

function consensusError({ consensusMs, joinMs }: TotemTimers): ConfigError | null {
  if (consensusMs >= joinMs) return null;
  const message = `consensus must be at least as long as join (${joinMs} ms), but is ${consensusMs} ms`;
  return validationError("consensus-below-join", message, {
    key: "totem.consensus",
    value: String(consensusMs),
    relatedKeys: ["totem.join"],
    min: joinMs,
  });
}
