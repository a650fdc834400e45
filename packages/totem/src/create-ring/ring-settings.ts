import { defaultHoldMs } from "@corosync/support/defaults";
import { SORT_QUEUE_SLOTS } from "../ring/packet-store.ts";
import {
  NO_FAILURE_TIMEOUT,
  type TotemConfig,
  type TotemSettings,
  totemConfig,
  UNSCALED,
} from "../ring/totem-config.ts";

const U32_MAX = 0xffffffff;
/** Corosync's minimum timeout (spec totem section 5). */
const TIMEOUT_MIN_MS = 30;
/** A shorter failure timeout leaves no room to repeat a lost probe. */
const FAILURE_TIMEOUT_MIN_MS = 200;

/** The names of the settings that have this type. */
type SettingOfType<Type> = {
  [Name in keyof TotemConfig]-?: TotemConfig[Name] extends Type ? Name : never;
}[keyof TotemConfig];

interface Limits {
  readonly min: number;
  readonly max: number;
}

const LIMITS: Readonly<Record<SettingOfType<number>, Limits>> = {
  tokenTimeoutMs: { min: TIMEOUT_MIN_MS, max: U32_MAX },
  failureTimeoutMs: { min: 0, max: U32_MAX },
  quarantineMs: { min: 0, max: U32_MAX },
  tokenWarningPercent: { min: 0, max: 100 },
  tokenRetransmitMs: { min: TIMEOUT_MIN_MS, max: U32_MAX },
  tokenRetransmitsBeforeLossConst: { min: 1, max: U32_MAX },
  holdMs: { min: defaultHoldMs(TIMEOUT_MIN_MS), max: U32_MAX },
  joinMs: { min: TIMEOUT_MIN_MS, max: U32_MAX },
  sendJoinMs: { min: 0, max: U32_MAX },
  consensusMs: { min: TIMEOUT_MIN_MS, max: U32_MAX },
  mergeMs: { min: TIMEOUT_MIN_MS, max: U32_MAX },
  downcheckMs: { min: TIMEOUT_MIN_MS, max: U32_MAX },
  failRecvConst: { min: 1, max: U32_MAX },
  seqnoUnchangedConst: { min: 1, max: U32_MAX },
  missCountConst: { min: 1, max: U32_MAX },
  windowSizePackets: { min: 1, max: SORT_QUEUE_SLOTS },
  maxMessagesPackets: { min: 1, max: SORT_QUEUE_SLOTS },
  heartbeatFailuresAllowed: { min: 0, max: U32_MAX },
  maxNetworkDelayMs: { min: TIMEOUT_MIN_MS, max: U32_MAX },
  netMtuBytes: { min: 576, max: 65_500 },
};

/** The limits of the settings that a complete configuration may lack. */
const OPTIONAL_LIMITS = {
  windowScale: { min: UNSCALED, max: 64 },
  maxWindowScale: { min: UNSCALED, max: 64 },
  sequenceBase: { min: 0, max: U32_MAX },
} as const;

type Switch = SettingOfType<boolean>;

const SWITCHES: Readonly<Record<Switch, true>> = {
  cancelTokenHoldOnRetransmit: true,
  blockUnlistedIps: true,
  trustPortUnreachable: true,
};

export function isSetting(name: string): boolean {
  return [LIMITS, OPTIONAL_LIMITS, SWITCHES].some((names) => Object.hasOwn(names, name));
}

/**
 * The argument of `JoinedRing.reconfigure`: new values for some settings. `undefined` resets a setting to its default.
 */
export type SettingChanges = { readonly [Name in keyof TotemConfig]?: TotemConfig[Name] | undefined };

/** Returns the settings with the changes applied. Unknown names are kept even if undefined, for `ringConfig` to refuse. */
export function changedSettings(settings: TotemSettings, changes: SettingChanges): TotemSettings {
  const entries = Object.entries({ ...settings, ...changes });
  return Object.fromEntries(entries.filter(([name, value]) => value !== undefined || !isSetting(name)));
}

/**
 * The configuration of a ring with `memberCount` members.
 * @throws RangeError for an unknown setting, or one that is out of Corosync's limits, given or derived
 */
export function ringConfig(memberCount: number, settings: TotemSettings): TotemConfig {
  for (const name of Object.keys(settings)) {
    if (!isSetting(name)) throw new RangeError(`settings: unknown setting "${name}"`);
  }
  const config = totemConfig(memberCount, settings);
  // Check the values as given: `totemConfig` may raise the token timeout, which would hide one that is too low.
  checkLimits({ ...config, ...settings });
  for (const name of Object.keys(SWITCHES)) {
    const value = config[name as Switch];
    if (typeof value !== "boolean")
      throw new RangeError(`settings: ${name} must be true or false, but is ${value}`);
  }
  checkRelations(config);
  return config;
}

function checkLimits(config: TotemConfig): void {
  // These come first, so that an invalid scale is reported rather than the window that was derived from it.
  for (const [name, limits] of Object.entries(OPTIONAL_LIMITS)) {
    const value = config[name as keyof typeof OPTIONAL_LIMITS];
    if (value !== undefined) checkWholeNumber(name, value, limits);
  }
  for (const [name, limits] of Object.entries(LIMITS)) {
    checkWholeNumber(name, config[name as keyof typeof LIMITS], limits);
  }
}

function checkWholeNumber(name: string, value: number, { min, max }: Limits): void {
  if (Number.isInteger(value) && value >= min && value <= max) return;
  throw new RangeError(`settings: ${name} must be an integer between ${min} and ${max}, but is ${value}`);
}

function checkRelations(config: TotemConfig): void {
  const { consensusMs, joinMs, tokenRetransmitMs, tokenTimeoutMs, failureTimeoutMs } = config;
  if (failureTimeoutMs !== NO_FAILURE_TIMEOUT && failureTimeoutMs < FAILURE_TIMEOUT_MIN_MS) {
    throw new RangeError(
      `settings: failureTimeoutMs must be 0 or at least ${FAILURE_TIMEOUT_MIN_MS}, but is ${failureTimeoutMs}`,
    );
  }
  const { windowScale = UNSCALED, maxWindowScale = windowScale } = config;
  if (maxWindowScale < windowScale) {
    throw new RangeError(
      `settings: maxWindowScale must be at least windowScale (${windowScale}), but is ${maxWindowScale}`,
    );
  }
  if (consensusMs < joinMs) {
    throw new RangeError(`settings: consensusMs must be at least joinMs (${joinMs}), but is ${consensusMs}`);
  }
  if (tokenRetransmitMs >= tokenTimeoutMs) {
    throw new RangeError(
      `settings: tokenRetransmitMs must be less than tokenTimeoutMs (${tokenTimeoutMs}), but is ${tokenRetransmitMs}`,
    );
  }
}
