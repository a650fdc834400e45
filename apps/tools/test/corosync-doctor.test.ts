import { readFileSync } from "node:fs";
import { describe, expect, it } from "vitest";
import type { CauseName } from "../src/doctor/cause.ts";
import { diagnose, needsSecondPass } from "../src/doctor/diagnose.ts";
import type { DaemonAnswers, Evidence, FileFinding } from "../src/doctor/evidence.ts";
import { reportJson, reportText } from "../src/doctor/report.ts";
import { runningSettings } from "../src/doctor/settings.ts";
import { type Difference, evidence, NODELIST, ring, traffic } from "./doctor-evidence.ts";
import { checkLine } from "./json-lines.ts";

const withFile = (digest: string, isCommitted: boolean) => ({
  file: { path: "/c", notLoaded: [], error: null, keyError: null, origin: { digest, isCommitted } },
});
const finding = (severity: FileFinding["severity"], text: string): FileFinding => {
  return { severity, location: "corosync.conf:3", key: null, text, reason: "", suggestion: null };
};
const PROVIDER = { provider: "corosync_votequorum" };
const left = (nodeId: number, kind: string) => ({ left: [{ nodeId, kind, text: kind }] });
/** The evidence of a ring that was formed again and again. */
const CHURN = { 1: { rings: Array.from({ length: 21 }, (_, index) => ring(50 - 2 * index)) } };
const CUTS = { failuresAgoMs: [55_000, 40_000, 25_000, 10_000] };
const STALLED = { messages: { delivered: 0, medianMs: 3000, longestMs: 3000 } };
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
  [
    "interface-down",
    "an interface that is down",
    { host: { interfaces: [{ name: "eth0", up: false, mtuBytes: 1500, addresses: ["192.0.2.1"] }] } },
  ],
  ["address-missing", "an address that is gone", { host: { interfaces: [] } }],
  [
    "local-firewall",
    "a rule that drops, and a node that is missing",
    {
      ...heard({ pongs: 0 }, { pongs: 0 }),
      links: { "1-2": { connected: false } },
      host: { dropRules: [{ direction: "in", port: 5405, rule: "-A INPUT -j DROP" }] },
    },
  ],
  [
    "local-firewall",
    "a rule that drops, and a daemon that can form no ring",
    {
      daemon: { isWithoutRing: true },
      links: { "1-2": { pongs: 0 }, "1-3": { pongs: 0 } },
      peers: { [OF_3]: traffic(3, {}, { pongs: 0 }) },
      host: { dropRules: [{ direction: "in", port: 5405, rule: "-A INPUT -j DROP" }] },
    },
  ],
  [
    "one-way-link",
    "a firewall rule with a mask that is no prefix",
    {
      ...heard({ pongs: 0 }),
      host: {
        dropRules: [{ direction: "in", port: 5405, rule: "-A INPUT -s 10.0.0.1/255.0.0.255 -j DROP" }],
      },
    },
  ],
  ["local-packet-drop", "pings that the daemon does not get", heard({}, { pongs: 0 })],
  ["one-way-link", "pings without answers", heard({ pongs: 0 })],
  ["unknown", "a non-member that answers pings", heard({})],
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
  ["peer-silent", "a machine whose daemon is silent", silent({})],
  ["host-unreachable", "a machine that does not answer", silent({ host: "silent" })],
  ["partition", "no machine that answers", silent({ host: "silent" }, [2, 3])],
  ["packet-loss", "pings that are lost", { links: { "1-3": { pongs: 140 } } }],
  ["large-packets", "large packets that are lost", { probes: { [OF_3]: { largePackets: false } } }],
  ["latency", "slow echoes", { daemon: { echoes: { 3: { sent: 150, answered: 150, medianMs: 400 } } } }],
  [
    "duplicate-address",
    "packets of one address from two interfaces",
    {
      links: { "1-3": { pongs: 90 } },
      peers: { [OF_3]: { ...traffic(3), senders: ["02:00:00:00:00:03", "02:00:00:00:00:09"] } },
    },
  ],
  ["too-many-expected-votes", "more votes than there are", { votes: { expectedVotes: 9, quorum: 5 } }],
  ["two-node-with-more", "two_node in force with three nodes", { votes: { twoNode: true } }],
  [
    "two-node-with-more",
    "two_node in the file of three nodes",
    { settings: { quorum: { ...PROVIDER, two_node: "1" } } },
  ],
  ["too-many-expected-votes", "no votes at all", { settings: { votes: { 1: 0, 2: 0, 3: 0 } } }],
  [
    "wait-for-all",
    "a node that waits for all",
    {
      ...silent({ isPortClosed: true }),
      daemon: { quorate: false },
      votes: { waitForAll: true, totalVotes: 2 },
    },
  ],
  ["not-quorate", "too few votes", { daemon: { quorate: false }, votes: { totalVotes: 1 } }],
  [
    "quorum-device",
    "a quorum device that does not run",
    { settings: { quorum: { ...PROVIDER, "device.model": "net", "device.votes": 1 } } },
  ],
  ["cluster-name-mismatch", "a member with another name", { daemon: { otherClusterNames: { 3: "bank" } } }],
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
    { reports: { ...CHURN, 3: { settings: { "totem.token": "1650" } } } },
  ],
  [
    "nodelist-mismatch",
    "a member that lacks a node",
    { reports: { 2: { nodelist: { 1: NODELIST[1]!, 2: NODELIST[2]! } } } },
  ],
  [
    "network-interrupted",
    "links that went down while the daemons ran",
    { links: { "1-2": CUTS, "3-2": CUTS } },
  ],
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
    "outdated-file",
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
  [
    "outdated-file",
    "a daemon that exited for its old version",
    {
      silent: {
        state: "absent",
        reason: "",
        exits: [
          {
            agoMs: 9000,
            code: 0,
            reason: "Received config version (2) is different than my config version (1)! Exiting",
          },
        ],
      },
    },
  ],
  [
    "daemon-absent",
    "such a daemon whose file has been replaced since",
    {
      file: { configVersion: 2 },
      silent: {
        state: "absent",
        reason: "",
        exits: [
          {
            agoMs: 9000,
            code: 0,
            reason: "Received config version (2) is different than my config version (1)! Exiting",
          },
        ],
      },
    },
  ],
  [
    "peer-daemon-absent",
    "a full queue, and a dead member whose link has not timed out",
    {
      daemon: STALLED,
      reports: { 1: { queueShare: 0.9 }, 3: null },
      links: { "1-3": { pongs: 0 }, "2-3": { pongs: 0 } },
      peers: { [OF_3]: null },
      probes: { [OF_3]: { isPortClosed: true } },
    },
  ],
  [
    "overload",
    "a full queue in a ring that turns",
    { reports: { 1: { queueShare: 0.9, packets: { multicasts: 9000, retransmissions: 0 } } } },
  ],
  [
    "state-directory",
    "a stalled disk on another node",
    { daemon: STALLED, reports: { 3: { stall: { path: "/var/lib/corosync/ringid_3", ms: 9000 } } } },
  ],
  [
    "path-broken",
    "a node that only another one reaches",
    { ...silent({ host: "silent" }), links: { "2-3": { connected: true, pongs: 3 } } },
  ],
  [
    "path-broken",
    "two other nodes that do not reach each other",
    { links: { "2-3": { connected: false, pongs: 0 } } },
  ],
  [
    "route",
    "a route through another interface",
    silent({
      host: "silent",
      route: { device: "tun0", text: "", isUnresolved: false, hardwareAddress: null },
    }),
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
        2: { clients: [{ name: "app", pid: 9, queuedEvents: 70, isStuck: true, isHeldBack: false }] },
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
  [
    "port-in-use",
    "another program on the port",
    { silent: { state: "absent", reason: "", exits: [] }, host: { portUsers: ["0.0.0.0:5405 app"] } },
  ],
  [
    "daemon-absent",
    "the same port at another address",
    { silent: { state: "absent", reason: "", exits: [] }, host: { portUsers: ["192.0.2.9:5405 app"] } },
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
  [
    "peer-daemon-absent",
    "a dead node, and a firewall rule for another address",
    {
      ...silent({ isPortClosed: true }),
      host: { dropRules: [{ direction: "out", port: 5405, rule: "-A OUTPUT -d 198.51.100.0/24 -j DROP" }] },
    },
  ],
];

const ADVICE: readonly (readonly [CauseName, string, Difference])[] = [
  [
    "file-setting",
    "a key without effect",
    { file: { findings: [finding("warning", "unknown key totem.tokn")] } },
  ],
  ["key-file", "a key that everybody can read", { file: { keyWarning: "Authkey /a has mode 0644." } }],
  ["clock", "an unsynchronised clock", { host: { clockSynchronised: false } }],
  [
    "daemon-paused",
    "one pause without effect",
    { reports: { 1: { pauses: [{ agoMs: 60_000, ms: 1500 }] } } },
  ],
  ["network-interrupted", "one link failure without effect", { links: { "1-2": { failuresAgoMs: [9000] } } }],
  ["unknown", "one lost token some minutes ago", { reports: { 1: { rings: [ring(400)] } } }],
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

  it("is unknown when the daemon denies access", () => {
    const { verdict, causes } = diagnose(evidence({ silent: { state: "refuses", reason: "CS_ERR_ACCESS" } }));
    expect([verdict, causes[0]?.name]).toEqual(["unknown", "access-refused"]);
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
      "when the 3 lost tokens happened",
      { reports: { 1: { rings: null, failureCounts: ["3 lost tokens"] } } },
    ],
  ])("is not healthy without knowing %s", (text, difference) => {
    expect(diagnose(evidence(difference))).toMatchObject({
      verdict: "unknown",
      unknown: [expect.stringContaining(text)],
    });
  });

  it("gives the symptom and what is ruled out when it knows no cause", () => {
    const seen = evidence({ reports: CHURN });
    const text = reportText(diagnose(seen), seen);
    expect(text).toContain("This node had to form a new ring 21 times in the last 50 s");
    expect(text).toMatch(/Cause: Unknown\..*\n {2}Ruled out: different timeouts/);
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
        ...silent({ host: "silent" }),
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
        reports: { 1: { nodelist: { ...NODELIST, 3: { ...NODELIST[3]!, addresses: { 0: null } } } } },
      },
    ],
    [
      "the silence and the lost quorum that follow from a missing address",
      ["address-missing"],
      {
        ...silent({ host: "silent" }, [2, 3]),
        host: { interfaces: [] },
        daemon: { quorate: false },
        votes: { totalVotes: 1 },
      },
    ],
    [
      "the unanswered pings that follow from a wrong neighbor entry",
      ["duplicate-address"],
      {
        ...heard({ pongs: 0 }),
        probes: {
          [OF_3]: {
            route: { device: "eth0", text: "", isUnresolved: false, hardwareAddress: "02:00:00:00:00:09" },
          },
        },
      },
    ],
    [
      "the configuration when the state directory is missing",
      ["state-directory", "daemon-absent"],
      {
        silent: { state: "absent", reason: "", exits: [] },
        file: {
          findings: [finding("error", "Cannot chdir to state directory /s. No such file or directory")],
        },
        host: { directoryFaults: [{ use: "state", path: "/s", fault: "No such file or directory" }] },
      },
    ],
  ])("has no finding about %s", (_title, names, difference) => {
    expect(diagnose(evidence(difference)).causes.map(({ name }) => name)).toEqual(names);
  });

  it("lists foreign packets before advice on settings", () => {
    const peers = { "192.0.2.9": traffic(9, { kinds: [{ protocol: "knet", crypto: "none" }] }) };
    const { causes } = diagnose(evidence({ peers, settings: { quorum: {} } }));
    expect(causes.map(({ name }) => name)).toEqual(["foreign-packets", "no-quorum-provider"]);
  });

  it.each([
    [null, "accepts connections"],
    ["ECONNREFUSED", "cannot be reached (ECONNREFUSED): it is not running"],
    ["EHOSTUNREACH", "cannot be reached (EHOSTUNREACH): a firewall blocks the port"],
  ])("says whether the server of a quorum device can be reached (%s)", (error, text) => {
    const seen = {
      ...evidence({ settings: { quorum: { ...PROVIDER, "device.model": "net" } } }),
      qnetd: { host: "192.0.2.9", port: 5403, error },
    };
    expect(diagnose(seen).causes[0]?.text).toContain(`at 192.0.2.9, TCP port 5403, ${text}`);
    checkLine("corosync-doctor", reportJson(diagnose(seen), seen).trim());
  });

  it("speaks of no daemon, service or file if the nodes run inside a program", () => {
    const paused = { 1: { pauses: [{ agoMs: 1000, ms: 5000 }] }, 2: { settings: { "totem.token": "1" } } };
    const seen = { ...evidence({ ...silent({ isPortClosed: true }), reports: paused }), file: null };
    const text = reportText(diagnose(seen), seen, { all: true });
    expect(text).toContain("The program on this node did not run");
    expect(text).toContain("on node 3: corosync-doctor");
    expect(text).not.toMatch(/daemon|pidof|corosync\.conf/);
  });

  it("lists problems before advice", () => {
    const seen = evidence({ ...silent({ isPortClosed: true }), host: { clockSynchronised: false } });
    const text = reportText(diagnose(seen), seen);
    expect(text).toMatch(
      /^The cluster is unhealthy\. Node 1 of cluster example sees 2 of 3 nodes\.\n\nSymptoms:\n {2}- Not in the ring: node 3 \(n3\)\.\n\nCause: UDP port 5405 of node 3 \(n3\) is closed\. Why cannot be seen from here: .*\n/,
    );
    expect(text).toContain("on node 3: corosync-doctor");
    expect(text).toContain("- This machine's clock is not synchronised.");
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
    const seen = evidence({ ...silent({ isPortClosed: true }), host: { clockSynchronised: false } });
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
    const where = (otherClusterNames: Record<string, string>) =>
      diagnose(evidence({ daemon: { otherClusterNames } })).causes[0]?.commands[0]?.node;
    expect([where({ 3: "bank" }), where({ 2: "bank", 3: "bank" })]).toEqual([3, null]);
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
    ["partial-partition", ["path-broken"], "node 1 (n1) runs"],
    ["rejecting-firewall-of-peer", ["peer-daemon-absent"], "or a firewall rejects the port"],
    ["wrong-neighbor-entry-of-peer", ["duplicate-address", "two-node-missing"], "is wrong there"],
    ["other-node-ids", ["duplicate-node-id", "one-way-link"], "the nodelist there has another id"],
    ["lost-address", ["address-missing"], "on link 0"],
    ["small-path-mtu", ["large-packets"], "1500 bytes"],
    ["swapped-cables", ["interface-mismatch"], "probably on this node's side"],
    ["swapped-cables-of-peer", ["interface-mismatch"], "node 3 (n3)"],
    ["multicast-lost", ["multicast-blocked", "file-setting"], "node 1 (n1) and node 2 (n2)"],
    ["multicast-lost-stalled-ring", ["multicast-blocked", "file-setting"], "node 3 (n3)"],
    ["names-resolve-to-ipv6", ["address-mismatch"], "One uses IPv4 and the other IPv6"],
    ["cpu-quota", ["scheduling"], "too little CPU time"],
    ["cpu-quota-of-peer", ["peer-silent"], "answers only now and then"],
    ["file-refused-by-c", ["daemon-absent"], "refused its configuration: crypto_cipher"],
  ])("%s shows %j and nothing else", (fault, names, text) => {
    const { causes } = diagnose(recorded[fault]!);
    expect(causes.map(({ name }) => name)).toEqual(names);
    expect(causes.map((cause) => cause.text).join()).toContain(text);
  });
});

it.each<[string, Record<number, string>, readonly number[] | undefined]>([
  ["the same nodes", { 1: "192.0.2.1", 2: "n2", 3: OF_3 }, [1, 2, 3]],
  ["a node less", { 1: "192.0.2.1", 2: "192.0.2.2" }, [1, 2]],
  ["another address for a node", { 1: "192.0.2.1", 2: "192.0.2.22", 3: OF_3 }, [1, 3]],
  ["another address for itself", { 1: "127.0.0.1" }, undefined],
])("takes from the file only the addresses in use if C runs with %s", (_, loaded, nodeIds) => {
  const { daemon, settings } = evidence();
  const keys = Object.entries(loaded).flatMap(([nodeId, address], index): [string, string][] => [
    [`nodelist.node.${index}.nodeid`, nodeId],
    [`nodelist.node.${index}.ring0_addr`, address],
  ]);
  const { links } = runningSettings(daemon as DaemonAnswers, new Map(keys), settings);
  expect(links[0]?.members.map(({ nodeId }) => nodeId)).toEqual(nodeIds);
});

it.each<[string, boolean, Difference]>([
  ["a healthy cluster", false, {}],
  ["a clear loss", false, { links: { "1-3": { pongs: 100 } } }],
  ["a node that may be joining", true, heard({})],
  [
    "a rule without effect so far",
    true,
    { host: { dropRules: [{ direction: "in", port: 5405, rule: "-A INPUT -j DROP" }] } },
  ],
])("needs a second pass for %s: %s", (_, wanted, difference) => {
  expect(needsSecondPass(evidence(difference))).toBe(wanted);
});
