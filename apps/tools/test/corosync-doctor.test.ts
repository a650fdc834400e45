import { readFileSync } from "node:fs";
import { describe, expect, it } from "vitest";
import { measured } from "../src/doctor/ask-daemon.ts";
import type { CauseName } from "../src/doctor/cause.ts";
import { diagnose, needsSecondPass } from "../src/doctor/diagnose.ts";
import type { Evidence, FileFinding } from "../src/doctor/evidence.ts";
import { reportJson, reportText } from "../src/doctor/report.ts";
import { runningSettings } from "../src/doctor/settings.ts";
import { type Difference, device, evidence, ring, SHARED, traffic } from "./doctor-evidence.ts";
import { checkLine } from "./json-lines.ts";
import { link, node, status, VOTES } from "./node-status.ts";

const LONG_HOLD = { settings: { "totem.hold": "4000", "totem.token": "3000" } };
const RARE_PINGS = {
  settings: { "totem.interface.0.knet_ping_interval": "5000", "totem.interface.0.knet_ping_timeout": "1500" },
};

const withFile = (digest: string, isCommitted: boolean) => ({
  file: { path: "/c", notLoaded: [], error: null, keyError: null, origin: { digest, isCommitted } },
});
const finding = (severity: FileFinding["severity"], text: string): FileFinding => {
  return { severity, location: "corosync.conf:3", key: null, text, reason: "", suggestion: null };
};
const BANK = { otherClusterName: "bank" };
const FULL_QUEUE = { "pg.msg_reserved": 900, "pg.msg_queue_avail": 100 };
const WITH_NAT = { 3: { nodes: [node(1), node(2), node(3, {}, ["10.0.0.3"])] } };
const left = (nodeId: number, kind: string) => ({ left: [{ nodeId, kind, text: kind }] });
/** The evidence of a ring that was formed again and again. */
const CHURN = { 1: { rings: Array.from({ length: 21 }, (_, index) => ring(50 - 2 * index)) } };
const CUTS = { failuresAgoMs: [55_000, 40_000, 25_000, 10_000] };
const STALLED = { messages: { delivered: 0, medianMs: 3000, longestMs: 3000 } };
const distant = (medianMs: number) => ({ echoes: { 3: { sent: 150, answered: 150, medianMs } } });
const LINK = evidence().settings!.links[0]!;
const OF_3 = "192.0.2.3";
const silent = (seen: object, missing: readonly number[] = [3]): Difference => ({
  missing,
  peers: Object.fromEntries(missing.map((id) => [`192.0.2.${id}`, null])),
  probes: Object.fromEntries(missing.map((id) => [`192.0.2.${id}`, seen])),
});
const heard = (received: object, sent: object = {}): Difference => ({
  missing: [3],
  peers: { [OF_3]: traffic(3, received, sent) },
});

const OLD_VERSION = "Received config version (2) is different than my config version (1)! Exiting";
const OUTDATED = {
  state: "absent" as const,
  reason: "",
  exits: [{ agoMs: 9000, code: 0, reason: OLD_VERSION }],
};

const PROBLEMS: readonly (readonly [CauseName, string, Difference])[] = [
  ["daemon-absent", "no daemon", { silent: { state: "absent", reason: "nobody answers", exits: [] } }],
  [
    "file-error",
    "an invalid file and no daemon",
    {
      silent: { state: "absent", reason: "nobody answers", exits: [] },
      file: { findings: [finding("error", "Missing closing brace")] },
    },
  ],
  [
    "node-removed",
    "a node that was removed",
    {
      silent: { state: "absent", reason: "nobody answers", exits: [] },
      file: { isRemoved: true, findings: [finding("error", "This host is not in the nodelist")] },
    },
  ],
  ["file-refused", "an invalid file", { file: { findings: [finding("error", "Missing closing brace")] } }],
  ["daemon-stopped", "a stopped process", { silent: { state: "silent", pid: 7, stopped: true } }],
  ["daemon-silent", "a daemon that hangs", { silent: { state: "silent", pid: 7, stopped: false } }],
  [
    "state-directory",
    "a full disk",
    {
      host: {
        directoryFaults: [{ use: "state", path: "/var/lib/corosync", fault: "its file system is full" }],
      },
    },
  ],
  ["interface-down", "an interface that is down", { host: { interfaces: [device({ state: "disabled" })] } }],
  ["address-missing", "an address that is gone", { host: { interfaces: [] } }],

  [
    "local-packet-drop",
    "pings that are not answered, and a daemon that can form no ring",
    {
      daemon: { statistics: { "srp.continuous_gather": 4 } },
      links: { "1-2": { pongs: 0 }, "1-3": { pongs: 0 } },
      peers: { [OF_3]: traffic(3, {}, { pongs: 0 }) },
    },
  ],

  ["local-packet-drop", "pings that the daemon does not get", heard({}, { pongs: 0 })],
  ["one-way-link", "pings without answers", heard({ pongs: 0 })],
  ["unknown", "a non-member that answers pings", heard({})],
  [
    "corosync-2",
    "packets of Corosync 2",
    heard({ kinds: [{ protocol: "corosync2", crypto: "as-configured" }] }),
  ],
  ["transport-mismatch", "packets of udpu", heard({ kinds: [{ protocol: "totem", crypto: "none" }] })],
  [
    "crypto-mismatch",
    "packets that are not encrypted",
    heard({ kinds: [{ protocol: "knet", crypto: "none" }] }),
  ],
  [
    "key-mismatch",
    "packets that fail authentication",
    heard({ kinds: [{ protocol: "unknown", crypto: "unreadable" }] }),
  ],
  ["port-mismatch", "packets to another port", heard({ ports: [5505] })],
  ["node-id-mismatch", "packets of another node id", heard({ nodeIds: [4] })],
  [
    "address-mismatch",
    "packets of the node from an address that is not listed",
    { missing: [3], peers: { [OF_3]: null, "192.0.2.33": traffic(3) } },
  ],
  ["unlisted-node", "packets of a node that is not listed", { peers: { "192.0.2.4": traffic(4) } }],
  ["peer-daemon-absent", "a machine without a daemon", silent({ isPortClosed: true })],
  ["unknown", "a machine whose daemon is silent", silent({})],

  ["unknown", "no machine that answers", silent({}, [2, 3])],
  ["packet-loss", "pings that are lost", { links: { "1-3": { pongs: 140 } } }],
  ["large-packets", "large packets that are lost", { probes: { [OF_3]: { largePackets: false } } }],
  [
    "latency",
    "slow echoes and messages",
    { daemon: { ...distant(400), messages: { delivered: 5, medianMs: 800, longestMs: 900 } } },
  ],
  ["latency", "echoes so slow that the ring stalls", { daemon: { ...distant(900), ...STALLED } }],
  ["unknown", "a stall, and a distant node", { daemon: { ...distant(66), ...STALLED } }],
  ["unknown", "a silent node, and another that is distant", { ...silent({}, [2]), daemon: distant(900) }],
  [
    "unknown",
    "a silent node, and loss on the way to another",
    { ...silent({}, [2]), links: { "1-3": { pongs: 140 } } },
  ],

  ["too-many-expected-votes", "more votes than there are", { votes: { expectedVotes: 9, quorum: 5 } }],
  ["two-node-with-more", "two_node in force with three nodes", { votes: { twoNode: true } }],
  ["qnetd-mismatch", "a qnetd that has moved", { file: { qnetd: { written: "b:5403", inUse: "a:5403" } } }],
  [
    "too-many-expected-votes",
    "no votes at all",
    { daemon: { nodes: [1, 2, 3].map((id) => node(id, { listedVotes: 0 })), others: [] } },
  ],
  [
    "wait-for-all",
    "a node that waits for all",
    {
      ...silent({ isPortClosed: true }),
      daemon: { quorate: false },
      votes: { waitForAll: true, totalVotes: 2 },
    },
  ],
  ["too-few-votes", "too few votes", { daemon: { quorate: false }, votes: { totalVotes: 1 } }],
  ["quorum-device", "a quorum device that does not run", { shared: { "quorum.device.model": "net" } }],
  ["cluster-name-mismatch", "a member with another name", { nodes: { 3: BANK } }],
  ["config-version-mismatch", "files of two versions", { versions: { 2: 2, 3: 2 } }],
  ["not-loaded", "a file that was not loaded", { file: { notLoaded: ["totem.token"] } }],
  [
    "not-loaded",
    "another node's file",
    { reports: { 3: { file: { path: "/c", notLoaded: ["totem.token"], error: null, keyError: null } } } },
  ],
  [
    "file-conflict",
    "a committed file beside one that something else has written",
    { reports: { 1: withFile("aa", false), 3: withFile("bb", true) } },
  ],
  [
    "key-not-loaded",
    "a replaced key",
    { reports: { 3: { file: { path: "/c", notLoaded: [], error: null, keyError: "other" } } } },
  ],
  [
    "ping-timer-conflict",
    "pings that are rarer than their timeout",
    { reports: { 1: RARE_PINGS, 2: RARE_PINGS, 3: RARE_PINGS } },
  ],
  [
    "ring-timer-conflict",
    "a hold that is longer than the token timeout",
    { reports: { 1: LONG_HOLD, 2: LONG_HOLD, 3: LONG_HOLD } },
  ],
  ["token-short", "a short token timeout", { reports: { 1: { tokenMs: 250 } } }],
  [
    "clean-shutdown",
    "a node in maintenance",
    {
      ...silent({ isPortClosed: true }),
      reports: { 1: { rings: [ring(20, { cause: "shutDown", ...left(3, "shutDown") })] } },
    },
  ],
  [
    "settings-mismatch",
    "many rings, and another token timeout",
    { reports: { ...CHURN, 3: { effectiveSettings: { ...SHARED, "totem.token": "1650" } } } },
  ],
  [
    "nodelist-mismatch",
    "a member that lacks a node",
    { reports: { 2: { nodes: [node(1), node(2), node(3, { listedVotes: null })] } } },
  ],
  [
    "nodelist-mismatch",
    "another address on a link that is down",
    { reports: WITH_NAT, links: { "1-3": { connected: false } } },
  ],
  ["unknown", "links that went down while the daemons ran", { links: { "1-2": CUTS, "3-2": CUTS } }],
  [
    "daemon-paused",
    "links that went down while a daemon did not run",
    {
      links: { "1-2": CUTS },
      reports: { 2: { pauses: CUTS.failuresAgoMs.map((agoMs) => ({ agoMs: agoMs + 1000, ms: 2500 })) } },
    },
  ],
  [
    "scheduling",
    "slow echoes from a daemon that waits for a CPU",
    {
      reports: { 3: { cpuWaitShare: 0.9 } },
      daemon: {
        echoes: { 3: { sent: 150, answered: 140, medianMs: 400 } },
        messages: { delivered: 4, medianMs: 700, longestMs: 900 },
      },
    },
  ],
  [
    "daemon-restarted",
    "a daemon that was killed",
    {
      reports: {
        1: { rings: [ring(30, left(3, "silent"))] },
        3: { uptimeMs: 20_000, exits: [{ agoMs: 20_000, code: null, reason: "killed" }] },
      },
    },
  ],
  ["link-mismatch", "pings with another link's number", heard({ links: [1], ports: [5406] })],
  [
    "clean-shutdown",
    "a node that left as soon as it had joined with an old version",
    {
      ...silent({ isPortClosed: true }),
      versions: { 1: 2, 2: 2 },
      reports: {
        1: {
          rings: [
            ring(9, { cause: "foreignNode", joined: [3] }),
            ring(8, { cause: "shutDown", ...left(3, "shutDown") }),
          ],
        },
      },
    },
  ],
  ["outdated-file", "a daemon that exited for its old version", { silent: OUTDATED }],
  [
    "daemon-absent",
    "such a daemon whose file has been replaced since",
    { file: { configVersion: 2 }, silent: OUTDATED },
  ],
  [
    "peer-daemon-absent",
    "a full queue, and a dead member whose link has not timed out",
    {
      daemon: STALLED,
      reports: { 1: { statistics: FULL_QUEUE }, 3: null },
      links: { "1-3": { pongs: 0 }, "2-3": { pongs: 0 } },
      peers: { [OF_3]: null },
      probes: { [OF_3]: { isPortClosed: true } },
    },
  ],
  [
    "unknown",
    "a full queue in a ring that turns",
    { reports: { 1: { statistics: FULL_QUEUE, packets: { multicasts: 9000, retransmissions: 0 } } } },
  ],
  [
    "state-directory",
    "a stalled disk on another node",
    { daemon: STALLED, reports: { 3: { stall: { path: "/var/lib/corosync/ringid_3", ms: 9000 } } } },
  ],
  [
    "path-broken",
    "a node that only another one reaches",
    { ...silent({}), links: { "2-3": { connected: true, pongs: 3 } } },
  ],
  [
    "path-broken",
    "two other nodes that do not reach each other",
    { links: { "2-3": { connected: false, pongs: 0 } } },
  ],

  [
    "too-few-expected-votes",
    "expected votes that were lowered",
    { votes: { expectedVotes: 1, highestExpected: 1, quorum: 1 } },
  ],
  [
    "slow-client",
    "a program that does not read",
    {
      reports: {
        2: { clients: [{ name: "app", pid: 9, queuedEvents: 70, sentEvents: 5 }] },
      },
    },
  ],
  [
    "packet-loss",
    "so much loss that links go down",
    { links: { "1-3": { connected: false, pongs: 35 }, "2-3": { connected: false, pongs: 0 } } },
  ],
  [
    "packet-loss",
    "loss on the way to a busy machine",
    { links: { "1-3": { pongs: 142 } }, reports: { 3: { cpuWaitShare: 0.7 } } },
  ],

  ["unknown", "many rings, and nothing else", { reports: CHURN }],
  [
    "unknown",
    "many rings, and a fault that cannot cause them",
    { reports: CHURN, file: { notLoaded: ["totem.join"] } },
  ],
  [
    "unknown",
    "a stalled ring, and a pause that is long over",
    { daemon: STALLED, reports: { 2: { pauses: [{ agoMs: 90_000, ms: 5000 }] } } },
  ],
];

const withMtu = (mtuBytes: number) => ({ interfaces: [{ link: 0, name: "eth0", mtuBytes }] });
const ADVICE: readonly (readonly [CauseName, string, Difference])[] = [
  ["mtu-mismatch", "different MTUs", { reports: { 1: withMtu(1500), 2: withMtu(9000) } }],
  [
    "file-setting",
    "a key without effect",
    { file: { findings: [finding("warning", "unknown key totem.tokn")] } },
  ],
  [
    "needs-fencing",
    "last_man_standing",
    { file: { findings: [finding("note", "quorum.last_man_standing is safe only with fencing")] } },
  ],
  [
    "no-cluster-uuid",
    "a service without a uuid",
    { file: { findings: [finding("note", "a service is loaded, but totem.cluster_uuid is not set")] } },
  ],
  ["key-file", "a key that everybody can read", { file: { keyWarning: "Authkey /a has mode 0644." } }],

  [
    "daemon-paused",
    "one pause without effect",
    { reports: { 1: { pauses: [{ agoMs: 60_000, ms: 1500 }] } } },
  ],
];

describe("a diagnosis", () => {
  it("finds nothing in a healthy cluster", () => {
    expect(diagnose(evidence())).toEqual({ verdict: "healthy", symptoms: [], causes: [], unknown: [] });
  });

  it.each(PROBLEMS)("names %s first for %s", (name, _title, difference) => {
    const { verdict, causes } = diagnose(evidence(difference));
    expect(causes[0]).toMatchObject({ name, severity: "problem" });
    expect(verdict).toBe("problem");
  });

  it.each(ADVICE)("gives the advice %s for %s, and reports a healthy cluster", (name, _title, difference) => {
    const { verdict, causes } = diagnose(evidence(difference));
    expect(causes.map((cause) => cause.name)).toEqual([name]);
    expect(verdict).toBe("healthy");
  });

  it.each([66, 900])("only notes a round trip of %i ms that has no symptom", (ms) => {
    const seen = evidence({ daemon: distant(ms) });
    expect(reportText(diagnose(seen), seen)).toMatch(/^The cluster is healthy\..*\n\nNote: .* high latency/);
  });

  it("is unknown when the daemon denies access", () => {
    const { verdict, causes } = diagnose(evidence({ silent: { state: "refuses", reason: "CS_ERR_ACCESS" } }));
    expect([verdict, causes[0]?.name]).toEqual(["unknown", "access-refused"]);
  });

  it.each([
    [20, "healthy"],
    [25, "problem"],
  ])("takes another node's word for a shutdown 20 s ago: with a loss %i s ago, %s", (agoSeconds, verdict) => {
    const reports = {
      1: { rings: [ring(20, { cause: "shutDown", ...left(3, "shutDown") })] },
      2: { rings: [ring(agoSeconds, { cause: "joinReceived", ...left(3, "silent") })] },
    };
    expect(diagnose(evidence({ reports })).verdict).toBe(verdict);
  });

  it("finds nothing after each node was restarted once", () => {
    const rings = [2, 3].flatMap((nodeId) => [
      ring(20 * nodeId, { cause: "shutDown", ...left(nodeId, "shutDown") }),
      ring(20 * nodeId - 5, { cause: "foreignNode", joined: [nodeId] }),
    ]);
    const links = { "1-2": { failuresAgoMs: [38_000] }, "1-3": { failuresAgoMs: [58_000] } };
    expect(diagnose(evidence({ reports: { 1: { rings } }, links }))).toMatchObject({
      verdict: "healthy",
      causes: [],
    });
  });

  it.each<[string, Difference]>([
    ["how long messages take", { daemon: { messages: null } }],
    ["whether this node is quorate", { daemon: { quorate: null } }],
    [
      "(3 lost tokens) happened",
      { reports: { 1: { rings: null, statistics: { "srp.operational_token_lost": 3 } } } },
    ],
  ])("is not healthy without knowing %s", (text, difference) => {
    expect(diagnose(evidence(difference))).toMatchObject({
      verdict: "unknown",
      unknown: [expect.stringContaining(text)],
    });
  });

  it("gives the symptom when it knows no cause", () => {
    const seen = evidence({ reports: CHURN });
    const text = reportText(diagnose(seen), seen);
    expect(text).toContain("This node had to form a new ring 21 times in the last 50 s");
    expect(text).toContain("Cause: Unknown.");
  });

  it("does not blame the key of another node when the key on disk does not open this node's own packets", () => {
    const unreadable = { kinds: [{ protocol: "unknown", crypto: "unreadable" }] } as const;
    const peers = {
      "192.0.2.2": traffic(2, unreadable, unreadable),
      [OF_3]: traffic(3, unreadable, unreadable),
    };
    const { causes } = diagnose(evidence({ missing: [3], peers, daemon: { isC: true } }));
    expect(causes.map(({ name }) => name)).toEqual(["unknown", "key-not-loaded"]);
  });

  it.each<[string, readonly CauseName[], Difference]>([
    [
      "a node that left the ring although it was reachable",
      ["path-broken"],
      {
        ...silent({}),
        links: { "2-3": { connected: true, pongs: 3 } },
        reports: { 1: { rings: [ring(9, left(2, "partialPartition"))] } },
      },
    ],
    [
      "packets of a node whose name does not resolve",
      ["name-unresolved"],
      {
        missing: [3],
        settings: { links: [{ ...LINK, members: LINK.members.slice(0, 2) }] },
        nodes: { 3: node(3, { isMember: false }, [null]) },
      },
    ],
    [
      "the silence and the lost quorum that follow from a missing address",
      ["address-missing"],
      {
        ...silent({}, [2, 3]),
        host: { interfaces: [] },
        daemon: { quorate: false },
        votes: { totalVotes: 1 },
      },
    ],

    [
      "the configuration when the state directory is missing",
      ["state-directory", "daemon-absent"],
      {
        silent: { state: "absent", reason: "", exits: [] },
        file: {
          findings: [finding("error", "Cannot use the state directory /s: No such file or directory")],
        },
        host: { directoryFaults: [{ use: "state", path: "/s", fault: "No such file or directory" }] },
      },
    ],
  ])("has no finding about %s", (_title, names, difference) => {
    expect(diagnose(evidence(difference)).causes.map(({ name }) => name)).toEqual(names);
  });

  it("lists foreign packets before advice on settings", () => {
    const peers = { "192.0.2.9": traffic(9, { kinds: [{ protocol: "knet", crypto: "none" }] }) };
    const { causes } = diagnose(evidence({ peers, daemon: { settings: {}, others: [] } }));
    expect(causes.map(({ name }) => name)).toEqual(["foreign-packets", "no-quorum-provider"]);
  });

  it("finds nothing when a node behind NAT has its private address in its own file", () => {
    expect(diagnose(evidence({ reports: WITH_NAT }))).toMatchObject({ verdict: "healthy", causes: [] });
  });

  it.each([
    [{ registered: false }, "quorum-device"],
    [{ alive: false }, "quorum-device-silent"],
    [{ castsVote: false }, "quorum-device-no-vote"],
  ])("has a symptom when another node's quorum device is %j", (fault, cause) => {
    const device = { ...VOTES.device, registered: true, alive: true, castsVote: true };
    const voting = { votes: { ...VOTES, device } };
    const seen = (third: typeof voting) => diagnose(evidence({ nodes: { 1: voting, 2: voting, 3: third } }));
    expect(seen(voting).verdict).toBe("healthy");
    expect(seen({ votes: { ...VOTES, device: { ...device, ...fault } } })).toMatchObject({
      symptoms: [{ text: "The quorum device is not casting its vote on node 3 (n3)." }],
      causes: [{ name: cause }],
    });
  });

  it.each([
    [40, 1, ["slow-link"]],
    [1, 40, []],
    [40, 30, []],
    [3, 0.2, []],
  ])("with %d ms on the link in use and %d ms on the other has the symptoms %j", (usedMs, otherMs, names) => {
    const links = [link(3, { latencyMs: usedMs }), link(3, { link: 1, latencyMs: otherMs })];
    expect(diagnose(evidence({ reports: { 2: { links } } })).symptoms.map(({ name }) => name)).toEqual(names);
  });

  it("speaks of no daemon, service or file if the nodes run inside a program", () => {
    const paused = {
      1: { pauses: [{ agoMs: 1000, ms: 5000 }] },
      2: { effectiveSettings: { ...SHARED, "totem.token": "1" } },
    };
    const seen = { ...evidence({ ...silent({ isPortClosed: true }), reports: paused }), file: null };
    const text = reportText(diagnose(seen), seen, { all: true });
    expect(text).toContain("The process of this node was paused");
    expect(text).toContain("on node 3: corosync-doctor");
    expect(text).not.toMatch(/daemon|pidof|corosync\.conf/);
  });

  it("lists problems before advice", () => {
    const seen = evidence({
      ...silent({ isPortClosed: true }),
      file: { keyWarning: "The key is readable." },
    });
    const text = reportText(diagnose(seen), seen);
    expect(text).toMatch(
      /^The cluster is unhealthy\. Node 1 of cluster example sees 2 of 3 nodes\.\n\nSymptoms:\n {2}- Not in the ring: node 3 \(n3\)\.\n\nCause: UDP port 5405 of node 3 \(n3\) is closed: .*\n/,
    );
    expect(text).toContain("on node 3: corosync-doctor");
    expect(text).toContain("- The key is readable.");
  });

  it.each<[Difference, number, string]>([
    [{}, 32, "The cluster is healthy."],
    [silent({}), 31, "The cluster is unhealthy."],
    [{ silent: { state: "refuses", reason: "" } }, 33, "The cluster's health is unknown."],
  ])("colours the verdict and nothing else (%#)", (difference, code, verdict) => {
    const seen = evidence(difference);
    const coloured = reportText(diagnose(seen), seen, { colour: true });
    const rest = reportText(diagnose(seen), seen).slice(verdict.length);
    expect(coloured).toBe(`\u001b[${code}m${verdict}\u001b[39m${rest}`);
  });

  it("is printed as one line of JSON that matches the schema", () => {
    const seen = evidence({
      ...silent({ isPortClosed: true }),
      file: { keyWarning: "The key is readable." },
    });
    const [line, ...rest] = reportJson(diagnose(seen), seen).split("\n");
    expect(rest).toEqual([""]);
    checkLine("corosync-doctor", line!);
    expect(JSON.parse(line!).causes).toHaveLength(2);
  });

  it.each([
    ["5505", "5605", { "192.0.2.2": traffic(2, { ports: [5505] }), [OF_3]: traffic(3, { ports: [5605] }) }],
    ["192.0.2.22", "192.0.2.33", { "192.0.2.22": traffic(2), "192.0.2.33": traffic(3) }],
  ])("reports %s for one node and %s for the other", (of2, of3, peers) => {
    const texts = diagnose(
      evidence({ missing: [2, 3], peers: { "192.0.2.2": null, [OF_3]: null, ...peers } }),
    ).causes.map(({ text }) => text);
    expect(texts).toEqual([
      expect.stringMatching(`^Packets from node 2 .*${of2}`),
      expect.stringMatching(`^Packets from node 3 .*${of3}`),
    ]);
    expect(texts.join()).not.toContain("applies to all other nodes");
  });

  it("suggests correcting the cluster name on the node in the minority", () => {
    const where = (nodes: Record<number, typeof BANK>) =>
      diagnose(evidence({ nodes })).causes[0]?.commands[0]?.node;
    expect([where({ 3: BANK }), where({ 2: BANK, 3: BANK })]).toEqual([3, null]);
  });

  it("suspects this node's key when no peer's packets can be authenticated", () => {
    const unreadable = { kinds: [{ protocol: "unknown", crypto: "unreadable" }] } as const;
    const peers = { "192.0.2.2": traffic(2, unreadable), [OF_3]: traffic(3, unreadable) };
    const { causes } = diagnose(evidence({ missing: [2, 3], peers }));
    expect(causes[0]?.text).toMatch(
      /^The authkey of node 2 \(n2\) and node 3 \(n3\) .* probably on this node's side\.$/,
    );
  });
});

describe("evidence recorded in real clusters, with --json", () => {
  const recorded: Record<string, Evidence> = JSON.parse(
    readFileSync(new URL("vectors/corosync-doctor.json", import.meta.url), "utf8"),
  );

  it.each<[string, readonly CauseName[], string]>([
    ["partial-partition", ["path-broken"], "and node 1 (n1), although these nodes are running"],
    ["rejecting-firewall-of-peer", ["peer-daemon-absent"], "or a firewall rejects the packets"],
    ["wrong-neighbor-entry-of-peer", ["duplicate-address", "two-node-missing"], "is wrong, or two machines"],
    ["other-node-ids", ["duplicate-node-id", "one-way-link"], "get no reply"],
    ["lost-address", ["address-missing"], "on link 0"],
    ["small-path-mtu", ["large-packets"], "1500 bytes"],
    ["swapped-cables", ["interface-mismatch"], "probably on this node's side"],
    ["swapped-cables-of-peer", ["interface-mismatch"], "node 3 (n3)"],
    ["multicast-lost", ["unknown", "too-few-votes", "file-setting"], "The doctor found no"],
    ["multicast-lost-stalled-ring", ["unknown", "file-setting"], "Unknown"],
    ["names-resolve-to-ipv6", ["address-mismatch"], "One address is IPv4 and the other is IPv6"],
    ["cpu-quota", ["daemon-silent"], "is not responding"],
    ["cpu-quota-of-peer", ["unknown"], "Unknown"],
    ["file-refused-by-c", ["daemon-absent"], "rejected its configuration: crypto_cipher"],
  ])("%s shows %j and nothing else", (fault, names, text) => {
    const { causes } = diagnose(recorded[fault]!);
    expect(causes.map(({ name }) => name)).toEqual(names);
    expect(causes.map((cause) => cause.text).join()).toContain(text);
  });
});

it("takes the addresses from the daemon, and from the file only the ports that C does not tell", () => {
  const addresses = (configured: string, used: string | null) => [{ link: 0, configured, used, port: null }];
  const nodes = [
    node(1, { addresses: addresses("n1", "192.0.2.11") }),
    node(2, { addresses: addresses("192.0.2.22", null) }),
    node(3, { addresses: addresses("n3", null) }),
  ];
  const file = { ...evidence().settings!, links: [{ ...LINK, port: 5505 }] };
  const members = [
    { nodeId: 1, address: "192.0.2.11" },
    { nodeId: 2, address: "192.0.2.22" },
  ];
  expect(runningSettings(status({ nodes }), file).links).toMatchObject([
    { link: 0, port: 5505, localAddress: "192.0.2.11", members },
  ]);
});

it.each<[string, boolean, Difference]>([
  ["a healthy cluster", false, {}],
  ["a clear loss", false, { links: { "1-3": { pongs: 100 } } }],
  ["a node that may be joining", true, heard({})],
])("needs a second pass for %s: %s", (_, wanted, difference) => {
  expect(needsSecondPass(evidence(difference))).toBe(wanted);
});

it("keeps the pings of the measurement, the events of the window, and the clients that read nothing", () => {
  const client = (pid: number, sentEvents: number) => ({ name: "app", pid, queuedEvents: 70, sentEvents });
  const first = status({ uptimeMs: 1000, links: [link(2)], clients: [client(8, 5), client(9, 5)] });
  const last = status({
    ...{ uptimeMs: 4000, cpuWaitMs: 1500, rings: [ring(70), ring(50)] },
    links: [link(2, { pings: 300, pongs: 250, failuresAgoMs: [70_000, 50_000] })],
    clients: [client(8, 6), client(9, 5)],
  });
  expect(measured(first, last, 60_000)).toMatchObject({
    ...{ cpuWaitShare: 0.5, rings: [ring(50)], clients: [{ pid: 9 }] },
    links: [{ pings: 150, pongs: 100, failuresAgoMs: [50_000] }],
  });
  // A node that has answered only once shows no lack of progress.
  expect(measured(last, last, 60_000).clients).toEqual([]);
});
