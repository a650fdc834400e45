import { describe, expect, it } from "vitest";
import type { CauseName } from "../src/doctor/cause.ts";
import { diagnose, needsSecondPass } from "../src/doctor/diagnose.ts";
import type { FileFinding } from "../src/doctor/evidence.ts";
import { reportJson, reportText } from "../src/doctor/report.ts";
import { type Difference, evidence, traffic } from "./doctor-evidence.ts";
import { checkLine } from "./json-lines.ts";

const finding = (severity: FileFinding["severity"], text: string): FileFinding => {
  return { severity, location: "corosync.conf:3", key: null, text, reason: "", suggestion: null };
};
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
  ["daemon-absent", "no daemon", { silent: { state: "absent", reason: "nobody answers" } }],
  [
    "file-error",
    "an invalid file and no daemon",
    {
      silent: { state: "absent", reason: "nobody answers" },
      file: { settings: null, findings: [finding("error", "Missing closing brace")] },
    },
  ],
  ["file-refused", "an invalid file", { file: { findings: [finding("error", "Missing closing brace")] } }],
  ["daemon-stopped", "a stopped process", { silent: { state: "silent", pid: 7, stopped: true } }],
  ["daemon-silent", "a daemon that hangs", { silent: { state: "silent", pid: 7, stopped: false } }],
  ["state-directory", "a full disk", { host: { stateDirectoryFault: "its file system is full" } }],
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
      ...heard({ pongs: 0 }),
      host: { dropRules: [{ direction: "in", port: 5405, rule: "-A INPUT -j DROP" }] },
    },
  ],
  [
    "local-firewall",
    "a rule that drops, and a daemon that can form no ring",
    {
      daemon: { isWithoutRing: true },
      host: { dropRules: [{ direction: "in", port: 5405, rule: "-A INPUT -j DROP" }] },
    },
  ],
  ["local-packet-drop", "pings that the daemon does not get", heard({}, { pongs: 0 })],
  ["one-way-link", "pings without answers", heard({ pongs: 0 })],
  ["rejoining", "a non-member that answers pings", heard({})],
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
  ["packet-loss", "pings that are lost", { peers: { [OF_3]: traffic(3, { pongs: 5 }, { pings: 10 }) } }],
  ["large-packets", "large packets that are lost", { probes: { [OF_3]: { largePackets: false } } }],
  [
    "latency",
    "latency that exceeds the token timeout",
    {
      daemon: {
        tokenMs: 1000,
        nodes: [1, 2, 3].map((nodeId) => {
          return {
            nodeId,
            name: "",
            isMember: true,
            votes: null,
            links: [{ connected: true, latencyMs: 400 }],
          };
        }),
      },
    },
  ],
  [
    "duplicate-address",
    "packets of one address from two interfaces",
    { peers: { [OF_3]: { ...traffic(3), senders: ["02:00:00:00:00:03", "02:00:00:00:00:09"] } } },
  ],
  ["too-many-expected-votes", "more votes than there are", { votes: { expectedVotes: 9, quorum: 5 } }],
  ["two-node-with-more", "two_node in force with three nodes", { votes: { twoNode: true } }],
  ["two-node-with-more", "two_node in the file of three nodes", { settings: { quorum: { two_node: "1" } } }],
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
    { settings: { quorum: { "device.model": "net", "device.votes": 1 } } },
  ],
  ["cluster-name-mismatch", "a member with another name", { daemon: { otherClusterNames: { 3: "bank" } } }],
  ["config-version-mismatch", "files of two versions", { daemon: { configVersions: { 1: 1, 2: 2, 3: 2 } } }],
];

const ADVICE: readonly (readonly [CauseName, string, Difference])[] = [
  [
    "file-setting",
    "a key without effect",
    { file: { findings: [finding("warning", "unknown key totem.tokn")] } },
  ],
  ["key-file", "a key that everybody can read", { file: { keyWarning: "Authkey /a has mode 0644." } }],
  ["not-loaded", "a file that was not loaded", { file: { notLoaded: ["totem.token"] } }],
  ["token-short", "a short token timeout", { daemon: { tokenMs: 250 } }],
  ["clock", "an unsynchronised clock", { host: { clockSynchronised: false } }],
  ["scheduling", "a daemon that was not scheduled", { daemon: { pausesMs: [900, 3000] } }],
  [
    "clean-shutdown",
    "a node in maintenance",
    {
      ...silent({ isPortClosed: true }),
      daemon: {
        nodes: [1, 2, 3].map((nodeId) => ({
          nodeId,
          name: "",
          isMember: nodeId !== 3,
          votes: { ...evidenceVotes(nodeId), state: nodeId === 3 ? "leaving" : "member" },
          links: [{ connected: nodeId !== 3, latencyMs: 1 }],
        })),
      },
    },
  ],
];

function evidenceVotes(nodeId: number) {
  const { daemon } = evidence();
  if (daemon.state !== "answers") throw new Error("the daemon answers");
  return daemon.nodes.find((node) => node.nodeId === nodeId)!.votes!;
}

describe("a diagnosis", () => {
  it("finds nothing in a healthy cluster", () => {
    expect(diagnose(evidence())).toEqual({ verdict: "healthy", causes: [] });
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

  it("lists problems before advice", () => {
    const seen = evidence({ ...silent({ isPortClosed: true }), host: { clockSynchronised: false } });
    const text = reportText(diagnose(seen), seen);
    expect(text).toMatch(
      /^The cluster is unhealthy\. Node 1 of cluster example sees 2 of 3 nodes\.\n\nCause: No daemon is running on node 3 \(n3\)\.\n/,
    );
    expect(text).toContain("on node 3: systemctl start corosync");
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
    const texts = diagnose(evidence({ missing: [2, 3], peers })).causes.map(({ text }) => text);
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
      /^The authkey of node 2 \(n2\) and node 3 \(n3\) .* probably on this node\.$/,
    );
  });
});

it.each<[string, boolean, Difference]>([
  ["a healthy cluster", false, {}],
  ["a clear loss", false, { peers: { [OF_3]: traffic(3, { pongs: 5 }, { pings: 10 }) } }],
  ["two unanswered pings", true, { peers: { [OF_3]: traffic(3, { pongs: 8 }, { pings: 10 }) } }],
  [
    "a rule without effect so far",
    true,
    { host: { dropRules: [{ direction: "in", port: 5405, rule: "-A INPUT -j DROP" }] } },
  ],
])("needs a second pass for %s: %s", (_, wanted, difference) => {
  expect(needsSecondPass(evidence(difference))).toBe(wanted);
});
