import { describe, expect, it } from "vitest";
import { evaluate } from "../src/evaluation/evaluate.ts";
import { findAll } from "../src/findings/find-all.ts";
import { parseConfiguration } from "../src/parser/parse-configuration.ts";
import { caseEnvironment } from "./case-environment.ts";
import { caseAccounts, configCases } from "./config-cases.ts";

const NODES = "nodelist {\nnode {\nnodeid: 1\nring0_addr: 10.66.0.1\nextra: 1\n}\n}\n";
const environment = caseEnvironment(configCases[0]!);

function read(text: string) {
  const main = { path: "corosync.conf", content: new TextEncoder().encode(text) };
  const files = { main, uidgid: [] };
  const map = parseConfiguration(files, caseAccounts);
  const findings = findAll(files, map.copy(), [], environment);
  const { configuration, error } = evaluate(map, environment);
  expect(error).toBeNull();
  const summaries = findings.map(({ severity, line, text }) => `${severity} ${line}: ${text}`);
  return {
    warnings: configuration?.unusedKeyWarnings,
    risks: configuration?.riskWarnings,
    findings,
    summaries,
  };
}

const totem = (lines: string) => `totem {\nversion: 2\n${lines}\n}\n`;
const ring = (lines: string) => `interface {\nlinknumber: 0\n${lines}\n}`;

describe("keys and values without effect", () => {
  it.each([
    {
      what: "an unknown key",
      text: totem("transport: udpu\ntoekn: 1000"),
      wanted: ["Unknown keys, which have no effect: totem.toekn (corosync.conf:4)"],
      lines: [4],
    },
    {
      what: "a section of 1.x",
      text: `${totem("transport: udpu")}aisexec {\nuser: root\n}\n`,
      wanted: [
        "aisexec.user (corosync.conf:6) has no effect: obsolete setting for the user and group of the Corosync 1.x daemon",
      ],
      lines: [6],
    },
    {
      what: "section pload",
      text: `${totem("transport: udpu")}pload {\ncount: 1\n}\n`,
      wanted: [
        "pload.count (corosync.conf:6) has no effect: setting of the load test, which reads it from cmap at run time and not from this file",
      ],
      lines: [6],
    },
    {
      what: "tags and an unknown subsystem",
      text: `${totem("transport: udpu")}logging {\nlogger_subsys {\nsubsys: NOSUCH\ntags: enter\n}\n}\n`,
      wanted: [
        "logging.logger_subsys.NOSUCH.tags (corosync.conf:8) has no effect: obsolete setting that selected kinds of log messages in Corosync 1.x",
        "logging.logger_subsys.NOSUCH.subsys (corosync.conf:7) is not a known subsystem, so the section has no effect",
      ],
      lines: [8, 7],
    },
    {
      what: "multicast with udpu",
      text: totem(`transport: udpu\n${ring("mcastaddr: 239.1.1.1\nbroadcast: yes")}`),
      wanted: [
        "totem.interface.0.broadcast (corosync.conf:7) has no effect with transport udpu",
        "totem.interface.0.mcastaddr (corosync.conf:6) has no effect with transport udpu",
      ],
      lines: [7, 6],
    },
    {
      what: "multicast with broadcast",
      text: totem(`transport: udp\n${ring("mcastaddr: 239.1.1.1\nbroadcast: yes")}`),
      wanted: ["totem.interface.0.mcastaddr (corosync.conf:6) has no effect with broadcast: yes"],
      lines: [6],
    },
    {
      what: "another IPC transport",
      text: `${totem("transport: udpu")}system {\nqb_ipc_type: socket\n}\n`,
      wanted: ["system.qb_ipc_type (corosync.conf:6) socket has no effect: shared memory is used"],
      lines: [6],
    },
    {
      what: "an address of two nodes",
      text: totem("transport: udpu"),
      nodelist: NODES.replace(/}\n$/, "node {\nnodeid: 2\nring0_addr: 10.66.0.1\n}\n}\n"),
      wanted: ["nodelist.node.1.ring0_addr (corosync.conf:13) is the same as nodelist.node.0.ring0_addr"],
      lines: [13],
    },
    {
      what: "votes without a provider",
      text: `${totem("transport: udpu")}quorum {\ntwo_node: 1\n}\n`,
      wanted: ["quorum.two_node (corosync.conf:6) has no effect without quorum.provider"],
      lines: [6],
    },
    {
      what: "keys that depend on another key or on the nodelist",
      text: `${totem("transport: udpu")}quorum {\nprovider: corosync_votequorum\nlast_man_standing_window: 9\nvotes: 2\ndevice {\ntimeout: 5\n}\n}\n`,
      wanted: [
        "quorum.device.timeout (corosync.conf:10) has no effect without quorum.device.model",
        "quorum.last_man_standing_window (corosync.conf:7) has no effect without quorum.last_man_standing",
        "quorum.votes (corosync.conf:8) has no effect with a nodelist",
      ],
      lines: [10, 7, 8],
    },
    {
      what: "interface sections of 2.x",
      text: totem(
        "interface {\nringnumber: 0\nmcastport: 5500\n}\ninterface {\nringnumber: 1\nmcastport: 5600\n}",
      ),
      wanted: [
        "totem.interface.ringnumber (corosync.conf:8) has no effect: use linknumber",
        "totem.interface.ringnumber (corosync.conf:4) is ignored, because line 8 sets it again",
        "totem.interface.0.mcastport (corosync.conf:5) is ignored, because line 9 sets it again",
      ],
      lines: [8, 4, 5],
    },
    {
      what: "a key that is set twice, unless to the same value",
      text: totem("token: 5000\njoin: 60\ntoken: 4000\njoin: 60"),
      wanted: ["totem.token (corosync.conf:3) is ignored, because line 5 sets it again"],
      lines: [3],
    },
    {
      what: "last_man_standing with a node of three votes",
      text: `${totem("")}quorum {\nprovider: corosync_votequorum\nlast_man_standing: 1\n}\n`,
      nodelist: NODES.replace("extra: 1", "quorum_votes: 3"),
      wanted: [
        "quorum.last_man_standing (corosync.conf:7) has no effect, because a node has more than one vote",
      ],
      lines: [7],
    },
    {
      what: "vote settings that others overrule",
      text: `${totem("")}quorum {\nprovider: corosync_votequorum\nexpected_votes: 5\nallow_downscale: 1\nauto_tie_breaker_node: 8 9\n}\n`,
      wanted: [
        "quorum.auto_tie_breaker_node (corosync.conf:9) names no node of the nodelist, so auto_tie_breaker has no effect",
        "quorum.expected_votes (corosync.conf:7) has no effect with allow_downscale",
      ],
      lines: [9, 7],
    },
    {
      what: "votes with YKD",
      text: `${totem("")}quorum {\nprovider: corosync_ykd\ntwo_node: 1\n}\n`,
      wanted: ["quorum.two_node (corosync.conf:7) has no effect with provider corosync_ykd"],
      lines: [7],
    },
    {
      what: "knet settings that others overrule",
      text: totem(
        `link_mode: rr\nknet_mtu: 1400\nknet_pmtud_interval: 9\nknet_compression_level: 3\n${ring("knet_link_priority: 2")}`,
      ),
      wanted: [
        "totem.interface.0.knet_link_priority (corosync.conf:9) has no effect with link_mode rr",
        "totem.knet_compression_level (corosync.conf:6) has no effect without knet_compression_model",
        "totem.knet_pmtud_interval (corosync.conf:5) has no effect with knet_mtu",
      ],
      lines: [9, 6, 5],
    },
    {
      what: "a key file and secauth without encryption",
      text: totem("keyfile: /k\nsecauth: on\ncrypto_cipher: none\ncrypto_hash: none"),
      wanted: [
        "totem.keyfile (corosync.conf:3) has no effect without encryption",
        "totem.secauth (corosync.conf:4) has no effect with crypto_cipher and crypto_hash none",
      ],
      lines: [3, 4],
    },
    {
      what: "a log file that is not used",
      text: `${totem("")}logging {\nlogfile: /l\n}\n`,
      wanted: ["logging.logfile (corosync.conf:6) has no effect without to_logfile: yes"],
      lines: [6],
    },
  ])(
    "$what is named with its line at the start and by --explain",
    ({ text, nodelist = NODES, wanted, lines }) => {
      const { warnings, findings } = read(text + nodelist);
      expect(warnings).toEqual(wanted);
      for (const line of lines) {
        const onLine = findings.filter((one) => one.severity === "warning" && one.line === line);
        expect(onLine).toHaveLength(1);
      }
    },
  );

  it("does not warn about effective settings", () => {
    const multicast = totem(`transport: udp\n${ring("mcastaddr: 239.1.1.1\nbroadcast: no")}`);
    const other = "system {\nqb_ipc_type: shm\n}\nlogging {\nlogger_subsys {\nsubsys: CPG\n}\n}\n";
    expect(read(`${multicast}${NODES}${other}`).warnings).toEqual([]);
  });

  it("names eight unknown keys at most", () => {
    const keys = Array.from({ length: 10 }, (_, index) => `own${index}: 1`).join("\n");
    const { warnings } = read(`${totem(`transport: udpu\n${keys}`)}${NODES}`);
    expect(warnings).toHaveLength(1);
    expect(warnings?.[0]).toMatch(/own7 \(corosync.conf:11\) and 2 more$/);
  });
});

describe("risky settings", () => {
  const nodes = (count: number) => {
    const node = (id: number) => `node {\nnodeid: ${id}\nring0_addr: 10.66.0.${id}\n}\n`;
    const sections = Array.from({ length: count }, (_, i) => node(i + 1));
    return `nodelist {\n${sections.join("")}}\n`;
  };
  const twoNode = `${totem("transport: udpu")}quorum {\nprovider: corosync_votequorum\ntwo_node: 1\n}\n`;

  it("warns that two_node with three nodes allows two quorate parts", () => {
    const text =
      "quorum.two_node is set and the nodelist has 3 nodes: two parts of the cluster can be quorate at once";
    const { risks, summaries } = read(`${twoNode}${nodes(3)}`);
    expect(risks).toEqual([expect.stringContaining(text)]);
    expect(summaries).toEqual([`warning 7: ${text}`]);
  });

  it.each([
    { what: "29 nodes with the defaults", lines: "", count: 29, seconds: 45 },
    { what: "a long token timeout", lines: "token: 30000", count: 2, seconds: 66 },
    { what: "a long failure timeout", lines: "failure_timeout: 50000", count: 3, seconds: 50 },
  ])(
    "notes that $what stop the ring for more than 45 s, without an instruction",
    ({ lines, count, seconds }) => {
      const { summaries, findings } = read(`${totem(`transport: udpu\n${lines}`)}${nodes(count)}`);
      expect(summaries).toEqual([expect.stringMatching(`^note .* stops the ring for ${seconds} s`)]);
      expect(findings[0]!.reason).not.toMatch(/lower|set /i);
    },
  );

  it.each([
    { token: 30_000, consensus: 35_999, count: 3, isShort: true },
    { token: 30_000, consensus: 36_000, count: 3, isShort: false },
    { token: 30_000, consensus: 6000, count: 2, isShort: false },
    { token: 5000, consensus: 6000, count: 16, isShort: true },
  ])(
    "judges consensus $consensus with token $token and $count nodes",
    ({ token, consensus, count, isShort }) => {
      const { risks } = read(totem(`token: ${token}\nconsensus: ${consensus}`) + nodes(count));
      expect(risks).toEqual(isShort ? [expect.stringContaining("less than 1.2 times the token")] : []);
    },
  );

  it.each([
    { what: "a quarantine time", lines: "quarantine_time: 10000", count: 3 },
    { what: "28 nodes with the defaults", lines: "", count: 28 },
    { what: "40 nodes with a failure timeout", lines: "failure_timeout: 800", count: 40 },
  ])("accepts $what", ({ lines, count }) => {
    const text = totem(`transport: udpu\n${lines}`) + nodes(count);
    expect(read(text).summaries).toEqual([]);
  });

  it.each([
    { count: 2, mode: undefined, isNoted: true },
    { count: 2, mode: "off", isNoted: true },
    { count: 2, mode: "on", isNoted: false },
    { count: 4, mode: undefined, isNoted: false },
  ])(
    "notes the lack of heuristics for $count nodes with mode $mode: $isNoted",
    ({ count, mode, isNoted }) => {
      const heuristics = mode === undefined ? "" : `heuristics {\nmode: ${mode}\n}\n`;
      const device = `device {\nmodel: net\nvotes: 1\nnet {\nhost: 192.0.2.9\n}\n${heuristics}}`;
      const quorum = `quorum {\nprovider: corosync_votequorum\n${device}\n}\n`;
      const note = { severity: "note", text: expect.stringContaining("without heuristics") };
      expect(read(totem("transport: udpu") + quorum + nodes(count)).findings).toMatchObject(
        isNoted ? [note] : [],
      );
    },
  );

  it("warns that a nodelist without ring0_addr loses the coefficient", () => {
    const named = nodes(4).replace(/ring0_addr: (.*)/g, "name: $1\nring1_addr: $1");
    expect(read(`${totem("")}${named}`).summaries).toEqual([
      expect.stringMatching(/token_coefficient is not applied.* 3000 ms for 4 nodes/),
    ]);
  });

  it.each([
    {
      lines: ring("knet_ping_interval: 2000"),
      finding: /^warning 5: .*0.knet_ping_interval .2000 ms.*0.knet_ping_timeout .1500 ms/,
    },
    {
      lines: ring("knet_ping_timeout: 750"),
      finding: /^warning 5: .*0.knet_ping_interval .750 ms.*0.knet_ping_timeout .750 ms/,
    },
    {
      lines: "token_retransmit: 3000",
      finding: /^warning 3: totem.token_retransmit .3000 ms.* totem.token .3000 ms/,
    },
    { lines: "hold: 4000", finding: /^warning 3: totem.hold .4000 ms.* totem.token .3000 ms/ },
    { lines: "send_join: 4000", finding: /^warning 3: totem.send_join .4000 ms.* totem.consensus .3600 ms/ },
  ])("names both timers that contradict each other with $lines", ({ lines, finding }) => {
    expect(read(totem(lines) + nodes(2)).summaries).toEqual([expect.stringMatching(finding)]);
  });

  it("compares a timer with the timeout that follows from the number of nodes", () => {
    const text = totem(ring("knet_ping_interval: 2000")) + nodes(8);
    expect(read(text).risks).toEqual([]);
  });

  it("ignores the ping times of udpu", () => {
    const link = ring("knet_ping_interval: 2000");
    const text = totem(`transport: udpu\n${link}`) + nodes(2);
    expect(read(text).risks).toEqual([]);
  });

  it.each([
    ["expected_votes: 3", "^warning 7: quorum.expected_votes is 3, but there are 4 votes"],
    ["expected_votes: 5\ndevice {\nmodel: net\nvotes: 3\n}", "is 5, but there are 7 votes"],
    ["last_man_standing: 1", "^note 7: quorum.last_man_standing is safe only with fencing"],
    ["auto_tie_breaker: 1\nauto_tie_breaker_node: 3 1", "several ids is safe only with fencing"],
    ["auto_tie_breaker: 1\nwait_for_all: 1", "wait_for_all is safe only with fencing"],
    ["expected_votes: 4", null],
    ["expected_votes: 1\nallow_downscale: 1", null],
    ["auto_tie_breaker: 1\nauto_tie_breaker_node: 3", null],
    ["wait_for_all: 1\nauto_tie_breaker_node: 3 1", null],
  ])("says whether %j lets two parts of four nodes be quorate", (lines, text) => {
    const { summaries } = read(twoNode.replace("two_node: 1", lines) + nodes(4));
    const risks = summaries.filter((one) => /at once|fencing/.test(one));
    expect(risks).toEqual(text === null ? [] : [expect.stringMatching(text)]);
  });

  it("accepts two_node with two nodes", () => {
    expect(read(`${twoNode}${nodes(2)}`)).toMatchObject({ risks: [], summaries: [] });
  });
});

it.each([
  { lines: "cluster_name: a", service: "/opt/jobs", isRecommended: true },
  { lines: "cluster_uuid: 0f", service: "/opt/jobs", isRecommended: false },
  { lines: "cluster_name: a", service: "@corosync/lock", isRecommended: false },
])("recommends a uuid with $lines and the service $service: $isRecommended", (row) => {
  const text = `${totem(`transport: udpu\n${row.lines}`)}service {\nname: ${row.service}\n}\n${NODES}`;
  const note = "note 7: a service is loaded, but totem.cluster_uuid is not set";
  expect(read(text).summaries.filter((one) => one.includes("uuid"))).toEqual(row.isRecommended ? [note] : []);
});
