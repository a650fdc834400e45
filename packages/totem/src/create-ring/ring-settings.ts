import { type TotemConfig, type TotemSettings, totemConfig } from "../ring/totem-config.ts";

const U32_MAX = 0xffffffff;
/** Corosync's minimum timeout (spec totem section 5). */
const TIMEOUT_MIN_MS = 30;
/** A shorter failure timeout leaves no room to repeat a lost probe. */
const FAILURE_TIMEOUT_MIN_MS = 200;

/** The minimum and maximum of each numeric setting. */
const LIMITS: {
  readonly [K in keyof TotemConfig as TotemConfig[K] extends number ? K : never]: readonly [number, number];
} = {
  tokenTimeoutMs: [TIMEOUT_MIN_MS, U32_MAX],
  failureTimeoutMs: [0, U32_MAX],
  tokenWarningPercent: [0, 100],
  tokenRetransmitMs: [TIMEOUT_MIN_MS, U32_MAX],
  tokenRetransmitsBeforeLossConst: [1, U32_MAX],
  holdMs: [14, U32_MAX],
  joinMs: [TIMEOUT_MIN_MS, U32_MAX],
  sendJoinMs: [0, U32_MAX],
  consensusMs: [TIMEOUT_MIN_MS, U32_MAX],
  mergeMs: [TIMEOUT_MIN_MS, U32_MAX],
  downcheckMs: [TIMEOUT_MIN_MS, U32_MAX],
  failRecvConst: [1, U32_MAX],
  seqnoUnchangedConst: [1, U32_MAX],
  missCountConst: [1, U32_MAX],
  windowSizePackets: [1, 16_384],
  maxMessagesPackets: [1, 16_384],
  heartbeatFailuresAllowed: [0, U32_MAX],
  maxNetworkDelayMs: [TIMEOUT_MIN_MS, U32_MAX],
  netMtuBytes: [576, 65_500],
};

type Switch = { [K in keyof TotemConfig]-?: TotemConfig[K] extends boolean ? K : never }[keyof TotemConfig];

const SWITCHES: Readonly<Record<Switch, true>> = {
  cancelTokenHoldOnRetransmit: true,
  blockUnlistedIps: true,
  trustPortUnreachable: true,
};

/**
 * The configuration of a ring with `memberCount` members.
 * @throws RangeError for an unknown setting, or one that is out of Corosync's limits, given or derived
 */
export function ringConfig(memberCount: number, settings: TotemSettings): TotemConfig {
  for (const name of Object.keys(settings)) {
    const known = Object.hasOwn(LIMITS, name) || Object.hasOwn(SWITCHES, name) || name === "sequenceOrigin";
    if (!known) throw new RangeError(`settings: unknown setting "${name}"`);
  }
  const config = totemConfig(memberCount, settings);
  // The token timeout that was given may have been raised to the failure timeout.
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
  for (const [name, limits] of Object.entries(LIMITS)) {
    checkWholeNumber(name, config[name as keyof typeof LIMITS], limits);
  }
  checkWholeNumber("sequenceOrigin", config.sequenceOrigin ?? 0, [0, U32_MAX]);
}

function checkWholeNumber(
  name: string,
  value: number,
  [least, greatest]: readonly [least: number, greatest: number],
): void {
  if (Number.isInteger(value) && value >= least && value <= greatest) return;
  throw new RangeError(
    `settings: ${name} must be an integer between ${least} and ${greatest}, but is ${value}`,
  );
}

function checkRelations(config: TotemConfig): void {
  const { consensusMs, joinMs, tokenRetransmitMs, tokenTimeoutMs, failureTimeoutMs } = config;
  if (failureTimeoutMs > 0 && failureTimeoutMs < FAILURE_TIMEOUT_MIN_MS) {
    throw new RangeError(
      `settings: failureTimeoutMs must be 0 or at least ${FAILURE_TIMEOUT_MIN_MS}, but is ${failureTimeoutMs}`,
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
