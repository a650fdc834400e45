import type { ConfigMap } from "../../config-map.ts";
import { DEFAULT_PONG_COUNT, type Link } from "./totem-draft.ts";

/**
 * The values that govern a ring (spec totem 5), as `TotemConfig` of `@corosync/totem` describes them; each is
 * published under `runtime.config.totem`.
 */
export type TotemTimers = Readonly<ReturnType<typeof readTotemTimers>>;

/** The `failure_timeout` that leaves failure detection to the token and consensus timeouts. */
export const NO_FAILURE_TIMEOUT = 0;
/** The `knet_mtu` that turns on path MTU discovery. */
export const DISCOVER_MTU = 0;
export const DEFAULT_MTU_SEARCH_INTERVAL_S = 30;

const MIN_I32 = -0x8000_0000;
const MAX_I32 = 0x7fff_ffff;
const DEFAULT_QUARANTINE_MS = 5000;
const DEFAULT_TOKEN_COEFFICIENT_MS = 650;
/** Subtracted from the default hold time. It is one clock tick of the C daemon (1000 / HZ). */
const HOLD_MARGIN_MS = 10;
/** About the ping interval of three or four nodes with the default token. */
const DOWN_PING_INTERVAL_MAX_MS = 1000;
const UDP_NET_MTU_BYTES = 1500;
const KNET_NET_MTU_BYTES = 65536;

/**
 * Computes the effective values, in the order in which they depend on each other, and publishes them
 * (spec config 4.1).
 * @param memberCount nodes that have an address on link 0
 */
export function readTotemTimers(map: ConfigMap, memberCount: number, knet: boolean) {
  /** Reads a key, and publishes the value that takes effect. For most keys 0 stands for the default. */
  const u32 = (name: string, fallback: number, zero: "default" | "valid" = "default"): number => {
    const configured = map.number(`totem.${name}`, "u32");
    const isUnset = configured === undefined || (configured === 0 && zero === "default");
    const value = isUnset ? fallback : configured;
    map.setNumber(`runtime.config.totem.${name}`, "u32", value);
    return value;
  };
  const tokenRetransmitsBeforeLossConst = u32("token_retransmits_before_loss_const", 4);
  const failureTimeoutMs = map.number("totem.failure_timeout", "u32") ?? NO_FAILURE_TIMEOUT;
  const scaledTokenMs = scaledToken(map, u32("token", 3000), memberCount);
  // The token timeout must not expire before the failure timeout.
  const tokenTimeoutMs = Math.max(scaledTokenMs, failureTimeoutMs);
  map.setNumber("runtime.config.totem.token", "u32", tokenTimeoutMs);
  const defaultRetransmitMs = unsignedOfDouble(tokenTimeoutMs / (tokenRetransmitsBeforeLossConst + 0.2));
  const tokenRetransmitMs = u32("token_retransmit", defaultRetransmitMs);
  const defaultHoldMs = unsignedOfDouble(tokenRetransmitMs * 0.8 - HOLD_MARGIN_MS);
  // C computes this product in double and rounds it to single precision.
  const defaultConsensusMs = unsignedOfDouble(Math.fround(1.2 * tokenTimeoutMs));
  const defaultNetMtuBytes = knet ? KNET_NET_MTU_BYTES : UDP_NET_MTU_BYTES;
  publishKnetGlobals(map, u32);
  return {
    tokenTimeoutMs,
    failureTimeoutMs,
    tokenWarningPercent: u32("token_warning", 75, "valid"),
    tokenRetransmitMs,
    tokenRetransmitsBeforeLossConst,
    holdMs: u32("hold", defaultHoldMs),
    joinMs: u32("join", 50),
    sendJoinMs: u32("send_join", 0, "valid"),
    consensusMs: u32("consensus", defaultConsensusMs),
    mergeMs: u32("merge", 200),
    downcheckMs: u32("downcheck", 1000),
    failRecvConst: u32("fail_recv_const", 2500),
    seqnoUnchangedConst: u32("seqno_unchanged_const", 30),
    missCountConst: u32("miss_count_const", 5),
    windowSizePackets: u32("window_size", 50),
    maxMessagesPackets: u32("max_messages", 17),
    heartbeatFailuresAllowed: u32("heartbeat_failures_allowed", 0, "valid"),
    maxNetworkDelayMs: u32("max_network_delay", 50),
    netMtuBytes: map.number("totem.netmtu", "u32") || defaultNetMtuBytes,
    cancelTokenHoldOnRetransmit: yesNo(map, "cancel_token_hold_on_retransmit", false),
    blockUnlistedIps: yesNo(map, "block_unlisted_ips", true),
    // The C daemon does not have these keys, so they are not published.
    quarantineMs: map.number("totem.quarantine_time", "u32") ?? DEFAULT_QUARANTINE_MS,
    trustPortUnreachable: map.string("totem.trust_port_unreachable") === "yes",
  };
}

type PingTimers = Pick<Link, "pongCount" | "pingTimeoutMs" | "pingIntervalMs">;

/** Ping times that are not configured, and therefore 0, follow from the token (spec config 4.1). */
export function pingTimers(configured: PingTimers, tokenTimeoutMs: number): PingTimers {
  const pongCount = configured.pongCount || DEFAULT_PONG_COUNT;
  return {
    pongCount,
    pingTimeoutMs: configured.pingTimeoutMs || Math.trunc(tokenTimeoutMs / pongCount),
    pingIntervalMs: configured.pingIntervalMs || Math.trunc(tokenTimeoutMs / (pongCount * 2)),
  };
}

/**
 * The ping interval of a link that is not up. A long token is patience with a silent node, and must not delay one that
 * answers. A file that sets the interval or the pong count has chosen that delay itself (spec knet 5.7).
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
  const coefficientMs = map.number("totem.token_coefficient", "u32") ?? DEFAULT_TOKEN_COEFFICIENT_MS;
  const addedMs = Math.imul(memberCount - 2, coefficientMs);
  return toU32(tokenMs + addedMs);
}

function publishKnetGlobals(map: ConfigMap, u32: (name: string, fallback: number) => number): void {
  u32("knet_pmtud_interval", DEFAULT_MTU_SEARCH_INTERVAL_S);
  u32("knet_mtu", DISCOVER_MTU);
  u32("knet_compression_threshold", 0);
  const level = map.number("totem.knet_compression_level", "i32") ?? 0;
  map.setNumber("runtime.config.totem.knet_compression_level", "i32", level);
  const model = map.string("totem.knet_compression_model") ?? "none";
  map.setString("runtime.config.totem.knet_compression_model", model);
}

function yesNo(map: ConfigMap, name: string, fallback: boolean): boolean {
  const word = map.string(`totem.${name}`);
  const value = fallback ? word !== "no" : word === "yes";
  map.setNumber(`runtime.config.totem.${name}`, "u32", value ? 1 : 0);
  return value;
}

/** Converts a double to int and then to unsigned, as C does. A value outside the range of int becomes 2^31. */
function unsignedOfDouble(value: number): number {
  const whole = Math.trunc(value);
  const overflows = whole > MAX_I32 || whole < MIN_I32;
  return toU32(overflows ? MIN_I32 : whole);
}

function toU32(value: number): number {
  return value >>> 0;
}
