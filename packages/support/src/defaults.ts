/**
 * The defaults of corosync.conf, under the names that the file uses. The key catalogue of `@corosync/config` gives
 * their meanings and units. They are defined in the lowest layer because the ring, knet and the services also run
 * without a file. A key whose absence only leaves a feature off needs no entry.
 */

/** The maximum number of links between two nodes (INTERFACE_MAX of Corosync, KNET_MAX_LINK of kronosnet). */
export const MAX_LINKS = 8;

/** The default values of the `totem` section of corosync.conf. */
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

/** The default of `totem.netmtu` in bytes, for each transport. udpu has the same default as udp. */
export const DEFAULT_NET_MTU_BYTES = { udp: 1500, knet: 65536 } as const;

/** The minimum size in bytes of a packet that knet compresses, if `totem.knet_compression_threshold` is 0. */
export const DEFAULT_COMPRESSION_THRESHOLD_BYTES = 100;

/** The default values of a `totem.interface` section of corosync.conf. `mcastport` is the default port of link 0. */
export const LINK_DEFAULTS = {
  mcastport: 5405,
  ttl: 1,
  knet_link_priority: 1,
  knet_ping_precision: 2048,
  knet_pong_count: 2,
  knet_transport: "udp",
} as const;

/**
 * The default values of the `quorum` section of corosync.conf. `votes` is also the default of a node's `quorum_votes`.
 */
export const QUORUM_DEFAULTS = {
  votes: 1,
  last_man_standing_window: 10_000,
  auto_tie_breaker_node: "lowest",
  device: { timeout: 10_000, sync_timeout: 30_000 },
} as const;

/** The default values of the `logging` section of corosync.conf. */
export const LOGGING_DEFAULTS = {
  timestamp: "hires",
  blackbox: "on",
  to_stderr: "yes",
  to_syslog: "yes",
  syslog_facility: "daemon",
  syslog_priority: "info",
  logfile_priority: "info",
} as const;

/** The default values of the `system` section of corosync.conf. */
export const SYSTEM_DEFAULTS = {
  sched_rr: "yes",
  move_to_root_cgroup: "auto",
  crypto_library: "openssl",
} as const;

/** The default values of the `resources` section of corosync.conf. */
export const RESOURCE_DEFAULTS = { watchdog_timeout: 6, poll_period: 3000 } as const;

/** The paths of the daemon's files, unless the configuration or an environment variable sets other paths. */
export const DEFAULT_PATHS = {
  configFile: "/etc/corosync/corosync.conf",
  keyFile: "/etc/corosync/authkey",
  stateDirectory: "/var/lib/corosync",
  pidFile: "/var/run/corosync.pid",
};

/** Subtracted from the default hold time. It is one clock tick of the C daemon (1000 / HZ). */
const HOLD_MARGIN_MS = 10;

/** Returns the default of `totem.token_retransmit` for a given token timeout, in milliseconds (spec config 4.1). */
export function defaultRetransmitMs(tokenMs: number, retransmitsBeforeLoss: number): number {
  return Math.trunc(tokenMs / (retransmitsBeforeLoss + 0.2));
}

/** Returns the default of `totem.hold` for a given token retransmit interval, in milliseconds. */
export function defaultHoldMs(retransmitMs: number): number {
  return Math.trunc(retransmitMs * 0.8 - HOLD_MARGIN_MS);
}

/**
 * Returns the default of `totem.consensus`, which is 1.2 times the token timeout, in milliseconds. The product is
 * rounded to single precision, as in C Corosync.
 */
export function defaultConsensusMs(tokenMs: number): number {
  return Math.trunc(Math.fround(1.2 * tokenMs));
}

/** Returns the default of a link's `knet_ping_timeout`, in milliseconds. */
export function defaultPingTimeoutMs(tokenMs: number, pongCount: number): number {
  return Math.trunc(tokenMs / pongCount);
}

/** Returns the default of a link's `knet_ping_interval`, in milliseconds. */
export function defaultPingIntervalMs(tokenMs: number, pongCount: number): number {
  return Math.trunc(tokenMs / (pongCount * 2));
}

/**
 * Returns the default of `quorum.device.votes`, given the total votes of all nodes. With this many votes, the quorum
 * device makes any single node quorate.
 */
export function defaultDeviceVotes(nodeVotes: number): number {
  return nodeVotes - 1;
}

/** Returns the default of `quorum.expected_votes`: the votes of all nodes plus the votes of the quorum device. */
export function defaultExpectedVotes(nodeVotes: number, deviceVotes: number): number {
  return nodeVotes + deviceVotes;
}

/**
 * Returns true if `quorum.allow_downscale` is enabled, which turns on `quorum.expected_votes_tracking` regardless of
 * that key's own value.
 * @param isSet returns true if the configuration key with the given name is enabled
 */
export function impliesVoteTracking(isSet: (key: string) => boolean): boolean {
  return isSet("quorum.allow_downscale");
}

/** The largest corosync.conf that is read, in bytes. The limit also applies to each file of `uidgid.d`. */
export const MAX_CONFIG_FILE_BYTES = 64 * 1024 * 1024;
/** The limit for an input that really has a few kilobytes at most, such as a key, a certificate or a pid file. */
export const MAX_SMALL_FILE_BYTES = 1024 * 1024;
