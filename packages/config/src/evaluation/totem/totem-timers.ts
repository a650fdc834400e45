import {
  DEFAULT_NET_MTU_BYTES,
  defaultConsensusMs,
  defaultHoldMs,
  defaultPingIntervalMs,
  defaultPingTimeoutMs,
  defaultRetransmitMs,
  LINK_DEFAULTS,
  TOTEM_DEFAULTS,
} from "@corosync/support/defaults";
import { INTEGER_RANGES } from "../../catalogue/catalogue-key.ts";
import type { ConfigMap } from "../../config-map.ts";
import type { Link } from "./totem-draft.ts";

/**
 * The timeouts and limits of the Totem ring protocol (spec totem 5). `TotemConfig` in `@corosync/totem` describes each
 * field. The values that C Corosync publishes are also in the configuration map, under `runtime.config.totem`.
 */
export type TotemTimers = Readonly<ReturnType<typeof readTotemTimers>>;

/** The `failure_timeout` that leaves failure detection to the token and consensus timeouts. */
export const NO_FAILURE_TIMEOUT = 0;
/** The `knet_mtu` that turns on path MTU discovery. */
export const DISCOVER_MTU = 0;

/** About the ping interval of three or four nodes with the default token. */
const DOWN_PING_INTERVAL_MAX_MS = 1000;

/**
 * Computes the effective values, in the order in which they depend on each other, and publishes them in `map`
 * (spec config 4.1).
 * @param memberCount nodes that have an address on link 0
 */
export function readTotemTimers(map: ConfigMap, memberCount: number, isKnet: boolean) {
  /** Reads a key, and publishes the value that takes effect. For most keys 0 stands for the default. */
  const u32 = (name: string, fallback: number, zero: "default" | "valid" = "default"): number => {
    const configured = map.number(`totem.${name}`, "u32");
    const isUnset = configured === undefined || (configured === 0 && zero === "default");
    const value = isUnset ? fallback : configured;
    map.setNumber(`runtime.config.totem.${name}`, "u32", value);
    return value;
  };
  const tokenRetransmitsBeforeLossConst = u32(
    "token_retransmits_before_loss_const",
    TOTEM_DEFAULTS.token_retransmits_before_loss_const,
  );
  const failureTimeoutMs = map.number("totem.failure_timeout", "u32") ?? NO_FAILURE_TIMEOUT;
  const scaledTokenMs = scaledToken(map, u32("token", TOTEM_DEFAULTS.token), memberCount);
  // The token timeout must not expire before the failure timeout.
  const tokenTimeoutMs = Math.max(scaledTokenMs, failureTimeoutMs);
  map.setNumber("runtime.config.totem.token", "u32", tokenTimeoutMs);
  const tokenRetransmitMs = u32(
    "token_retransmit",
    unsignedOfDouble(defaultRetransmitMs(tokenTimeoutMs, tokenRetransmitsBeforeLossConst)),
  );
  const defaultNetMtuBytes = isKnet ? DEFAULT_NET_MTU_BYTES.knet : DEFAULT_NET_MTU_BYTES.udp;
  publishKnetGlobals(map, u32);
  return {
    tokenTimeoutMs,
    failureTimeoutMs,
    tokenWarningPercent: u32("token_warning", TOTEM_DEFAULTS.token_warning, "valid"),
    tokenRetransmitMs,
    tokenRetransmitsBeforeLossConst,
    holdMs: u32("hold", unsignedOfDouble(defaultHoldMs(tokenRetransmitMs))),
    joinMs: u32("join", TOTEM_DEFAULTS.join),
    sendJoinMs: u32("send_join", 0, "valid"),
    consensusMs: u32("consensus", unsignedOfDouble(defaultConsensusMs(tokenTimeoutMs))),
    mergeMs: u32("merge", TOTEM_DEFAULTS.merge),
    downcheckMs: u32("downcheck", TOTEM_DEFAULTS.downcheck),
    failRecvConst: u32("fail_recv_const", TOTEM_DEFAULTS.fail_recv_const),
    seqnoUnchangedConst: u32("seqno_unchanged_const", TOTEM_DEFAULTS.seqno_unchanged_const),
    missCountConst: u32("miss_count_const", TOTEM_DEFAULTS.miss_count_const),
    windowSizePackets: u32("window_size", TOTEM_DEFAULTS.window_size),
    maxMessagesPackets: u32("max_messages", TOTEM_DEFAULTS.max_messages),
    heartbeatFailuresAllowed: u32("heartbeat_failures_allowed", 0, "valid"),
    maxNetworkDelayMs: u32("max_network_delay", TOTEM_DEFAULTS.max_network_delay),
    netMtuBytes: map.number("totem.netmtu", "u32") || defaultNetMtuBytes,
    cancelTokenHoldOnRetransmit: yesNo(map, "cancel_token_hold_on_retransmit", false),
    blockUnlistedIps: yesNo(map, "block_unlisted_ips", TOTEM_DEFAULTS.block_unlisted_ips === "yes"),
    // The C daemon does not have these keys, so they are not published.
    quarantineMs: map.number("totem.quarantine_time", "u32") ?? TOTEM_DEFAULTS.quarantine_time,
    trustPortUnreachable: map.string("totem.trust_port_unreachable") === "yes",
  };
}

/** The settings of a link that decide when it counts as up or down. */
export type PingTimers = Pick<Link, "pongCount" | "pingTimeoutMs" | "pingIntervalMs">;

/** Ping times that are not configured, and therefore 0, follow from the token (spec config 4.1). */
export function pingTimers(configured: PingTimers, tokenTimeoutMs: number): PingTimers {
  const pongCount = configured.pongCount || LINK_DEFAULTS.knet_pong_count;
  return {
    pongCount,
    pingTimeoutMs: configured.pingTimeoutMs || defaultPingTimeoutMs(tokenTimeoutMs, pongCount),
    pingIntervalMs: configured.pingIntervalMs || defaultPingIntervalMs(tokenTimeoutMs, pongCount),
  };
}

/**
 * The ping interval of a link that is not up. The default interval grows with the token timeout, but a long timeout must
 * not delay a link that works again, so the interval is capped. It is not capped if the file sets the interval or the
 * pong count (spec knet 5.7).
 */
export function downPingIntervalMs(map: ConfigMap, { linkNumber, pingIntervalMs }: Link): number {
  const isSet = (name: string) => Boolean(map.number(`totem.interface.${linkNumber}.${name}`, "u32"));
  if (isSet("knet_ping_interval") || isSet("knet_pong_count")) return pingIntervalMs;
  return Math.min(pingIntervalMs, DOWN_PING_INTERVAL_MAX_MS);
}

/** Completes and publishes the ping times of the links, for every transport. */
export function readPingTimers(map: ConfigMap, links: readonly Link[], tokenTimeoutMs: number): void {
  for (const link of links) {
    Object.assign(link, pingTimers(link, tokenTimeoutMs));
    const prefix = `runtime.config.totem.interface.${link.linkNumber}.`;
    map.setNumber(`${prefix}knet_ping_timeout`, "u32", link.pingTimeoutMs);
    map.setNumber(`${prefix}knet_ping_interval`, "u32", link.pingIntervalMs);
  }
}

/** Each node after the second lengthens the token timeout, a configured one too. The sum wraps, as in C. */
function scaledToken(map: ConfigMap, tokenMs: number, memberCount: number): number {
  if (memberCount <= 2) return tokenMs;
  const coefficientMs = map.number("totem.token_coefficient", "u32") ?? TOTEM_DEFAULTS.token_coefficient;
  const addedMs = Math.imul(memberCount - 2, coefficientMs);
  return toU32(tokenMs + addedMs);
}

function publishKnetGlobals(map: ConfigMap, u32: (name: string, fallback: number) => number): void {
  u32("knet_pmtud_interval", TOTEM_DEFAULTS.knet_pmtud_interval);
  u32("knet_mtu", DISCOVER_MTU);
  u32("knet_compression_threshold", 0);
  const level = map.number("totem.knet_compression_level", "i32") ?? 0;
  map.setNumber("runtime.config.totem.knet_compression_level", "i32", level);
  const model = map.string("totem.knet_compression_model") ?? "none";
  map.setString("runtime.config.totem.knet_compression_model", model);
}

/** Reads a switch, and publishes it as 1 or 0. As in C, any word but the opposite of the default gives the default. */
function yesNo(map: ConfigMap, name: string, fallback: boolean): boolean {
  const word = map.string(`totem.${name}`);
  const value = fallback ? word !== "no" : word === "yes";
  map.setNumber(`runtime.config.totem.${name}`, "u32", value ? 1 : 0);
  return value;
}

/** Converts a double to int and then to unsigned, as C does. A value outside the range of int becomes 2^31. */
function unsignedOfDouble(value: number): number {
  const whole = Math.trunc(value);
  const { min, max } = INTEGER_RANGES.i32;
  const overflows = whole > max || whole < min;
  return toU32(overflows ? min : whole);
}

function toU32(value: number): number {
  return value >>> 0;
}
