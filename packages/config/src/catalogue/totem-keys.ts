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
    meaning: "families that names are resolved to, and which comes first",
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
    meaning: "clears the highest bit of automatic node ids",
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
    meaning: "ignore packets of addresses that are not listed",
    choices: YES_NO,
  },
  {
    name: "cancel_token_hold_on_retransmit",
    type: "str",
    fallback: "no",
    meaning: "a retransmission cancels the token hold",
    choices: YES_NO,
  },
]);

const CRYPTO = section("totem", [
  {
    name: "secauth",
    type: "str",
    notCompared: "indirectly",
    fallback: "off; on in a file without nodelist",
    meaning: "on: aes256 and sha256, in a file without nodelist aes256 and sha1",
    choices: ["on", "off"],
  },
  {
    name: "crypto_model",
    type: "str",
    notCompared: "perNode",
    fallback: TOTEM_DEFAULTS.crypto_model,
    meaning: "encryption library of C nodes; see system.crypto_library",
    choices: ["nss", "openssl"],
  },
  {
    name: "crypto_cipher",
    type: "str",
    notCompared: "indirectly",
    fallback: "none",
    meaning: "encryption; 3des with udp and udpu only",
    choices: ["none", "aes256", "aes192", "aes128", "3des"],
  },
  {
    name: "crypto_hash",
    type: "str",
    notCompared: "indirectly",
    fallback: "none",
    meaning: "authentication",
    choices: ["none", "md5", "sha1", "sha256", "sha384", "sha512"],
  },
  {
    name: "keyfile",
    type: "str",
    notCompared: "perNode",
    fallback: DEFAULT_PATHS.keyFile,
    meaning: "file of the key, at least 128 bytes",
  },
  {
    name: "key",
    type: "str",
    notCompared: "secret",
    meaning: "the key itself, at least 127 characters; used without keyfile",
  },
]);

const TIMERS = section("totem", [
  {
    name: "token",
    type: "u32",
    fallback: TOTEM_DEFAULTS.token,
    meaning: "milliseconds without a token until it counts as lost, at least 30",
  },
  {
    name: "failure_timeout",
    type: "u32",
    fallback: "0",
    meaning: "milliseconds that a node may be silent, at least 200; 0 leaves it to token and consensus",
    use: "own",
  },
  {
    name: "quarantine_time",
    type: "u32",
    fallback: TOTEM_DEFAULTS.quarantine_time,
    meaning: "milliseconds that an unstable node must be stable before it rejoins; 0 never keeps a node out",
    use: "own",
  },
  {
    name: "trust_port_unreachable",
    type: "str",
    fallback: "no",
    meaning:
      "exclude a node at once when its host reports that the port is closed; unsafe with fencing by watchdog alone",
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
    meaning: "percent of token after which a missing one is logged, to 100; 0 is never",
  },
  {
    name: "token_retransmit",
    type: "u32",
    fallback: "token / (token_retransmits_before_loss_const + 0.2)",
    meaning: "milliseconds until a token is sent again, at least 30",
  },
  {
    name: "token_retransmits_before_loss_const",
    type: "u32",
    fallback: TOTEM_DEFAULTS.token_retransmits_before_loss_const,
    meaning: "how often a token is sent again before it is lost",
  },
  {
    name: "hold",
    type: "u32",
    fallback: "0.8 * token_retransmit - 10",
    meaning: "milliseconds that an idle token is held, at least 14",
  },
  {
    name: "join",
    type: "u32",
    fallback: TOTEM_DEFAULTS.join,
    meaning: "milliseconds between joins while a ring forms, at least 30",
  },
  {
    name: "send_join",
    type: "u32",
    fallback: "0",
    meaning: "longest random wait before a join, in milliseconds",
  },
  {
    name: "consensus",
    type: "u32",
    fallback: "1.2 * token",
    meaning: "milliseconds to agree on members, at least 30 and at least join",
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
    meaning: "rotations without the missing message until a node counts as failed",
  },
  {
    name: "seqno_unchanged_const",
    type: "u32",
    fallback: TOTEM_DEFAULTS.seqno_unchanged_const,
    meaning: "idle rotations until the token is held",
  },
  {
    name: "heartbeat_failures_allowed",
    type: "u32",
    fallback: "0",
    meaning: "heartbeats that may be missed; 0 turns them off",
  },
  {
    name: "max_network_delay",
    type: "u32",
    fallback: TOTEM_DEFAULTS.max_network_delay,
    meaning: "milliseconds that a packet may take, at least 30",
  },
  {
    name: "window_size",
    type: "u32",
    fallback: TOTEM_DEFAULTS.window_size,
    meaning: "maximum number of packets on a ring in one rotation",
  },
  {
    name: "max_messages",
    type: "u32",
    fallback: TOTEM_DEFAULTS.max_messages,
    meaning: "maximum number of packets of a node in one rotation",
  },
  {
    name: "miss_count_const",
    type: "u32",
    fallback: TOTEM_DEFAULTS.miss_count_const,
    meaning: "rotations until a missing packet is asked for",
  },
]);

const KNET = section("totem", [
  {
    name: "link_mode",
    type: "str",
    fallback: TOTEM_DEFAULTS.link_mode,
    meaning: "how several links are used",
    choices: ["passive", "active", "rr"],
  },
  {
    name: "knet_pmtud_interval",
    type: "u32",
    fallback: TOTEM_DEFAULTS.knet_pmtud_interval,
    meaning: "seconds between path MTU discoveries",
  },
  { name: "knet_mtu", type: "u32", fallback: "0", meaning: "MTU in bytes; 0 discovers it" },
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
    meaning: `minimum size to compress, in bytes; 0 means the default of ${DEFAULT_COMPRESSION_THRESHOLD_BYTES}`,
  },
  { name: "knet_compression_level", type: "i32", fallback: "0", meaning: "compression level" },
]);

/** The keys of earlier major versions. A few still have an effect. */
const OLD_KEYS = section(
  "totem",
  [
    { name: "threads", type: "u32", fallback: "0", meaning: "threads for encryption", use: "stored" },
    {
      name: "nodeid",
      type: "u32",
      notCompared: "perNode",
      meaning: "node id; in a file without nodelist only",
      use: "used",
    },
    {
      name: "rrp_mode",
      type: "str",
      fallback: "none",
      meaning: "redundant rings of 2.x; dlm_controld 4.2 chooses TCP or SCTP by it",
      choices: ["none", "active", "passive"],
      use: "used",
    },
    { name: "rrp_token_expired_timeout", type: "u32", meaning: "redundant rings of 2.x" },
    { name: "rrp_problem_count_timeout", type: "u32", meaning: "redundant rings of 2.x" },
    { name: "rrp_problem_count_threshold", type: "u32", meaning: "redundant rings of 2.x" },
    { name: "rrp_problem_count_mcast_threshold", type: "u32", meaning: "redundant rings of 2.x" },
    { name: "rrp_autorecovery_check_timeout", type: "u32", meaning: "redundant rings of 2.x" },
    { name: "vsftype", type: "str", meaning: "virtual synchrony filter of 1.x: see quorum.provider" },
    { name: "crypto_type", type: "str", meaning: "replaced by crypto_model" },
  ],
  "legacy",
);

const INTERFACE = section("totem.interface", [
  {
    name: "linknumber",
    type: "u8",
    notCompared: "indirectly",
    fallback: "0",
    meaning: `the link that the section is about, 0 to ${MAX_LINKS - 1}`,
  },
  {
    name: "bindnetaddr",
    type: "str",
    notCompared: "perNode",
    meaning: "network or address to bind; a nodelist wins",
  },
  { name: "mcastaddr", type: "str", fallback: "from cluster_name", meaning: "multicast address (udp)" },
  {
    name: "broadcast",
    type: "str",
    fallback: "no",
    meaning: "broadcast instead of multicast (udp)",
    choices: YES_NO,
  },
  {
    name: "mcastport",
    type: "u16",
    notCompared: "indirectly",
    fallback: `${LINK_DEFAULTS.mcastport} + link`,
    meaning: "UDP port, with udp also the one before it",
  },
  {
    name: "ttl",
    type: "u8",
    fallback: LINK_DEFAULTS.ttl,
    meaning: "time to live of multicast packets (udp)",
  },
  {
    name: "knet_link_priority",
    type: "u8",
    fallback: LINK_DEFAULTS.knet_link_priority,
    meaning: "links of the highest priority are used first",
  },
  {
    name: "knet_ping_interval",
    type: "u32",
    fallback: "token / (2 * knet_pong_count)",
    meaning: "milliseconds",
    maximum: MAX_I32,
  },
  {
    name: "knet_ping_timeout",
    type: "u32",
    fallback: "token / knet_pong_count",
    meaning: "milliseconds",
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
    meaning: "pongs required before a link is up",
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
    meaning: "ring of 2.x, replaced by linknumber; in a file without nodelist only",
  },
  {
    name: "member.memberaddr",
    type: "str",
    notCompared: "perNode",
    meaning: "address of a member (udpu); in a file without nodelist only",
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
