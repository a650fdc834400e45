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

const NODELIST = section("nodelist", [
  {
    name: "highest_nodeid",
    type: "u32",
    meaning:
      "the highest node id that has been used, so that a new node does not get the id of a removed node",
    use: "own",
  },
]);

const NODE = section("nodelist.node", [
  {
    name: "nodeid",
    type: "u32",
    fallback: "the IPv4 address; none for knet",
    meaning: "id of the node, which must be below 65536 with knet; 0 means that no id is set",
  },
  {
    name: "name",
    type: "str",
    meaning: "name of the node; a daemon finds its own node by the host's name or address",
  },
  {
    name: "ringX_addr",
    type: "str",
    meaning: `the node's address or host name on link X, where X is 0 to ${MAX_LINKS - 1}`,
  },
  {
    name: "quorum_votes",
    type: "u32",
    fallback: QUORUM_DEFAULTS.votes,
    meaning: "number of votes that the node has",
  },
]);

/** The keys that the top level and each subsystem may have. */
function loggingKeys(path: string): CatalogueKey[] {
  return section(path, [
    {
      name: "to_stderr",
      type: "str",
      fallback: LOGGING_DEFAULTS.to_stderr,
      meaning: "whether to log to stderr",
      choices: SWITCH,
    },
    {
      name: "to_syslog",
      type: "str",
      fallback: LOGGING_DEFAULTS.to_syslog,
      meaning: "whether to log to syslog",
      choices: SWITCH,
    },
    {
      name: "to_logfile",
      type: "str",
      fallback: "no",
      meaning: "whether to log to the file that logfile names",
      choices: SWITCH,
    },
    { name: "logfile", type: "str", meaning: "path of the log file" },
    {
      name: "logfile_priority",
      type: "str",
      fallback: LOGGING_DEFAULTS.logfile_priority,
      meaning: "least severe level that is written to the log file and to stderr",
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
      meaning: "least severe level that is sent to syslog",
      choices: PRIORITIES,
    },
    {
      name: "debug",
      type: "str",
      fallback: "off",
      meaning: "whether to also log messages of level debug (on), or of levels debug and trace (trace)",
      choices: ["on", "off", "trace"],
    },
    {
      name: "to_file",
      type: "str",
      meaning: "obsolete setting, replaced by to_logfile",
      choices: SWITCH,
      use: "legacy",
    },
    {
      name: "syslog_level",
      type: "str",
      meaning: "obsolete setting, replaced by syslog_priority",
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
      meaning: "whether each log line begins with a timestamp",
      choices: ["on", "off", "hires"],
    },
    {
      name: "fileline",
      type: "str",
      fallback: "off",
      meaning: "whether to log the source file and line number",
      choices: ON_OFF,
    },
    {
      name: "function_name",
      type: "str",
      fallback: "off",
      meaning: "whether to log the function name",
      choices: ON_OFF,
    },
    {
      name: "blackbox",
      type: "str",
      fallback: LOGGING_DEFAULTS.blackbox,
      meaning: "whether to keep recent log messages in the flight recorder",
      choices: ON_OFF,
    },
    {
      name: "json",
      type: "str",
      fallback: "no",
      meaning: "whether to write the log as one JSON object per line",
      choices: SWITCH,
      use: "own",
    },
  ]),
  ...loggingKeys("logging"),
  ...section("logging.logger_subsys", [
    { name: "subsys", type: "str", meaning: "the subsystem that this section configures" },
    {
      name: "tags",
      type: "str",
      meaning: "obsolete setting that selected kinds of log messages in Corosync 1.x",
      use: "legacy",
    },
  ]),
  ...loggingKeys("logging.logger_subsys"),
  ...section("logging.logging_daemon", [
    {
      name: "name",
      type: "str",
      meaning: "the daemon that this section configures; the name of this daemon is corosync",
    },
    {
      name: "subsys",
      type: "str",
      meaning: "the subsystem of the named daemon that this section configures",
    },
  ]),
  ...loggingKeys("logging.logging_daemon"),
];

const SYSTEM = section("system", [
  {
    name: "qb_ipc_type",
    type: "str",
    fallback: "native",
    meaning: "IPC transport between client programs and the daemon",
    choices: ["native", "shm", "socket"],
  },
  {
    name: "sched_rr",
    type: "str",
    fallback: SYSTEM_DEFAULTS.sched_rr,
    meaning: "whether the daemon uses real-time scheduling",
    choices: YES_NO,
  },
  {
    name: "priority",
    type: "str",
    meaning: "nice value of the daemon when sched_rr is not in use: a number, max or min",
  },
  {
    name: "move_to_root_cgroup",
    type: "str",
    fallback: SYSTEM_DEFAULTS.move_to_root_cgroup,
    meaning: "whether to move the daemon to the root cgroup",
    choices: ["yes", "no", "auto"],
  },
  {
    name: "allow_knet_handle_fallback",
    type: "str",
    fallback: "no",
    meaning: "permission to run knet without privileges, which this implementation always allows",
    choices: YES_NO,
    use: "stored",
  },
  {
    name: "state_dir",
    type: "str",
    fallback: DEFAULT_PATHS.stateDirectory,
    meaning: "the daemon's working directory, where it keeps its state",
  },
  {
    name: "accept_remote_config",
    type: "str",
    fallback: "no",
    meaning: "whether corosync-cluster, on any node, may replace this node's corosync.conf and authkey",
    choices: YES_NO,
    use: "own",
  },
  {
    name: "crypto_library",
    type: "str",
    fallback: SYSTEM_DEFAULTS.crypto_library,
    meaning: "the library that encrypts the ring's packets",
    choices: ["openssl", "noble"],
    use: "own",
  },
  {
    name: "ipc_socket_dir",
    type: "str",
    meaning: "directory for the sockets that client programs connect to",
    use: "own",
  },
  {
    name: "ipc_backlog_limit",
    type: "u32",
    fallback: "0",
    meaning:
      "maximum MiB of unread events, for all clients together; 0 derives the limit from the size of the memory",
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
    meaning: "total number of votes when all nodes are up",
  },
  {
    name: "votes",
    type: "u32",
    notCompared: "perNode",
    fallback: QUORUM_DEFAULTS.votes,
    meaning: "number of votes of this node, if the file has no nodelist",
  },
  {
    name: "two_node",
    type: "u8",
    fallback: "0",
    meaning: "whether a single node of a two-node cluster has quorum",
  },
  {
    name: "wait_for_all",
    type: "u8",
    fallback: "two_node",
    meaning: "whether the cluster first becomes quorate only when all nodes are present",
  },
  {
    name: "last_man_standing",
    type: "u8",
    fallback: "0",
    meaning: "whether the expected votes are lowered to those of the remaining members",
  },
  {
    name: "last_man_standing_window",
    type: "u32",
    fallback: QUORUM_DEFAULTS.last_man_standing_window,
    meaning: "milliseconds until last_man_standing lowers the expected votes",
  },
  {
    name: "auto_tie_breaker",
    type: "u8",
    fallback: "0",
    meaning: "whether exactly half of the votes give quorum to the partition with the tie breaker node",
  },
  {
    name: "auto_tie_breaker_node",
    type: "str",
    fallback: QUORUM_DEFAULTS.auto_tie_breaker_node,
    meaning: "the node that breaks a tie: lowest, highest, or a list of node ids",
  },
  {
    name: "allow_downscale",
    type: "u8",
    fallback: "0",
    meaning: "whether the expected votes are lowered when a node leaves cleanly",
  },
  {
    name: "expected_votes_tracking",
    type: "u8",
    fallback: "0",
    meaning: "whether to store the highest expected votes across restarts",
  },
  {
    name: "leaving_timeout",
    type: "u32",
    fallback: "10000",
    meaning: "obsolete setting, which C Corosync no longer uses either",
    use: "stored",
  },
  { name: "device.model", type: "str", meaning: "kind of the quorum device, such as net" },
  {
    name: "device.votes",
    type: "u32",
    fallback: "sum of the nodes' votes - 1",
    meaning: "number of votes that the quorum device has",
  },
  {
    name: "device.timeout",
    type: "u32",
    fallback: QUORUM_DEFAULTS.device.timeout,
    meaning: "milliseconds without a heartbeat after which the quorum device counts as lost",
  },
  {
    name: "device.sync_timeout",
    type: "u32",
    fallback: QUORUM_DEFAULTS.device.sync_timeout,
    meaning: "the quorum device's timeout during a synchronization, in milliseconds",
  },
  {
    name: "device.master_wins",
    type: "u8",
    fallback: "0",
    meaning: "whether the partition in which the quorum device votes is quorate",
  },
]);

const RECOVERY = "action when the limit is exceeded: watchdog, quit, reboot or shutdown";

const RESOURCES = section("resources", [
  { name: "watchdog_device", type: "str", meaning: "path of the watchdog device, or off" },
  {
    name: "watchdog_timeout",
    type: "u32",
    fallback: RESOURCE_DEFAULTS.watchdog_timeout,
    meaning: "timeout of the watchdog in seconds, from 2 to 120",
  },
  { name: "system.load_15min.max", type: "str", meaning: "limit for the 15-minute load average" },
  { name: "system.load_15min.recovery", type: "str", meaning: RECOVERY },
  { name: "system.memory_used.max", type: "str", meaning: "limit for the host's memory use, in percent" },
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
    { name: "name", type: "str", meaning: "name of the nozzle network device" },
    { name: "ipaddr", type: "str", meaning: "network address of the nozzle device" },
    { name: "ipprefix", type: "str", meaning: "prefix length of the nozzle device's network" },
    {
      name: "macaddr",
      type: "str",
      fallback: "54:54:01:00:00:00",
      meaning: "hardware address of the nozzle device",
    },
  ],
  "later",
);

const UIDGID = section("uidgid", [
  { name: "uid", type: "str", meaning: "user, by number or name, whose programs may connect" },
  { name: "gid", type: "str", meaning: "group, by number or name, whose programs may connect" },
]);

const LEGACY = section(
  "qb",
  [{ name: "ipc_type", type: "str", meaning: "obsolete setting, replaced by system.qb_ipc_type" }],
  "legacy",
);

export const OTHER_CATALOGUE: readonly CatalogueKey[] = [
  ...NODELIST,
  ...NODE,
  ...LOGGING,
  ...SYSTEM,
  ...QUORUM,
  ...RESOURCES,
  ...NOZZLE,
  ...UIDGID,
  ...LEGACY,
];
