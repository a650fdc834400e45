import { type CatalogueKey, ON_OFF, section, YES_NO } from "./catalogue-key.ts";

export const SWITCH: readonly string[] = ["yes", "no", "on", "off"];
export const PRIORITIES: readonly string[] = "alert crit debug emerg err error info notice warning".split(
  " ",
);
export const SYSLOG_FACILITIES: readonly string[] = (
  "auth authpriv cron daemon ftp kern lpr mail news syslog user uucp " +
  "local0 local1 local2 local3 local4 local5 local6 local7"
).split(" ");

const NODE = section("nodelist.node", [
  ["nodeid", "u32", "the IPv4 address; none for knet", "node id, below 65536 for knet; 0 is none"],
  ["name", "str", null, "name of the node; this node is the one with this machine's name or address"],
  ["ringX_addr", "str", null, "address or name on link X, 0 to 7"],
  ["quorum_votes", "u32", "1", "votes of the node"],
]);

/** The keys that the top level and each subsystem may have. */
function loggingKeys(path: string): CatalogueKey[] {
  return section(path, [
    ["to_stderr", "str", "yes", "log to stderr", { choices: SWITCH }],
    ["to_syslog", "str", "yes", "log to syslog", { choices: SWITCH }],
    ["to_logfile", "str", "no", "log to logfile", { choices: SWITCH }],
    ["logfile", "str", null, "path of the log file"],
    ["logfile_priority", "str", "info", "least severe level for file and stderr", { choices: PRIORITIES }],
    ["syslog_facility", "str", "daemon", "facility for syslog", { choices: SYSLOG_FACILITIES }],
    ["syslog_priority", "str", "info", "least severe level for syslog", { choices: PRIORITIES }],
    ["debug", "str", "off", "log at level debug, or trace", { choices: ["on", "off", "trace"] }],
    ["to_file", "str", null, "replaced by to_logfile", { choices: SWITCH, use: "legacy" }],
    ["syslog_level", "str", null, "replaced by syslog_priority", { choices: PRIORITIES, use: "legacy" }],
  ]);
}

const LOGGING: readonly CatalogueKey[] = [
  ...section("logging", [
    ["timestamp", "str", "hires", "prefix each line with a timestamp", { choices: ["on", "off", "hires"] }],
    ["fileline", "str", "off", "log the source file and line", { choices: ON_OFF }],
    ["function_name", "str", "off", "log the function name", { choices: ON_OFF }],
    ["blackbox", "str", "on", "flight recorder", { choices: ON_OFF }],
    ["json", "str", "no", "one JSON object per line", { choices: SWITCH, use: "own" }],
  ]),
  ...loggingKeys("logging"),
  ...section("logging.logger_subsys", [
    ["subsys", "str", null, "the subsystem that the section is about"],
    ["tags", "str", null, "kinds of messages of 1.x", { use: "legacy" }],
  ]),
  ...loggingKeys("logging.logger_subsys"),
  ...section("logging.logging_daemon", [
    ["name", "str", null, "the daemon that the section is about; corosync is this one"],
    ["subsys", "str", null, "a subsystem of that daemon"],
  ]),
  ...loggingKeys("logging.logging_daemon"),
];

const SYSTEM = section("system", [
  [
    "qb_ipc_type",
    "str",
    "native",
    "transport between clients and daemon",
    { choices: ["native", "shm", "socket"] },
  ],
  ["sched_rr", "str", "yes", "real-time scheduling", { choices: YES_NO }],
  ["priority", "str", null, "nice value without sched_rr: a number, max or min"],
  [
    "move_to_root_cgroup",
    "str",
    "auto",
    "move the daemon to the root cgroup",
    { choices: ["yes", "no", "auto"] },
  ],
  [
    "allow_knet_handle_fallback",
    "str",
    "no",
    "knet without privileges, which is always allowed here",
    { choices: YES_NO, use: "stored" },
  ],
  ["state_dir", "str", "/var/lib/corosync", "working directory"],
  [
    "crypto_library",
    "str",
    "openssl",
    "what encrypts the ring's packets",
    { choices: ["openssl", "noble"], use: "own" },
  ],
  ["ipc_socket_dir", "str", null, "folder of the service sockets", { use: "own" }],
  [
    "ipc_backlog_limit",
    "u32",
    "0",
    "MiB of events that may wait for all clients; 0 leaves it to the size of the memory",
    { use: "own" },
  ],
]);

const QUORUM = section("quorum", [
  ["provider", "str", null, "quorum algorithm", { choices: ["corosync_votequorum", "corosync_ykd"] }],
  ["expected_votes", "u32", "sum of the nodes' votes", "votes of the whole cluster"],
  ["votes", "u32", "1", "votes of this node without nodelist"],
  ["two_node", "u8", "0", "one of two nodes is enough"],
  ["wait_for_all", "u8", "two_node", "first quorum only with all nodes"],
  ["last_man_standing", "u8", "0", "expected votes follow the members"],
  [
    "last_man_standing_window",
    "u32",
    "10000",
    "milliseconds until last_man_standing lowers the expected votes",
  ],
  ["auto_tie_breaker", "u8", "0", "half of the votes can be enough"],
  ["auto_tie_breaker_node", "str", "lowest", "lowest, highest, or node ids"],
  ["allow_downscale", "u8", "0", "nodes that leave lower the expected votes"],
  ["expected_votes_tracking", "u8", "0", "remember the highest expected votes"],
  ["leaving_timeout", "u32", "10000", "not used by C any more", { use: "stored" }],
  ["device.model", "str", null, "kind of the quorum device, such as net"],
  ["device.votes", "u32", "sum of the nodes' votes - 1", "votes of the device"],
  ["device.timeout", "u32", "10000", "milliseconds without a heartbeat from the device"],
  ["device.sync_timeout", "u32", "30000", "the device's timeout during a synchronization, in milliseconds"],
  ["device.master_wins", "u8", "0", "the device's partition wins"],
]);

const RESOURCES = section("resources", [
  ["watchdog_device", "str", null, "device of the watchdog, or off"],
  ["watchdog_timeout", "u32", "6", "seconds until the watchdog acts, 2 to 120"],
  ...["system.load_15min", "system.memory_used"].flatMap((name) => [
    [`${name}.max`, "str", null, "limit"] as const,
    [
      `${name}.recovery`,
      "str",
      null,
      "action when the limit is exceeded: watchdog, quit, reboot or shutdown",
    ] as const,
  ]),
  ["system.load_15min.poll_period", "u64", "3000", "milliseconds between checks, 500 to 120000"],
  ["system.memory_used.poll_period", "u64", "3000", "milliseconds between checks, 500 to 120000"],
]);

const NOZZLE = section(
  "nozzle",
  [
    ["name", "str", null, "name of the network device"],
    ["ipaddr", "str", null, "its network"],
    ["ipprefix", "str", null, "prefix of the network"],
    ["macaddr", "str", "54:54:01:00:00:00", "its hardware address"],
  ],
  "later",
);

const UIDGID = section("uidgid", [
  ["uid", "str", null, "user, by number or name, whose programs may connect"],
  ["gid", "str", null, "group, by number or name, whose programs may connect"],
]);

const LEGACY = [
  ...section("qb", [["ipc_type", "str", null, "replaced by system.qb_ipc_type", { use: "legacy" }]]),
];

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
