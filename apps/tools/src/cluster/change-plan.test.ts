import { createHash } from "node:crypto";
import type { NodeVote } from "@corosync/cfg/internal";
import type { CmapValue, VoteInformation } from "@corosync/client";
import { addNode, listNodes, removeNode, setValue } from "@corosync/config";
import { withConfigVersion } from "@corosync/config/internal";
import { describe, expect, it } from "vitest";
import { keyRotationErrors, type PlanInput, planChange } from "./change-plan.ts";
import { planText } from "./plan-text.ts";
import { parseText } from "./setting-changes.ts";

const NAMES = ["alpha", "beta", "gamma", "delta", "epsilon"];
const ONE = `totem {
  version: 2
}
nodelist {
  node {
    name: alpha
    nodeid: 1
    ring0_addr: 192.0.2.1
  }
}
quorum {
  provider: corosync_votequorum
}
`;

const grow = (text: string) => {
  const { length } = listNodes(text);
  return addNode(text, { name: NAMES[length]!, addresses: [`192.0.2.${length + 1}`] });
};
const cluster = (count: number): string => (count === 1 ? ONE : grow(cluster(count - 1)));
const without = (name: string) => (text: string) => removeNode(text, name);
const setting = (section: string, line: string) => (text: string) =>
  text.replace(`${section} {`, `${section} {\n  ${line}`);
const withDevice = (count: number) =>
  setting("quorum", "device {\nmodel: net\nvotes: 1\n}")(cluster(count).replace(/.*two_node.*\n/, ""));

interface Circumstances {
  /** Default: all nodes. */
  readonly members?: readonly number[];
  readonly cMembers?: readonly number[];
  readonly quorate?: boolean;
  readonly vote?: Partial<NodeVote>;
  readonly options?: Partial<PlanInput>;
  /** The members on which a quorum device with one vote casts it. */
  readonly casting?: readonly number[];
  /** Each as the node that sees it down, the other node, and the number of the link. */
  readonly deadLinks?: readonly (readonly [number, number, number])[];
  /** Whether the present file was written by hand. */
  readonly isByHand?: boolean;
}

/** The vote of a node that has loaded another file. */
const running = (version: string, sequence: number) => ({
  diskDigest: "other",
  running: { version, digest: "other", sequence },
});

function plan(old: string, edit: (text: string) => string, circumstances: Circumstances = {}) {
  const listed = listNodes(old).map(({ nodeId }) => nodeId!);
  const { members = listed, cMembers = [], quorate = true, vote, options, casting, isByHand } = circumstances;
  const participants = members.filter((id) => !cMembers.includes(id));
  const text = edit(old);
  const nodeIds = listNodes(text).map(({ nodeId }) => nodeId!);
  const stamp = { version: "1", digest: "", sequence: isByHand ? 0 : 4 };
  const check = { error: null, warnings: [], restartKeys: [], version: "2", diskDigest: "", dependents: [] };
  const information = (nodeId: number) => ({
    nodeId,
    votes: 1,
    expectedVotes: listed.length + (casting ? 1 : 0),
    quorate,
    device: { registered: casting?.includes(nodeId) ?? false, castsVote: casting?.includes(nodeId) ?? false },
  });
  const connectedLinks = (from: number) => {
    const isUp = (to: number, link: number) =>
      !circumstances.deadLinks?.some((dead) => dead.join() === [from, to, link].join());
    const links = [0, 1].filter((link) => old.includes(`ring${link}_addr`));
    return Object.fromEntries(members.map((to) => [to, links.filter((link) => isUp(to, link))]));
  };
  return planChange({
    isOvertaken: false,
    isProxmox: false,
    sbdWatchdogS: null,
    ...options,
    state: { path: "corosync.conf", text: old, stamp, ring: 4, members, participants, highestVersion: "1" },
    edited: text,
    text,
    next: parseText(text),
    votes: participants.map((nodeId) => ({
      ...check,
      nodeId,
      running: stamp,
      nodeIds: nodeIds.includes(nodeId) ? nodeIds : null,
      connectedLinks: connectedLinks(nodeId),
      ...vote,
    })),
    situation: {
      configuration: new Map(parseText(old)) as Map<string, CmapValue>,
      members: members.map(information) as VoteInformation[],
      waits: false,
    },
  });
}

describe("the plan of a change", () => {
  it.each([
    ["net.host", "qnetd", "needs a restart of corosync-qdevice on all nodes"],
    ["sync_timeout", "9000", "needs a restart of corosync-qdevice on all nodes"],
    ["heuristics.timeout", "900", "takes effect at once"],
  ])("says when the quorum device's %s takes effect", (name, value, effect) => {
    const planned = plan(withDevice(2), (text) => setValue(text, `quorum.device.${name}`, value));
    expect(planText(planned, false)).toContain(`-> ${value}, ${effect}`);
  });

  it("removes the node that is the device's tie breaker without force", () => {
    const old = setValue(withDevice(3), "quorum.device.net.tie_breaker", 3);
    expect(plan(old, without("gamma"), { casting: [1, 2, 3] }).hazards).toEqual([]);
  });

  it.each<[string, string, (text: string) => string, Circumstances, [number, number, number]]>([
    ["1 to 2 nodes", cluster(1), grow, {}, [1, 2, 1]],
    ["2 to 3 nodes", cluster(2), grow, {}, [2, 3, 2]],
    ["3 to 4 nodes", cluster(3), grow, {}, [3, 4, 3]],
    ["4 to 3 nodes", cluster(4), without("beta"), {}, [3, 3, 2]],
    ["3 to 2 nodes", cluster(3), without("alpha"), {}, [2, 2, 1]],
    ["2 nodes to 1", cluster(2), without("beta"), {}, [1, 1, 1]],
    ["2 nodes to 1 with a device", withDevice(2), without("beta"), { casting: [1, 2] }, [2, 2, 2]],
    ["3 to 2 nodes with a device", withDevice(3), without("alpha"), { casting: [1, 2, 3] }, [3, 3, 2]],
    ["2 to 3 nodes with a device", withDevice(2), grow, { casting: [1, 2] }, [3, 3, 2]],
    ["3 to 2 nodes without a dead one", cluster(3), without("gamma"), { members: [1, 2] }, [2, 2, 1]],
  ])("keeps quorum from %s", (_, old, edit, circumstances, [votes, expected, needed]) => {
    const { quorum, hazards, warnings } = plan(old, edit, circumstances);
    expect(quorum).toMatchObject({
      before: { quorate: true },
      after: { quorate: true, votes, expected, needed },
    });
    expect([...hazards, ...warnings.filter((one) => !one.includes("needs fencing"))]).toEqual([]);
  });

  it("warns that diskless sbd resets both nodes of a pair, unless the pair has a quorum device", () => {
    const warnings = (old: string, sbdWatchdogS: number | null, more: Circumstances = {}) =>
      plan(old, without("gamma"), { ...more, options: { sbdWatchdogS } }).warnings;
    expect(warnings(cluster(3), 5)).toEqual([expect.stringContaining("resets the other node too")]);
    expect(warnings(cluster(3), null)).toEqual([expect.stringContaining("needs fencing")]);
    expect(warnings(withDevice(3), 5, { casting: [1, 2, 3] })).toEqual([]);
  });

  it.each<[string, string, (text: string) => string, Circumstances]>([
    ["would have 2 of the 3 votes needed", cluster(3), grow, { members: [1, 2] }],
    ["would have 1 of the 2 votes needed", cluster(2), grow, { members: [1] }],
    ["would have 3 of the 4 votes needed", cluster(3), setting("quorum", "expected_votes: 7"), {}],
    ["Two parts of the cluster could be quorate at once", cluster(3), setting("quorum", "two_node: 1"), {}],
    [
      "Two parts of the cluster could be quorate at once",
      cluster(4),
      setting("quorum", "expected_votes: 2"),
      {},
    ],
    ["This ring is not quorate", cluster(3), without("gamma"), { members: [1], quorate: false }],
    [
      "beta could start and be quorate",
      setting("quorum", "wait_for_all: 0")(cluster(2)),
      without("beta"),
      { members: [1] },
    ],
    ["beta is still quorate, and would never learn", cluster(2), without("beta"), { members: [1] }],
    ["gamma is running pacemakerd", cluster(3), without("gamma"), { vote: { dependents: ["pacemakerd"] } }],
    ["The daemon on gamma cannot be stopped", cluster(3), without("gamma"), { cMembers: [3] }],
    ["Without quorum.provider", cluster(3), (text) => text.replace(/provider.*/, ""), {}],
    ["Without totem.crypto_hash", setting("totem", "crypto_hash: sha256")(cluster(3)), () => cluster(3), {}],
    [
      "Without totem.crypto_hash",
      setting("totem", "secauth: on")(cluster(3)),
      setting("totem", "crypto_hash: none"),
      {},
    ],
    [
      "config_version 2 and the cluster has 3, so applying the file may undo",
      cluster(4),
      () => cluster(3),
      {},
    ],
    [
      "config_version 1 and the cluster has 2",
      cluster(3),
      (text) => `# Old\n${withConfigVersion(text, 1n)}`,
      {},
    ],
    [
      "no config_version and the cluster has 2",
      cluster(3),
      (text) => `# Old\n${withConfigVersion(text, 0n)}`,
      {},
    ],
    ["another change that was made just now", cluster(3), grow, { options: { isOvertaken: true } }],
    ["on alpha, beta, gamma differs", cluster(3), grow, { vote: { diskDigest: "edited" } }],
    ["on alpha, beta, gamma differs", cluster(3), grow, { vote: running("0", 0) }],
    ["Edit /etc/pve/corosync.conf instead", cluster(3), grow, { options: { isProxmox: true } }],
    ["would have 1 of the 2 votes needed", withDevice(2), without("beta"), { casting: [2] }],
    ["cannot be rolled back", cluster(3), (text) => setting("totem", "token: 1")(without("gamma")(text)), {}],
  ])("has the hazard: %s", (hazard, old, edit, circumstances) => {
    expect(plan(old, edit, circumstances).hazards).toContainEqual(expect.stringContaining(hazard));
  });

  describe("of the cluster identity", () => {
    const hazardsOf = (before: string, after: string, service = "orders") => {
      const file = (lines: string) =>
        `${setting("totem", lines)(cluster(3))}service {\n  name: ${service}\n}\n`;
      return plan(file(before), () => file(after)).hazards;
    };

    it.each([
      [
        "removes the uuid",
        "cluster_name: shop\ncluster_uuid: u1",
        "cluster_name: shop",
        "totem.cluster_uuid",
        "u1",
      ],
      ["replaces the uuid", "cluster_uuid: u1", "cluster_uuid: u2", "totem.cluster_uuid", "u1"],
      [
        "renames a cluster without a uuid",
        "cluster_name: shop",
        "cluster_name: mall",
        "totem.cluster_name",
        "shop",
      ],
      [
        "renames a cluster and adds a uuid",
        "cluster_name: shop",
        "cluster_name: mall\ncluster_uuid: u1",
        "totem.cluster_name",
        "shop",
      ],
    ])("has a hazard if it %s", (_, before, after, key, value) => {
      expect(hazardsOf(before, after)).toEqual([
        expect.stringMatching(`named after ${key}, .* Keep "${value}"`),
      ]);
    });

    it.each([
      ["adds a uuid", "cluster_name: shop", "cluster_name: shop\ncluster_uuid: u1"],
      ["adds a name", "", "cluster_name: shop"],
      [
        "renames a cluster that has a uuid",
        "cluster_name: shop\ncluster_uuid: u1",
        "cluster_name: mall\ncluster_uuid: u1",
      ],
    ])("has no hazard if it %s", (_, before, after) => {
      expect(hazardsOf(before, after)).toEqual([]);
    });

    it("has no hazard if no service keeps files", () => {
      expect(hazardsOf("cluster_uuid: u1", "cluster_uuid: u2", "@corosync/lock")).toEqual([]);
    });
  });

  it("replaces a file that an earlier change has installed, or that is the new one, without a hazard", () => {
    expect(plan(cluster(3), grow, { vote: running("0", 2) }).hazards).toEqual([]);
    const diskDigest = createHash("sha256").update(cluster(4)).digest("hex");
    expect(plan(cluster(3), grow, { vote: { diskDigest } }).hazards).toEqual([]);
  });

  it("warns that a node that is unreachable keeps a file that was written by hand", () => {
    const { warnings } = plan(cluster(3), setting("totem", "token: 5000"), {
      members: [1, 2],
      isByHand: true,
    });
    expect(warnings).toEqual([expect.stringContaining("Copy the new file to gamma")]);
  });

  it("mends rules that a reload has accepted and a start would refuse, without a forecast", () => {
    const old = setting("quorum", "two_node: 1")(withDevice(2));
    expect(plan(old, () => withDevice(2), { casting: [1, 2] })).toMatchObject({
      hazards: [],
      warnings: [expect.stringContaining("quorum cannot be predicted")],
    });
  });

  it("only warns of two quorate parts that the present file allows", () => {
    const { hazards, warnings } = plan(
      setting("quorum", "two_node: 1")(cluster(3)),
      setting("totem", "token: 5000"),
    );
    expect([hazards, warnings]).toEqual([
      [],
      [expect.stringContaining("The current corosync.conf has the same risk")],
    ]);
  });

  it("keeps quorum from 2 nodes to 1 without one that is known to be down", () => {
    const options = { areAbsentNodesDown: true };
    expect(plan(cluster(2), without("beta"), { members: [1], options })).toMatchObject({
      quorum: { before: { quorate: true }, after: { quorate: true, votes: 1, expected: 1, needed: 1 } },
      hazards: [],
    });
  });

  it("only warns of an absent node that may be quorate, if it will get the file", () => {
    expect(plan(cluster(2), setting("totem", "token: 5000"), { members: [1] })).toMatchObject({
      hazards: [],
      warnings: [expect.stringContaining("beta is still quorate")],
    });
  });

  it.each<[string, (text: string) => string]>([
    ["Restart all daemons at once", setting("totem", "transport: udpu")],
  ])("has the warning: %s", (warning, edit) => {
    expect(plan(cluster(3), edit, { vote: { restartKeys: ["totem.transport"] } })).toMatchObject({
      hazards: [],
      warnings: [expect.stringContaining(warning)],
    });
  });

  it("warns of a moment without quorum", () => {
    expect(plan(cluster(4), without("gamma"), { members: [1, 2, 3] })).toMatchObject({
      hazards: [],
      warnings: [expect.stringContaining("lost briefly")],
    });
  });

  it("changes nothing unless the text differs, or a node has another file that is to be replaced", () => {
    const [vote, options] = [{ diskDigest: "edited" }, { isWholeFile: true }];
    expect(plan(cluster(3), (text) => text, { options }).changed).toBe(false);
    expect(plan(cluster(3), (text) => text, { vote }).changed).toBe(false);
    expect(plan(cluster(3), (text) => text, { vote, options })).toMatchObject({
      changed: true,
    });
  });

  it.each(["keyfile: ", "authkey: ", "#key: ", "# old ", "cluster_name: a # key: "])(
    "hides a key after %j",
    (start) => {
      const text = planText(plan(cluster(3), setting("totem", start + "secret".repeat(22))), false);
      expect(text).toContain(`${start}(hidden)`);
      expect(text).not.toContain("secret");
    },
  );

  it("is shown without the cluster's key, and with nodes matched by id", () => {
    const old = setting("totem", "key: old-secret")(cluster(4));
    const edit = (text: string) =>
      setting("totem", "netmtu: 1400")(without("alpha")(text)).replace("old-", "new-");
    const vote = { restartKeys: ["totem.netmtu"], warnings: ["line 1: odd"] };
    const text = planText(plan(old, edit, { members: [2, 3, 4], cMembers: [4], vote }), false);
    expect(text).not.toContain("secret");
    expect(text.slice(text.indexOf("Changes:")).replace(/ \(\w+ .*\)/g, "")).toBe(`Changes:
  node alpha is removed
  totem.key: (hidden) -> (hidden), takes effect at once
  totem.netmtu: not set -> 1400, needs a restart

Nodes:
  alpha is unreachable and will be removed; it keeps its old file
  beta accepts the file
  gamma accepts the file
  delta runs a daemon that cannot receive the file, such as C Corosync; copy the file to that node by hand
  warning from all nodes: line 1: odd

Quorum:
  before: quorate with 3 of 4 votes, 3 needed
  after:  quorate with 3 of 3 votes, 2 needed

`);
  });
});

describe("the plan of a new key", () => {
  const rotation = (text: string, circumstances: Circumstances = {}) =>
    plan(text, (same) => same, { ...circumstances, options: { rotatesKey: true } });

  it("is a change although the file stays the same", () => {
    const planned = rotation(cluster(3));
    expect([planned.changed, planned.hazards, keyRotationErrors(planned)]).toEqual([true, [], []]);
    expect(planText(planned, false)).toContain("all nodes get a new key");
  });

  it("is refused if no nodelist says which nodes are away, or if one without an id is", () => {
    const errors = (text: string, members: number[]) => keyRotationErrors(rotation(text, { members }));
    expect(errors(ONE.replace(/^nodelist.*?^}\n/ms, ""), [1])).toEqual([
      expect.stringContaining("has no nodelist"),
    ]);
    const withoutIds = cluster(3).replace(/.*nodeid.*\n/g, "");
    expect(errors(withoutIds, [1, 2])).toEqual([expect.stringContaining("is unreachable")]);
    expect(errors(withoutIds, [1, 2, 3])).toEqual([]);
  });

  it("names the nodes that would be left with the old key, and a key that is not in a file", () => {
    expect(keyRotationErrors(rotation(cluster(4), { members: [1, 2, 3], cMembers: [2] }))).toEqual([
      expect.stringMatching(/^beta runs C Corosync/),
      expect.stringMatching(/^delta is unreachable/),
    ]);
    const inline = setting("totem", `key: ${"k".repeat(127)}`)(cluster(3));
    expect(keyRotationErrors(rotation(inline))).toEqual([expect.stringContaining("Change totem.key")]);
  });
});

describe("the plan of a change of links", () => {
  const TWO_LINKS = cluster(3).replace(/ring0_addr: 192.0.2.(\d)/g, "$&\nring1_addr: 198.51.100.$1");
  const withoutLink = (link: number) => (text: string) =>
    text.replace(new RegExp(`.*ring${link}_addr.*\n`, "g"), "");
  const renumbered = (link: number) => (text: string) => text.replaceAll(`ring${link}_addr`, "ring2_addr");
  const BETA_GAMMA = "No working link would remain between beta and gamma. Repair link";

  it.each<[string, (text: string) => string, Circumstances, string]>([
    [
      "removes the link that two other nodes need",
      withoutLink(0),
      { deadLinks: [[2, 3, 1]] },
      `${BETA_GAMMA} 1`,
    ],
    ["does so for a C member", withoutLink(0), { deadLinks: [[3, 2, 1]], cMembers: [2] }, BETA_GAMMA],
    ["replaces that link by an untried one", renumbered(0), { deadLinks: [[2, 3, 1]] }, BETA_GAMMA],
    [
      "turns to udpu while link 0 is dead",
      setting("totem", "transport: udpu"),
      { deadLinks: [[2, 3, 0]] },
      `${BETA_GAMMA} 0`,
    ],
    ["replaces all links", (text) => renumbered(1)(withoutLink(0)(text)), {}, "Add the new link first"],
  ])("has a hazard if it %s", (_, edit, circumstances, hazard) => {
    expect(plan(TWO_LINKS, edit, circumstances).hazards).toEqual([expect.stringContaining(hazard)]);
  });

  it.each<[string, (text: string) => string]>([
    ["removes the dead link", withoutLink(1)],
    ["removes a node", without("alpha")],
    ["adds a node", (text) => addNode(text, { name: "delta", addresses: ["192.0.2.4", "198.51.100.4"] })],
  ])("has none if it %s", (_, edit) => {
    expect(plan(TWO_LINKS, edit, { deadLinks: [[2, 3, 1]] }).hazards).toEqual([]);
  });

  it("warns of the links whose state no node reports", () => {
    const { hazards, warnings } = plan(TWO_LINKS, withoutLink(0), { cMembers: [2, 3] });
    const warning = "The state of the links between beta, gamma is not known. Check link 1";
    expect([hazards, warnings]).toEqual([[], [expect.stringContaining(warning)]]);
  });
});

describe("the plan of a change while a node is unreachable", () => {
  const totem = (line: string, text = cluster(3)) => setting("totem", line)(text);
  const SECURE = totem("secauth: on");
  const withLink = (text: string) =>
    text.replace(/ring0_addr: 192.0.2.(\d)/g, "$&\nring1_addr: 198.51.100.$1");
  const withKey = (letter: string) => totem(`key: ${letter.repeat(127)}`, SECURE);
  const CRYPTO = "gamma is unreachable, and will not be able to rejoin with its old cipher, hash or key.";

  it.each([
    ["changes the hash", SECURE, totem("crypto_hash: sha512", SECURE), CRYPTO],
    ["changes the cipher", SECURE, totem("crypto_cipher: none", SECURE), CRYPTO],
    ["names another key file", SECURE, totem("keyfile: /etc/other", SECURE), CRYPTO],
    ["changes totem.key", withKey("a"), withKey("b"), CRYPTO],
    [
      "removes a link",
      withLink(SECURE),
      withLink(SECURE).replace(/.*ring0_addr.*\n/g, ""),
      "gamma is unreachable, and will not be able to rejoin unless its own corosync.conf has link 1 and that link works.",
    ],
  ])("has a hazard, and does not promise the file, if it %s", (_, old, text, hazard) => {
    const planned = plan(old, () => text, { members: [1, 2] });
    expect(planned.hazards).toEqual([
      `${hazard} Start that node first, or copy the new file to it afterwards.`,
    ]);
    expect(planText(planned, true)).not.toContain("gets the file");
    expect(plan(old, () => text).hazards).toEqual([]);
  });

  it.each([
    ["spells out what secauth means", totem("crypto_cipher: aes256\ncrypto_hash: sha256")],
    ["adds a link", withLink(SECURE)],
    ["changes the hash and removes that node", without("gamma")(totem("crypto_hash: sha512", SECURE))],
  ])("has none if it %s", (_, text) => {
    expect(plan(SECURE, () => text, { members: [1, 2] }).hazards).toEqual([]);
  });
});

describe("timers that contradict each other", () => {
  const slowPings = setting("totem", "interface {\nlinknumber: 0\nknet_ping_interval: 2000\n}");
  const conflict = expect.stringMatching(/knet_ping_interval \(2000 ms\).*knet_ping_timeout \(1825 ms\)/);

  it("are refused, with both keys", () => {
    expect(plan(cluster(3), slowPings).hazards).toEqual([conflict]);
  });

  it("are refused when they follow from the removal of a node", () => {
    expect(plan(slowPings(cluster(4)), without("delta")).hazards).toEqual([conflict]);
  });

  it("include a new quorum device that is slower than the watchdog of sbd", () => {
    const hazards = (old: string, text: string) =>
      plan(old, () => text, { options: { sbdWatchdogS: 5 } }).hazards;
    expect(hazards(cluster(2), withDevice(2))).toEqual([expect.stringContaining("sync_timeout (30000 ms)")]);
    expect(hazards(cluster(2), setting("device", "sync_timeout: 4000")(withDevice(2)))).toEqual([]);
    expect(hazards(withDevice(2), setting("totem", "max_messages: 20")(withDevice(2)))).toEqual([]);
  });

  it("do not block another change if the cluster already has them", () => {
    expect(plan(slowPings(cluster(3)), setting("totem", "max_messages: 20")).hazards).toEqual([]);
  });
});
