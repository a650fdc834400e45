import {
  DEFAULT_COMPRESSION_THRESHOLD_BYTES,
  DEFAULT_NET_MTU_BYTES,
  DEFAULT_PATHS,
  LINK_DEFAULTS,
  MAX_LINKS,
  TOTEM_DEFAULTS,
} from "@corosync/support/defaults";
import { type CatalogueKey, INTEGER_RANGES, section, YES_NO } from "./catalogue-key.ts";

/** The largest value that fits C's int; C silently ignores larger ones (spec config 1.7). */
const MAX_I32 = INTEGER_RANGES.i32.max;

const CLUSTER = section("totem", [
  {
    name: "version",
    type: "u32",
    notCompared: "indirectly",
    meaning: "version of this file's format, always 2",
  },
  {
    name: "cluster_name",
    type: "str",
    meaning: "name of the cluster; udp derives its multicast address from it",
  },
  {
    name: "cluster_uuid",
    type: "str",
    use: "own",
    meaning: "identity of the cluster, which is part of the names of its services' files",
  },
  {
    name: "config_version",
    type: "u64",
    notCompared: "indirectly",
    fallback: "0",
    meaning: "a node with a lower version than the others exits; 0 disables the check",
  },
  {
    name: "transport",
    type: "str",
    notCompared: "indirectly",
    fallback: TOTEM_DEFAULTS.transport,
    meaning: "network transport",
    choices: ["knet", "udpu", "udp"],
  },
  {
    name: "ip_version",
    type: "str",
    notCompared: "perNode",
    fallback: `${TOTEM_DEFAULTS.ip_version}; ipv4 for udp`,
    meaning: "the IP versions to which host names are resolved, in order of preference",
    choices: ["ipv4", "ipv6", "ipv4-6", "ipv6-4"],
  },
  {
    name: "ip_dscp",
    type: "u8",
    notCompared: "perNode",
    fallback: "0",
    meaning: "differentiated services code point of the packets; 0 sets none",
    maximum: 63,
    since: "3.1.10",
  },
  {
    name: "clear_node_high_bit",
    type: "str",
    notCompared: "indirectly",
    fallback: "no",
    meaning: "whether to clear the highest bit of automatically generated node ids",
    choices: YES_NO,
  },
  {
    name: "netmtu",
    type: "u32",
    fallback: `${DEFAULT_NET_MTU_BYTES.udp}; ${DEFAULT_NET_MTU_BYTES.knet} for knet`,
    meaning: "maximum packet size in bytes",
  },
  {
    name: "block_unlisted_ips",
    type: "str",
    fallback: TOTEM_DEFAULTS.block_unlisted_ips,
    meaning: "whether to ignore packets from addresses that are not in the nodelist",
    choices: YES_NO,
  },
  {
    name: "cancel_token_hold_on_retransmit",
    type: "str",
    fallback: "no",
    meaning: "whether a retransmission cancels the token hold",
    choices: YES_NO,
  },
]);

const CRYPTO = section("totem", [
  {
    name: "secauth",
    type: "str",
    notCompared: "indirectly",
    fallback: "off; on in a file without nodelist",
    meaning:
      "whether to encrypt by default, with aes256 and sha256 (aes256 and sha1 if the file has no nodelist)",
    choices: ["on", "off"],
  },
  {
    name: "crypto_model",
    type: "str",
    notCompared: "perNode",
    fallback: TOTEM_DEFAULTS.crypto_model,
    meaning: "encryption library that C Corosync uses; this implementation uses system.crypto_library",
    choices: ["nss", "openssl"],
  },
  {
    name: "crypto_cipher",
    type: "str",
    notCompared: "indirectly",
    fallback: "none",
    meaning: "cipher that encrypts the packets; 3des works only with udp and udpu",
    choices: ["none", "aes256", "aes192", "aes128", "3des"],
  },
  {
    name: "crypto_hash",
    type: "str",
    notCompared: "indirectly",
    fallback: "none",
    meaning: "hash that authenticates the packets",
    choices: ["none", "md5", "sha1", "sha256", "sha384", "sha512"],
  },
  {
    name: "keyfile",
    type: "str",
    notCompared: "perNode",
    fallback: DEFAULT_PATHS.keyFile,
    meaning: "path of the file with the cluster's key, which must have at least 128 bytes",
  },
  {
    name: "key",
    type: "str",
    notCompared: "secret",
    meaning: "the cluster's key as text, at least 127 characters; used only if keyfile is not set",
  },
]);

const TIMERS = section("totem", [
  {
    name: "token",
    type: "u32",
    fallback: TOTEM_DEFAULTS.token,
    meaning: "milliseconds that a node waits for the token before declaring it lost, at least 30",
  },
  {
    name: "failure_timeout",
    type: "u32",
    fallback: "0",
    meaning:
      "milliseconds that a node may be silent before it is excluded, at least 200; with 0, token and consensus decide",
    use: "own",
  },
  {
    name: "quarantine_time",
    type: "u32",
    fallback: TOTEM_DEFAULTS.quarantine_time,
    meaning: "milliseconds that an unstable node must be stable before it rejoins; 0 disables the quarantine",
    use: "own",
  },
  {
    name: "trust_port_unreachable",
    type: "str",
    fallback: "no",
    meaning:
      "whether to exclude a node at once when its host reports that the port is closed; unsafe with fencing by watchdog alone",
    choices: YES_NO,
    use: "own",
  },
  {
    name: "token_coefficient",
    type: "u32",
    notCompared: "indirectly",
    fallback: TOTEM_DEFAULTS.token_coefficient,
    meaning: "milliseconds added to token for each node beyond the second",
  },
  {
    name: "token_warning",
    type: "u32",
    fallback: TOTEM_DEFAULTS.token_warning,
    meaning:
      "percentage of the token timeout after which a late token is logged, at most 100; 0 disables the warning",
  },
  {
    name: "token_retransmit",
    type: "u32",
    fallback: "token / (token_retransmits_before_loss_const + 0.2)",
    meaning: "milliseconds until the token is retransmitted, at least 30",
  },
  {
    name: "token_retransmits_before_loss_const",
    type: "u32",
    fallback: TOTEM_DEFAULTS.token_retransmits_before_loss_const,
    meaning: "number of times that the token is retransmitted before it counts as lost",
  },
  {
    name: "hold",
    type: "u32",
    fallback: "0.8 * token_retransmit - 10",
    meaning: "milliseconds that the token is held while the ring is idle, at least 14",
  },
  {
    name: "join",
    type: "u32",
    fallback: TOTEM_DEFAULTS.join,
    meaning: "milliseconds between join messages while a ring is forming, at least 30",
  },
  {
    name: "send_join",
    type: "u32",
    fallback: "0",
    meaning: "longest random wait before sending a join message, in milliseconds",
  },
  {
    name: "consensus",
    type: "u32",
    fallback: "1.2 * token",
    meaning: "milliseconds that nodes wait to agree on a new membership, at least 30 and not less than join",
  },
  {
    name: "merge",
    type: "u32",
    fallback: TOTEM_DEFAULTS.merge,
    meaning: "milliseconds between checks for other rings, at least 30",
  },
  {
    name: "downcheck",
    type: "u32",
    fallback: TOTEM_DEFAULTS.downcheck,
    meaning: "milliseconds between checks for a missing interface, at least 30",
  },
  {
    name: "fail_recv_const",
    type: "u32",
    fallback: TOTEM_DEFAULTS.fail_recv_const,
    meaning:
      "number of token rotations without receiving a missing message after which a node counts as failed",
  },
  {
    name: "seqno_unchanged_const",
    type: "u32",
    fallback: TOTEM_DEFAULTS.seqno_unchanged_const,
    meaning: "number of idle token rotations after which the token is held",
  },
  {
    name: "heartbeat_failures_allowed",
    type: "u32",
    fallback: "0",
    meaning: "number of heartbeats that may be missed; 0 disables heartbeats",
  },
  {
    name: "max_network_delay",
    type: "u32",
    fallback: TOTEM_DEFAULTS.max_network_delay,
    meaning: "milliseconds that a packet may take to reach another node, at least 30",
  },
  {
    name: "window_size",
    type: "u32",
    fallback: TOTEM_DEFAULTS.window_size,
    meaning: "maximum number of packets that all nodes together send in one token rotation",
  },
  {
    name: "max_messages",
    type: "u32",
    fallback: TOTEM_DEFAULTS.max_messages,
    meaning: "maximum number of packets that one node sends in one token rotation",
  },
  {
    name: "miss_count_const",
    type: "u32",
    fallback: TOTEM_DEFAULTS.miss_count_const,
    meaning: "number of token rotations after which a node requests the retransmission of a missing packet",
  },
]);

const KNET = section("totem", [
  {
    name: "link_mode",
    type: "str",
    fallback: TOTEM_DEFAULTS.link_mode,
    meaning: "how traffic is distributed over several links",
    choices: ["passive", "active", "rr"],
  },
  {
    name: "knet_pmtud_interval",
    type: "u32",
    fallback: TOTEM_DEFAULTS.knet_pmtud_interval,
    meaning: "seconds between path MTU discoveries",
  },
  { name: "knet_mtu", type: "u32", fallback: "0", meaning: "MTU in bytes; 0 enables path MTU discovery" },
  {
    name: "knet_compression_model",
    type: "str",
    fallback: "none",
    meaning: "compression library",
    choices: ["none", "zlib", "lz4", "lz4hc", "lzo2", "lzma", "bzip2", "zstd"],
  },
  {
    name: "knet_compression_threshold",
    type: "u32",
    fallback: "0",
    meaning: `minimum size of a packet that is compressed, in bytes; 0 means the default of ${DEFAULT_COMPRESSION_THRESHOLD_BYTES}`,
  },
  { name: "knet_compression_level", type: "i32", fallback: "0", meaning: "compression level" },
]);

/** The keys of earlier major versions. A few still have an effect. */
const OLD_KEYS = section(
  "totem",
  [
    {
      name: "threads",
      type: "u32",
      fallback: "0",
      meaning: "obsolete setting for the number of encryption threads",
      use: "stored",
    },
    {
      name: "nodeid",
      type: "u32",
      notCompared: "perNode",
      meaning: "id of this node; used only if the file has no nodelist",
      use: "used",
    },
    {
      name: "rrp_mode",
      type: "str",
      fallback: "none",
      meaning:
        "redundant ring mode of Corosync 2.x; dlm_controld 4.2 reads this key to choose between TCP and SCTP",
      choices: ["none", "active", "passive"],
      use: "used",
    },
    {
      name: "rrp_token_expired_timeout",
      type: "u32",
      meaning: "obsolete setting for the redundant rings of Corosync 2.x",
    },
    {
      name: "rrp_problem_count_timeout",
      type: "u32",
      meaning: "obsolete setting for the redundant rings of Corosync 2.x",
    },
    {
      name: "rrp_problem_count_threshold",
      type: "u32",
      meaning: "obsolete setting for the redundant rings of Corosync 2.x",
    },
    {
      name: "rrp_problem_count_mcast_threshold",
      type: "u32",
      meaning: "obsolete setting for the redundant rings of Corosync 2.x",
    },
    {
      name: "rrp_autorecovery_check_timeout",
      type: "u32",
      meaning: "obsolete setting for the redundant rings of Corosync 2.x",
    },
    {
      name: "vsftype",
      type: "str",
      meaning: "obsolete setting for the virtual synchrony filter of Corosync 1.x; see quorum.provider",
    },
    { name: "crypto_type", type: "str", meaning: "obsolete setting, replaced by crypto_model" },
  ],
  "legacy",
);

const INTERFACE = section("totem.interface", [
  {
    name: "linknumber",
    type: "u8",
    notCompared: "indirectly",
    fallback: "0",
    meaning: `number of the link that this section configures, 0 to ${MAX_LINKS - 1}`,
  },
  {
    name: "bindnetaddr",
    type: "str",
    notCompared: "perNode",
    meaning: "network or address to bind to; this node's address in the nodelist takes precedence",
  },
  {
    name: "mcastaddr",
    type: "str",
    fallback: "from cluster_name",
    meaning: "multicast address, for transport udp",
  },
  {
    name: "broadcast",
    type: "str",
    fallback: "no",
    meaning: "whether transport udp uses broadcast instead of multicast",
    choices: YES_NO,
  },
  {
    name: "mcastport",
    type: "u16",
    notCompared: "indirectly",
    fallback: `${LINK_DEFAULTS.mcastport} + link`,
    meaning: "UDP port of the link; transport udp also uses the next lower port",
  },
  {
    name: "ttl",
    type: "u8",
    fallback: LINK_DEFAULTS.ttl,
    meaning: "time to live of multicast packets, for transport udp",
  },
  {
    name: "knet_link_priority",
    type: "u8",
    fallback: LINK_DEFAULTS.knet_link_priority,
    meaning: "priority of the link; the link with the highest priority is used first",
  },
  {
    name: "knet_ping_interval",
    type: "u32",
    fallback: "token / (2 * knet_pong_count)",
    meaning: "milliseconds between pings on the link",
    maximum: MAX_I32,
  },
  {
    name: "knet_ping_timeout",
    type: "u32",
    fallback: "token / knet_pong_count",
    meaning: "milliseconds without an answer to a ping after which the link counts as down",
    maximum: MAX_I32,
  },
  {
    name: "knet_ping_precision",
    type: "u32",
    fallback: LINK_DEFAULTS.knet_ping_precision,
    meaning: "weight of earlier samples in the average latency",
    maximum: MAX_I32,
  },
  {
    name: "knet_pong_count",
    type: "u32",
    fallback: LINK_DEFAULTS.knet_pong_count,
    meaning: "number of answered pings that are required before the link counts as up",
    maximum: MAX_I32,
  },
  {
    name: "knet_transport",
    type: "str",
    fallback: LINK_DEFAULTS.knet_transport,
    meaning: "transport protocol of the knet link",
    choices: ["udp", "sctp"],
  },
  {
    name: "ringnumber",
    type: "str",
    notCompared: "indirectly",
    fallback: "0",
    meaning: "ring number of Corosync 2.x, replaced by linknumber; used only if the file has no nodelist",
  },
  {
    name: "member.memberaddr",
    type: "str",
    notCompared: "perNode",
    meaning: "address of a member, for transport udpu; used only if the file has no nodelist",
  },
]);

export const TOTEM_CATALOGUE: readonly CatalogueKey[] = [
  ...CLUSTER,
  ...CRYPTO,
  ...TIMERS,
  ...KNET,
  ...OLD_KEYS,
  ...INTERFACE,
];
