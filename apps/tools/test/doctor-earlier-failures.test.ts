import type { MembershipRecord } from "@corosync/client";
import { nodelistOfStatus } from "@corosync/cmap/internal";
import type { RecordedNodelist } from "@corosync/virtual-synchrony";
import { describe, expect, it } from "vitest";
import { parseHistory } from "../src/doctor/ask-daemon.ts";
import { diagnose } from "../src/doctor/diagnose.ts";
import { earlierFailures } from "../src/doctor/failure-wording.ts";
import { reportJson, reportText } from "../src/doctor/report.ts";
import { historyJson, historyText } from "../src/quorumtool/history.ts";
import { evidence, ring as recentRing } from "./doctor-evidence.ts";
import {
  DAY_MS,
  evidenceOf,
  type Histories,
  NIGHT_MS,
  NO_CARRIER,
  noting,
  ring,
  SURVIVOR,
  shifted,
  start,
  whole,
} from "./doctor-histories.ts";
import { checkLine } from "./json-lines.ts";

const headlines = (histories: Histories, nowMs = Date.now()) =>
  earlierFailures(evidenceOf(histories), nowMs).failures.map(({ text }) => text);
function fullReport(histories: Histories, all = false): string {
  const seen = evidenceOf(histories);
  return reportText(diagnose(seen), seen, { all });
}
/** The report without the column of times in the evidence. */
const report = (histories: Histories, all = false) =>
  fullReport(histories, all).replace(/: +(\S+:\d\d {2})?/g, ": ");

const UNPLUGGED = [whole(4), ring(8, [3], { silent: [1, 2], seen: NO_CARRIER }), start(12, 3), whole(20)];
const RETURNED = "gamma left the cluster, and returned after a restart at 05:00:20";

it("lists a failure with its cause first and then what both sides saw, and still calls the cluster healthy", () => {
  const text = fullReport({ 1: SURVIVOR, 2: SURVIVOR, 3: UNPLUGGED });
  expect(text.replace(/\d{4}-\d\d-\d\d/, "DATE")).toBe(`${fullReport({})}
Earlier failures (times in ${Intl.DateTimeFormat().resolvedOptions().timeZone}):
  DATE 05:00:08  Likely cause: eth0 on gamma had no carrier.
      ${RETURNED}.
      alpha and beta: 05:00:08  lost contact with gamma (not heard for 8.1 s)
      gamma:          05:00:08  eth0 had no carrier (link 0)
      gamma:          05:00:08  lost contact with alpha and beta (not heard for 8.1 s)
      gamma:          05:00:12  the daemon started; the previous daemon was killed, or its host went down
`);
});

it("puts the evidence in the order of time, but a start with a wrong clock still after the loss", () => {
  const carrierLost = { kind: "carrierLost", link: 0, device: "eth0", ms: 6000 } as const;
  const own = [
    whole(4),
    ring(9, [3], { silent: [1, 2], seen: carrierLost }),
    ...shifted([start(12, 3)], -99 * DAY_MS),
  ];
  const [failure] = earlierFailures(evidenceOf({ 1: SURVIVOR, 3: own }), Date.now()).failures;
  expect(failure?.seen.map(({ names, text }) => `${names}: ${text.slice(0, 20)}`)).toEqual([
    "gamma: eth0 lost its carrie",
    "alpha: lost contact with ga",
    "gamma: lost contact with al",
    "gamma: the daemon started; ",
    "beta: the doctor could not",
  ]);
});

it("lists a failure whose time lies in the future, until a later one is a week old", () => {
  const future = shifted(SURVIVOR, 400 * DAY_MS);
  expect(headlines({ 1: future })).toHaveLength(1);
  const later = [...future, ring(24, [1, 3], { silent: [2] })];
  expect(headlines({ 1: later }, NIGHT_MS + 8 * DAY_MS)).toEqual([]);
});

it.each([
  {
    agoMs: 30_000,
    missing: [],
    cause: "The fault is no longer present. The likely cause of the latest failure: eth0 on",
  },
  { agoMs: 3_600_000, missing: [], cause: "Unknown." },
  { agoMs: 30_000, missing: [2], cause: "Unknown." },
])(
  "gives a recent failure's cause for symptoms only if they are all over: %o",
  ({ agoMs, missing, cause }) => {
    const recent = (records: readonly MembershipRecord[]) =>
      shifted(records, Date.now() - agoMs - NIGHT_MS - 8000);
    const rings = [recentRing(30, { left: [{ nodeId: 3, kind: "silent", text: "" }] })];
    const { histories } = evidenceOf({ 1: recent(SURVIVOR), 3: recent(UNPLUGGED) });
    const seen = { ...evidence({ daemon: { rings }, missing }), histories };
    expect(reportText(diagnose(seen), seen)).toContain(`\nCause: ${cause}`);
  },
);

it("lists it once although the clocks differ", () => {
  const behind = UNPLUGGED.map((one) => ({ ...one, time: new Date(one.time.getTime() - DAY_MS) }));
  expect(headlines({ 1: SURVIVOR, 3: behind })).toEqual([RETURNED]);
});

it("lists it once although the node had not stored its last ring", () => {
  expect(headlines({ 1: SURVIVOR, 3: [start(1, 3), start(12, 3), whole(20)] })).toEqual([RETURNED]);
});

it("forgets it after a week", () => {
  expect(headlines({ 1: SURVIVOR }, NIGHT_MS + 8 * DAY_MS)).toEqual([]);
});

it.each([
  { seconds: 8, failures: 1 },
  { seconds: 600, failures: 2 },
])("counts two losses within $seconds s as $failures", ({ seconds, failures }) => {
  const records = [...SURVIVOR.slice(0, 2), ring(8 + seconds, [1], { silent: [2] })];
  expect(headlines({ 1: records })).toHaveLength(failures);
});

it.each<[string, Histories]>([
  ["one node got its leave message", { 2: [whole(4), ring(8, [1, 2], { shutDown: [3] })] }],
  ["it was removed", { 2: [whole(4), ring(8, [1, 2], { unlisted: [3] })], 3: UNPLUGGED.slice(0, 2) }],
])("does not list a departure if %s", (_, others) => {
  expect(headlines({ 1: SURVIVOR, ...others })).toEqual([]);
});

it.each([
  { code: 0, text: "the daemon on gamma was shut down, but no other node recorded its leave message" },
  { code: 255, text: "the daemon on gamma exited with status 255; see the daemon's log" },
])("lists an exit with status $code of which no node was told", ({ code, text }) => {
  expect(report({ 1: SURVIVOR, 3: [whole(4), start(12, 3, code)] })).toContain(text);
});

it("lists no simultaneous shutdown, and names only the node that did not complete it", () => {
  const stopped = [whole(4), start(8, 1, 0)];
  expect(headlines({ 1: stopped, 2: [whole(4), start(8, 2, 0)] })).toEqual([]);
  expect(headlines({ 1: stopped, 2: [whole(4), start(8, 2)] })).toEqual([
    "beta started again without having been shut down",
  ]);
});

it("does not take a later start for the return of a node whose history has a gap", () => {
  const text = report({ 1: SURVIVOR, 3: [start(1, 3), start(24, 3, 0)] });
  expect(text).toContain("gamma left the cluster, and returned at");
  expect(text).toMatch(/gamma: .* does not cover/);
});

it("says that a survivor with a dead interface had another link", () => {
  expect(report({ 1: [whole(4), ring(8, [1, 2], { silent: [3], seen: NO_CARRIER })] })).toContain(
    "alpha: eth0 had no carrier (link 0), but another link still worked",
  );
});

it("says who was stopped before a node lost quorum, unless that node was stopped too", () => {
  const before = [
    whole(4),
    ring(8, [2, 3], { shutDown: [1] }),
    ring(12, [3], { shutDown: [2], seen: { kind: "quorumLost" } }),
  ];
  expect(report({ 3: [...before, start(40, 3)] })).toContain(
    "gamma: alpha shut down\n      gamma: beta shut down\n      gamma: quorum was lost",
  );
  expect(headlines({ 3: [...before, start(40, 3, 0)] })).toEqual([]);
});

it("says why a node gave up its quorum, although it was reset before it had a new ring", () => {
  const last = ring(4, [1, 2, 3], { joined: [3], seen: { kind: "quorumExpired", nodeIds: [3], ms: 3650 } });
  expect(report({ 1: SURVIVOR, 3: [last, start(12, 3)] })).toContain(
    "gamma: the reachable nodes (gamma) lacked the votes for quorum, and no new ring was ready after 3.6 s",
  );
});

it("lists a power cut of all hosts once", () => {
  const [first, second] = [1, 2].map((id) => [whole(4), start(8, id)]);
  expect(headlines({ 1: first!, 2: second! })).toEqual([
    "alpha and beta started again without having been shut down",
  ]);
});

it("tells a node without a record from one without a history, and from one that was not asked", () => {
  expect(report({ 1: SURVIVOR, 3: [whole(4), ring(12, [3], { joined: [3] })] })).toContain(
    "gamma: the node left no record",
  );
  expect(report({ 1: SURVIVOR, 3: [start(12, 3)] })).toMatch(/gamma: .* does not cover/);
  expect(report({ 1: SURVIVOR })).toContain("beta and gamma: the doctor could not get");
  expect(report({ 1: [whole(4)] })).toContain("No failures were found. Could not ask beta and gamma");
});

it("shows more than ten entries only with --all", () => {
  const records = Array.from({ length: 12 }, (_, i) => [
    ring(8 * i, [1, 2, 10 + i], { joined: [10 + i] }),
    ring(8 * i + 4, [1, 2], { silent: [10 + i] }),
  ]).flat();
  expect(report({ 1: records })).toContain("the last 10 of 12");
  expect(report({ 1: records }, true).match(/node \d+ left/g)).toHaveLength(12);
});

it("counts the repeated failures of a node in one entry, so that they hide no other", () => {
  const flaps = Array.from({ length: 490 }, (_, i) => [
    ring(24 + 8 * i, [1, 2], { silent: [3] }),
    whole(28 + 8 * i),
  ]);
  const records = [whole(4), ring(8, [1, 3], { silent: [2] }), whole(20), ...flaps.flat()];
  expect(report({ 1: records }).match(/\w+ left.*/g)).toEqual([
    "beta left the cluster, and returned at 05:00:20.",
    expect.stringMatching(
      /^gamma left the cluster, and returned at 06:05:40. This is the latest of 490 similar failures since \S+ 05:00:24.$/,
    ),
  ]);
  expect(report({ 1: records }, true).match(/gamma left/g)).toHaveLength(490);
});

it.each([
  "refused",
  "restarted",
  "oneWayLink",
  "otherRing",
  "partialPartition",
  "leftBehind",
  "thisNodeQuarantined",
])('says neither "it" nor "this node" of a loss of the kind %s', (kind) => {
  const text = report({ 1: [whole(4), ring(8, [1, 2], { [kind]: [3] })] });
  expect(/alpha: lost .*/.exec(text)?.[0]).not.toMatch(/\b(it|its|this node)\b/);
});

it("prints no control character from another node", () => {
  const text = UNPLUGGED.map((one) => JSON.stringify(one))
    .join("\n")
    .replace("eth0", "eth\\u001b");
  expect(report({ 3: parseHistory(3, text)!.records })).toContain("eth\\x1b had no carrier");
});

it("has failures and observations in JSON that matches the schema", () => {
  const seen = evidenceOf({ 1: SURVIVOR, 3: UNPLUGGED });
  const json = reportJson(diagnose(seen), seen).trim();
  checkLine("corosync-doctor", json);
  expect(JSON.parse(json).earlier).toMatchObject({ failures: [{ ringId: "1.4" }], notAsked: [2] });
  checkLine("corosync-quorumtool", historyJson(UNPLUGGED));
  expect(historyJson(UNPLUGGED)).toContain("noCarrier");
});

it("shows the observations in corosync-quorumtool --history too", () => {
  const text = historyText([noting(whole(4), 6, { kind: "paused", ms: 900 }), ...UNPLUGGED.slice(1)], {
    clusterName: "",
    nodes: [],
  });
  expect(text).toContain("\n    observed: eth0 had no carrier");
  expect(text).toContain(" 05:00:06.000  observed: the daemon or its whole host was paused for 0.9 s\n");
});

describe("hosts that have moved", () => {
  const { daemon } = evidenceOf({});
  const TODAY = nodelistOfStatus(daemon.state === "answers" ? daemon : expect.unreachable());
  const except = (hosts: Record<number, { name?: string; address?: string }>): RecordedNodelist => ({
    ...TODAY,
    nodes: TODAY.nodes.map((node) => ({ ...node, ...hosts[node.nodeId] })),
  });
  /** Gamma was in this cluster, whose other nodes have the names of today's. */
  const STAGING = except({ 1: { address: "203.0.113.1" }, 2: { address: "203.0.113.2" } });
  /** Adds a nodelist as the daemon does: to the first record, and to each start. */
  const under = (nodelist: RecordedNodelist, records: readonly MembershipRecord[], laterMs = 0) =>
    records.map((one, index) => ({
      ...one,
      time: new Date(one.time.getTime() + laterMs),
      ...((index === 0 || one.reason.cause.kind === "started") && { nodelist }),
    }));
  const ALPHA_LOST = [whole(4), ring(8, [2, 3], { silent: [1] })];

  it("does not put another cluster's failure down to today's hosts, although the ring ids are the same", () => {
    const text = report({
      1: under(TODAY, [whole(4), ring(8, [1, 2], { shutDown: [3] }), whole(20)]),
      3: [...under(STAGING, ALPHA_LOST), ...under(TODAY, [start(12, 3, 0), whole(20)])],
    });
    expect(text).toContain("  alpha (then at 203.0.113.1) left the cluster.\n");
    expect(text).toContain(
      "alpha (then at 203.0.113.1): no membership history was received; node id 1 has another name",
    );
    expect(text).toContain("gamma: lost contact with alpha (then at 203.0.113.1)");
  });

  it("keeps clusters apart that differ only in their names, and says which is meant", () => {
    const staging = under({ ...TODAY, clusterName: "staging" }, ALPHA_LOST, -60_000);
    expect(headlines({ 1: under(TODAY, SURVIVOR), 3: staging }).sort()).toEqual([
      "alpha left the cluster, in a cluster named staging",
      "gamma left the cluster, and returned at 05:00:20",
    ]);
  });

  it("does not take the new owner of an id for the host that has left", () => {
    const former = except({ 3: { name: "delta", address: "203.0.113.3" } });
    const text = report({
      1: [...under(former, SURVIVOR.slice(0, 2)), ...under(TODAY, [whole(20)])],
      3: under(TODAY, [start(1, 3, 0), whole(20)]),
    });
    expect(text).toContain("  delta (then at 203.0.113.3) left the cluster.\n");
    expect(text).toContain("delta (then at 203.0.113.3): no membership history was received");
  });

  it("does not take the start of a clone for a restart of its original", () => {
    const original = except({ 3: { name: "delta", address: "203.0.113.3" } });
    const started = under(TODAY, [start(12, 3)]);
    expect(headlines({ 3: [...under(original, [whole(4)]), ...started] })).toEqual([]);
    expect(
      headlines({ 3: [...under(except({ 3: { name: "delta" } }), [whole(4)]), ...started] }),
    ).toHaveLength(1);
  });

  it("names the right host after two have swapped their ids", () => {
    const [alpha, beta, gamma] = TODAY.nodes;
    const swapped = { ...TODAY, nodes: [{ ...beta!, nodeId: 1 }, { ...alpha!, nodeId: 2 }, gamma!] };
    expect(headlines({ 3: under(swapped, ALPHA_LOST) })).toEqual(["beta left the cluster"]);
  });

  it.each<[string, readonly MembershipRecord[]]>([
    ["already has the cluster's new name", under({ ...TODAY, clusterName: "new" }, UNPLUGGED)],
    ["is embedded, and records no nodelist", UNPLUGGED],
  ])("lists a failure once if a node %s", (_, records) => {
    expect(headlines({ 1: under(TODAY, SURVIVOR), 3: records })).toEqual([RETURNED]);
  });

  it("gives a record without a nodelist the hosts that another member has recorded, and otherwise today's", () => {
    const former = except({ 3: { name: "delta" } });
    const lost = SURVIVOR.slice(0, 2);
    expect(headlines({ 1: lost, 2: under(former, lost) })).toEqual([
      expect.stringMatching(/^delta .* left the cluster$/),
    ]);
    expect(report({ 1: [start(1, 1, 0)], 3: under(STAGING, ALPHA_LOST) })).not.toContain("left no record");
  });

  it("takes the names from the file if no daemon runs", () => {
    const seen = evidenceOf({ 1: under(TODAY, SURVIVOR.slice(0, 2)) });
    const absent = { state: "absent" as const, reason: "", exits: [] };
    const { failures } = earlierFailures(
      { ...seen, daemon: absent, file: { ...seen.file!, nodelist: TODAY } },
      Date.now(),
    );
    expect(failures).toMatchObject([{ text: "gamma left the cluster" }]);
  });

  it("shows the former hosts in corosync-quorumtool --history, up to the next nodelist", () => {
    const records = [
      ...under({ ...STAGING, clusterName: "staging" }, ALPHA_LOST),
      ...under(TODAY, [start(12, 3), whole(20)]),
    ];
    const text = historyText(
      parseHistory(3, records.map((one) => JSON.stringify(one)).join("\n"))!.records,
      TODAY,
    );
    expect(text).toContain("  beta (then at 203.0.113.2), gamma  (ring 2.8, in a cluster named staging)\n");
    expect(text).toContain("  alpha, beta, gamma  (ring 1.14)\n");
    checkLine("corosync-quorumtool", historyJson(records));
    expect(historyJson(records)).toContain("203.0.113.2");
  });
});
