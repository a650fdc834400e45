import {
  DEFAULT_PATHS,
  LOGGING_DEFAULTS,
  MAX_LINKS,
  QUORUM_DEFAULTS,
  RESOURCE_DEFAULTS,
  SYSTEM_DEFAULTS,
} from "@corosync/support/defaults";
import { type CatalogueKey, ON_OFF, section, YES_NO } from "./catalogue-key.ts";

/** The values of a key that turns a log destination on or off. */
export const SWITCH: readonly string[] = ["yes", "no", "on", "off"];
export const PRIORITIES: readonly string[] = [
  "alert",
  "crit",
  "debug",
  "emerg",
  "err",
  "error",
  "info",
  "notice",
  "warning",
];
export const SYSLOG_FACILITIES: readonly string[] = [
  "auth",
  "authpriv",
  "cron",
  "daemon",
  "ftp",
  "kern",
  "lpr",
  "mail",
  "news",
  "syslog",
  "user",
  "uucp",
  "local0",
  "local1",
  "local2",
  "local3",
  "local4",
  "local5",
  "local6",
  "local7",
];

const NODE = section("nodelist.node", [
  {
    name: "nodeid",
    type: "u32",
    fallback: "the IPv4 address; none for knet",
    meaning: "node id, below 65536 for knet; 0 is none",
  },
  {
    name: "name",
    type: "str",
    meaning: "name of the node; this node is the one with this machine's name or address",
  },
  { name: "ringX_addr", type: "str", meaning: `address or name on link X, 0 to ${MAX_LINKS - 1}` },
  { name: "quorum_votes", type: "u32", fallback: QUORUM_DEFAULTS.votes, meaning: "votes of the node" },
]);

/** The keys that the top level and each subsystem may have. */
function loggingKeys(path: string): CatalogueKey[] {
  return section(path, [
    {
      name: "to_stderr",
      type: "str",
      fallback: LOGGING_DEFAULTS.to_stderr,
      meaning: "log to stderr",
      choices: SWITCH,
    },
    {
      name: "to_syslog",
      type: "str",
      fallback: LOGGING_DEFAULTS.to_syslog,
      meaning: "log to syslog",
      choices: SWITCH,
    },
    { name: "to_logfile", type: "str", fallback: "no", meaning: "log to logfile", choices: SWITCH },
    { name: "logfile", type: "str", meaning: "path of the log file" },
    {
      name: "logfile_priority",
      type: "str",
      fallback: LOGGING_DEFAULTS.logfile_priority,
      meaning: "least severe level for file and stderr",
      choices: PRIORITIES,
    },
    {
      name: "syslog_facility",
      type: "str",
      fallback: LOGGING_DEFAULTS.syslog_facility,
      meaning: "facility for syslog",
      choices: SYSLOG_FACILITIES,
    },
    {
      name: "syslog_priority",
      type: "str",
      fallback: LOGGING_DEFAULTS.syslog_priority,
      meaning: "least severe level for syslog",
      choices: PRIORITIES,
    },
    {
      name: "debug",
      type: "str",
      fallback: "off",
      meaning: "log at level debug, or trace",
      choices: ["on", "off", "trace"],
    },
    { name: "to_file", type: "str", meaning: "replaced by to_logfile", choices: SWITCH, use: "legacy" },
    {
      name: "syslog_level",
      type: "str",
      meaning: "replaced by syslog_priority",
      choices: PRIORITIES,
      use: "legacy",
    },
  ]);
}

const LOGGING: readonly CatalogueKey[] = [
  ...section("logging", [
    {
      name: "timestamp",
      type: "str",
      fallback: LOGGING_DEFAULTS.timestamp,
      meaning: "prefix each line with a timestamp",
      choices: ["on", "off", "hires"],
    },
    {
      name: "fileline",
      type: "str",
      fallback: "off",
      meaning: "log the source file and line",
      choices: ON_OFF,
    },
    {
      name: "function_name",
      type: "str",
      fallback: "off",
      meaning: "log the function name",
      choices: ON_OFF,
    },
    {
      name: "blackbox",
      type: "str",
      fallback: LOGGING_DEFAULTS.blackbox,
      meaning: "flight recorder",
      choices: ON_OFF,
    },
    {
      name: "json",
      type: "str",
      fallback: "no",
      meaning: "one JSON object per line",
      choices: SWITCH,
      use: "own",
    },
  ]),
  ...loggingKeys("logging"),
  ...section("logging.logger_subsys", [
    { name: "subsys", type: "str", meaning: "the subsystem that the section is about" },
    { name: "tags", type: "str", meaning: "kinds of messages of 1.x", use: "legacy" },
  ]),
  ...loggingKeys("logging.logger_subsys"),
  ...section("logging.logging_daemon", [
    { name: "name", type: "str", meaning: "the daemon that the section is about; corosync is this one" },
    { name: "subsys", type: "str", meaning: "a subsystem of that daemon" },
  ]),
  ...loggingKeys("logging.logging_daemon"),
];

const SYSTEM = section("system", [
  {
    name: "qb_ipc_type",
    type: "str",
    fallback: "native",
    meaning: "transport between clients and daemon",
    choices: ["native", "shm", "socket"],
  },
  {
    name: "sched_rr",
    type: "str",
    fallback: SYSTEM_DEFAULTS.sched_rr,
    meaning: "real-time scheduling",
    choices: YES_NO,
  },
  { name: "priority", type: "str", meaning: "nice value without sched_rr: a number, max or min" },
  {
    name: "move_to_root_cgroup",
    type: "str",
    fallback: SYSTEM_DEFAULTS.move_to_root_cgroup,
    meaning: "move the daemon to the root cgroup",
    choices: ["yes", "no", "auto"],
  },
  {
    name: "allow_knet_handle_fallback",
    type: "str",
    fallback: "no",
    meaning: "knet without privileges, which is always allowed here",
    choices: YES_NO,
    use: "stored",
  },
  { name: "state_dir", type: "str", fallback: DEFAULT_PATHS.stateDirectory, meaning: "working directory" },
  {
    name: "crypto_library",
    type: "str",
    fallback: SYSTEM_DEFAULTS.crypto_library,
    meaning: "what encrypts the ring's packets",
    choices: ["openssl", "noble"],
    use: "own",
  },
  { name: "ipc_socket_dir", type: "str", meaning: "folder of the service sockets", use: "own" },
  {
    name: "ipc_backlog_limit",
    type: "u32",
    fallback: "0",
    meaning: "MiB of events that may wait for all clients; 0 leaves it to the size of the memory",
    use: "own",
  },
]);

const QUORUM = section("quorum", [
  {
    name: "provider",
    type: "str",
    meaning: "quorum algorithm",
    choices: ["corosync_votequorum", "corosync_ykd"],
  },
  {
    name: "expected_votes",
    type: "u32",
    fallback: "sum of the nodes' votes",
    meaning: "votes of the whole cluster",
  },
  {
    name: "votes",
    type: "u32",
    notCompared: "perNode",
    fallback: QUORUM_DEFAULTS.votes,
    meaning: "votes of this node without nodelist",
  },
  { name: "two_node", type: "u8", fallback: "0", meaning: "one of two nodes is enough" },
  { name: "wait_for_all", type: "u8", fallback: "two_node", meaning: "first quorum only with all nodes" },
  { name: "last_man_standing", type: "u8", fallback: "0", meaning: "expected votes follow the members" },
  {
    name: "last_man_standing_window",
    type: "u32",
    fallback: QUORUM_DEFAULTS.last_man_standing_window,
    meaning: "milliseconds until last_man_standing lowers the expected votes",
  },
  { name: "auto_tie_breaker", type: "u8", fallback: "0", meaning: "half of the votes can be enough" },
  {
    name: "auto_tie_breaker_node",
    type: "str",
    fallback: QUORUM_DEFAULTS.auto_tie_breaker_node,
    meaning: "lowest, highest, or node ids",
  },
  {
    name: "allow_downscale",
    type: "u8",
    fallback: "0",
    meaning: "nodes that leave lower the expected votes",
  },
  {
    name: "expected_votes_tracking",
    type: "u8",
    fallback: "0",
    meaning: "remember the highest expected votes",
  },
  {
    name: "leaving_timeout",
    type: "u32",
    fallback: "10000",
    meaning: "not used by C any more",
    use: "stored",
  },
  { name: "device.model", type: "str", meaning: "kind of the quorum device, such as net" },
  {
    name: "device.votes",
    type: "u32",
    fallback: "sum of the nodes' votes - 1",
    meaning: "votes of the device",
  },
  {
    name: "device.timeout",
    type: "u32",
    fallback: QUORUM_DEFAULTS.device.timeout,
    meaning: "milliseconds without a heartbeat from the device",
  },
  {
    name: "device.sync_timeout",
    type: "u32",
    fallback: QUORUM_DEFAULTS.device.sync_timeout,
    meaning: "the device's timeout during a synchronization, in milliseconds",
  },
  { name: "device.master_wins", type: "u8", fallback: "0", meaning: "the device's partition wins" },
]);

const RECOVERY = "action when the limit is exceeded: watchdog, quit, reboot or shutdown";

const RESOURCES = section("resources", [
  { name: "watchdog_device", type: "str", meaning: "device of the watchdog, or off" },
  {
    name: "watchdog_timeout",
    type: "u32",
    fallback: RESOURCE_DEFAULTS.watchdog_timeout,
    meaning: "seconds until the watchdog acts, 2 to 120",
  },
  { name: "system.load_15min.max", type: "str", meaning: "limit" },
  { name: "system.load_15min.recovery", type: "str", meaning: RECOVERY },
  { name: "system.memory_used.max", type: "str", meaning: "limit" },
  { name: "system.memory_used.recovery", type: "str", meaning: RECOVERY },
  {
    name: "system.load_15min.poll_period",
    type: "u64",
    fallback: RESOURCE_DEFAULTS.poll_period,
    meaning: "milliseconds between checks, 500 to 120000",
  },
  {
    name: "system.memory_used.poll_period",
    type: "u64",
    fallback: RESOURCE_DEFAULTS.poll_period,
    meaning: "milliseconds between checks, 500 to 120000",
  },
]);

const NOZZLE = section(
  "nozzle",
  [
    { name: "name", type: "str", meaning: "name of the network device" },
    { name: "ipaddr", type: "str", meaning: "its network" },
    { name: "ipprefix", type: "str", meaning: "prefix of the network" },
    { name: "macaddr", type: "str", fallback: "54:54:01:00:00:00", meaning: "its hardware address" },
  ],
  "later",
);

const UIDGID = section("uidgid", [
  { name: "uid", type: "str", meaning: "user, by number or name, whose programs may connect" },
  { name: "gid", type: "str", meaning: "group, by number or name, whose programs may connect" },
]);

const LEGACY = section(
  "qb",
  [{ name: "ipc_type", type: "str", meaning: "replaced by system.qb_ipc_type" }],
  "legacy",
);

export const OTHER_CATALOGUE: readonly CatalogueKey[] = [
  ...NODE,
  ...LOGGING,
  ...SYSTEM,
  ...QUORUM,
  ...RESOURCES,
  ...NOZZLE,
  ...UIDGID,
  ...LEGACY,
];
