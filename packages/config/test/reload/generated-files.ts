import * as fc from "fast-check";

type Lines = readonly string[];

const section = (name: string, lines: Lines): Lines => [`${name} {`, ...lines, "}"];
/** The generated lines, or none. */
const optional = (part: fc.Arbitrary<Lines>): fc.Arbitrary<Lines> => fc.option(part, { nil: [] as Lines });
/** A line with one of these values, or no line. */
function line(key: string, values: readonly (string | number)[]): fc.Arbitrary<Lines> {
  const setting = fc.constantFrom(...values).map((value): Lines => [`${key}: ${value}`]);
  return optional(setting);
}
const lines = (...parts: fc.Arbitrary<Lines>[]): fc.Arbitrary<Lines> =>
  fc.tuple(...parts).map((found) => found.flat());

const YES_NO = ["yes", "no"];

/** The settings that must be the same in all files of one running node. */
const fixed = fc.record({
  transport: fc.constantFrom("udpu", "udp", "knet"),
  totem: lines(
    line("cluster_name", ["gold", "silver"]),
    line("netmtu", [1200, 1500]),
    line("ip_version", ["ipv4", "ipv4-6", "ipv6-4"]),
    line("threads", [1]),
  ),
  port: line("mcastport", [5405, 6000]),
  system: lines(line("sched_rr", YES_NO), line("move_to_root_cgroup", YES_NO), line("priority", ["max", 3])),
});

type Fixed = typeof fixed extends fc.Arbitrary<infer T> ? T : never;

const timers = lines(
  line("token", [1000, 2000, 3000, 5000, 10000, 20]),
  line("token_coefficient", [0, 100, 650]),
  line("token_retransmit", [50, 238]),
  line("token_retransmits_before_loss_const", [2, 4, 6]),
  line("hold", [15, 180]),
  line("join", [50, 60, 70, 80, 90, 20]),
  line("send_join", [0, 30]),
  line("consensus", [1200, 3000, 6000, 9000, 12000, 40]),
  line("merge", [200, 300]),
  line("downcheck", [1000, 2000]),
  line("fail_recv_const", [2500, 50]),
  line("seqno_unchanged_const", [30, 5]),
  line("miss_count_const", [5, 9]),
  line("window_size", [50, 30]),
  line("max_messages", [17, 5]),
  line("token_warning", [0, 50, 75, 80, 100, 101]),
  line("cancel_token_hold_on_retransmit", YES_NO),
  line("heartbeat_failures_allowed", [0, 1, 3, 40]),
  line("max_network_delay", [50, 200]),
  line("config_version", [1, 7]),
  line("unknown_key", ["x", "y"]),
);

const links = lines(
  line("knet_link_priority", [1]),
  line("knet_ping_interval", [200]),
  line("knet_ping_timeout", [600]),
  line("knet_pong_count", [2, 3]),
);

const quorum = lines(
  line("expected_votes", [1, 3]),
  line("two_node", [0, 1]),
  line("wait_for_all", [0, 1]),
  line("last_man_standing", [0, 1]),
);

const totemLogger = line("debug", ["on", "off"]).map((debug) =>
  section("logger_subsys", ["subsys: TOTEM", ...debug]),
);

const logging = lines(
  line("to_stderr", YES_NO),
  line("to_syslog", YES_NO),
  line("to_logfile", ["no"]),
  line("debug", ["on", "off", "trace"]),
  line("timestamp", ["on", "off", "hires"]),
  line("syslog_facility", ["daemon", "local3"]),
  line("fileline", ["on", "off"]),
  optional(totemLogger),
);

const uidgid = fc
  .uniqueArray(fc.constantFrom("uid: 4242", "uid: 7", "gid: 50", "gid: 4242"))
  .map((accounts) => accounts.flatMap((account) => section("uidgid", [account])));

/** The section for one resource of the machine, or no section. */
function resource(name: string, limits: readonly (string | number)[]): fc.Arbitrary<Lines> {
  const settings = lines(
    line("max", limits),
    line("recovery", ["watchdog", "reboot"]),
    line("poll_period", [100, 700, 3000]),
  );
  return optional(settings.map((keys) => section(name, keys)));
}

const systemResources = lines(resource("memory_used", [80, 95, "much"]), resource("load_15min", [0.7, 4]));

const resources = lines(
  line("watchdog_timeout", [1, 6, 20]),
  line("watchdog_device", ["off", "/dev/watchdog"]),
  systemResources.map((keys) => section("system", keys)),
);

const unknownSection = fc.constantFrom("a", "b").map((word) => section("something", [`of_ours: ${word}`]));

const others = lines(
  resources.map((keys) => section("resources", keys)),
  optional(unknownSection),
);

const LOCAL_NODE_ID = 1;

/** The other nodes in any order, and this node's position among them. */
const nodes = fc
  .record({
    ids: fc.shuffledSubarray([2, 3, 4, 5], { minLength: 0 }),
    at: fc.nat(4),
    votes: fc.option(fc.constantFrom(0, 1, 2), { nil: null }),
    named: fc.boolean(),
    identified: fc.constantFrom(true, true, true, true, false),
  })
  .map(({ ids, at, votes, named, identified }) => {
    const all = [...ids.slice(0, at), LOCAL_NODE_ID, ...ids.slice(at)];
    return all.flatMap((id) => {
      const keys: string[] = [];
      if (identified || id === LOCAL_NODE_ID) keys.push(`nodeid: ${id}`);
      keys.push(`ring0_addr: 10.66.0.${id}`);
      if (named) keys.push(`name: g${id}`);
      if (votes !== null) keys.push(`quorum_votes: ${votes}`);
      return section("node", keys);
    });
  });

const changeable = fc.record({ timers, links, quorum, logging, uidgid, others, nodes });

type Changeable = typeof changeable extends fc.Arbitrary<infer T> ? T : never;

function fileOf(kept: Fixed, free: Changeable): string {
  const interfaceLines = [...kept.port, ...(kept.transport === "knet" ? free.links : [])];
  const ring = interfaceLines.length === 0 ? [] : section("interface", ["linknumber: 0", ...interfaceLines]);
  const totem = ["version: 2", `transport: ${kept.transport}`, ...kept.totem, ...free.timers, ...ring];
  const all = [
    section("totem", totem),
    section("nodelist", free.nodes),
    section("quorum", free.quorum),
    section("logging", free.logging),
    section("system", kept.system),
    free.uidgid,
    free.others,
  ];
  return `${all.flat().join("\n")}\n`;
}

/** Some files that follow one another on one node; node 1 is 10.66.0.1. Some of them are invalid. */
export const filesOfOneNode = fc
  .record({ kept: fixed, first: changeable, next: fc.array(changeable, { minLength: 1, maxLength: 3 }) })
  .map(({ kept, first, next }) => ({
    first: fileOf(kept, first),
    next: next.map((part) => fileOf(kept, part)),
  }));
