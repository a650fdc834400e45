/**
 * The defaults of corosync.conf, under the names that the file uses. The key catalogue of `@corosync/config` gives
 * their meanings and units. They are defined in the lowest layer because the ring, knet and the services also run
 * without a file. A key whose absence only leaves a feature off needs no entry.
 */

/** The maximum number of links between two nodes (INTERFACE_MAX of Corosync, KNET_MAX_LINK of kronosnet). */
export const MAX_LINKS = 8;

/** The section `totem`. */
export const TOTEM_DEFAULTS = {
  transport: "knet",
  ip_version: "ipv6-4",
  crypto_model: "nss",
  block_unlisted_ips: "yes",
  token: 3000,
  token_coefficient: 650,
  token_warning: 75,
  token_retransmits_before_loss_const: 4,
  quarantine_time: 5000,
  join: 50,
  merge: 200,
  downcheck: 1000,
  fail_recv_const: 2500,
  seqno_unchanged_const: 30,
  max_network_delay: 50,
  window_size: 50,
  max_messages: 17,
  miss_count_const: 5,
  link_mode: "passive",
  knet_pmtud_interval: 30,
} as const;

/** The default of `totem.netmtu`, which depends on the transport. udpu has that of udp. */
export const DEFAULT_NET_MTU_BYTES = { udp: 1500, knet: 65536 } as const;

/** The threshold that a `totem.knet_compression_threshold` of 0 selects. */
export const DEFAULT_COMPRESSION_THRESHOLD_BYTES = 100;

/** The section `totem.interface`. The port is that of link 0. */
export const LINK_DEFAULTS = {
  mcastport: 5405,
  ttl: 1,
  knet_link_priority: 1,
  knet_ping_precision: 2048,
  knet_pong_count: 2,
  knet_transport: "udp",
} as const;

/** The section `quorum`. `votes` is also the default of a node's `quorum_votes`. */
export const QUORUM_DEFAULTS = {
  votes: 1,
  last_man_standing_window: 10_000,
  auto_tie_breaker_node: "lowest",
  device: { timeout: 10_000, sync_timeout: 30_000 },
} as const;

/** The section `logging`. */
export const LOGGING_DEFAULTS = {
  timestamp: "hires",
  blackbox: "on",
  to_stderr: "yes",
  to_syslog: "yes",
  syslog_facility: "daemon",
  syslog_priority: "info",
  logfile_priority: "info",
} as const;

/** The section `system`. */
export const SYSTEM_DEFAULTS = {
  sched_rr: "yes",
  move_to_root_cgroup: "auto",
  crypto_library: "openssl",
} as const;

/** The section `resources`. */
export const RESOURCE_DEFAULTS = { watchdog_timeout: 6, poll_period: 3000 } as const;

/** Where the daemon's files are, unless the configuration or the environment names other places. */
export const DEFAULT_PATHS = {
  configFile: "/etc/corosync/corosync.conf",
  keyFile: "/etc/corosync/authkey",
  stateDirectory: "/var/lib/corosync",
  pidFile: "/var/run/corosync.pid",
};

/** Subtracted from the default hold time. It is one clock tick of the C daemon (1000 / HZ). */
const HOLD_MARGIN_MS = 10;

/** The default of `token_retransmit` (spec config 4.1). */
export function defaultRetransmitMs(tokenMs: number, retransmitsBeforeLoss: number): number {
  return Math.trunc(tokenMs / (retransmitsBeforeLoss + 0.2));
}

/** The default of `hold`. */
export function defaultHoldMs(retransmitMs: number): number {
  return Math.trunc(retransmitMs * 0.8 - HOLD_MARGIN_MS);
}

/** The default of `consensus`. C rounds the product to single precision. */
export function defaultConsensusMs(tokenMs: number): number {
  return Math.trunc(Math.fround(1.2 * tokenMs));
}

/** The default of `knet_ping_timeout`. */
export function defaultPingTimeoutMs(tokenMs: number, pongCount: number): number {
  return Math.trunc(tokenMs / pongCount);
}

/** The default of `knet_ping_interval`. */
export function defaultPingIntervalMs(tokenMs: number, pongCount: number): number {
  return Math.trunc(tokenMs / (pongCount * 2));
}

/** The default of `quorum.device.votes`, with which the device makes any single node quorate. */
export function defaultDeviceVotes(nodeVotes: number): number {
  return nodeVotes - 1;
}

/** The default of `quorum.expected_votes`. */
export function defaultExpectedVotes(nodeVotes: number, deviceVotes: number): number {
  return nodeVotes + deviceVotes;
}

/**
 * Whether another switch turns `quorum.expected_votes_tracking` on, whatever its own value.
 * @param isSet returns whether a switch is on, by its key in the map
 */
export function impliesVoteTracking(isSet: (key: string) => boolean): boolean {
  return isSet("quorum.allow_downscale");
}
