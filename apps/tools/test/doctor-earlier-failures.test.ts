import type { LeftKind, MembershipObservation, MembershipRecord } from "@corosync/client";
import { expect, it } from "vitest";
import { parseHistory } from "../src/doctor/ask-daemon.ts";
import { diagnose } from "../src/doctor/diagnose.ts";
import { earlierFailures } from "../src/doctor/failure-wording.ts";
import { reportJson, reportText } from "../src/doctor/report.ts";
import { historyJson, historyText } from "../src/quorumtool/history.ts";
import { evidence } from "./doctor-evidence.ts";
import { checkLine } from "./json-lines.ts";

const DAY_MS = 86_400_000;
const NIGHT_MS = new Date(Date.now() - DAY_MS).setHours(5, 0, 0, 0);
const FACTS = { by: [], ms: 8100, text: "" };
const NO_CARRIER = { kind: "noCarrier", link: 0, address: "192.0.2.3", device: "eth0" } as const;

interface Change extends Partial<Record<LeftKind | "joined", number[]>> {
  readonly seen?: MembershipObservation;
}

/** A ring whose sequence is also its time, in seconds after 05:00 yesterday. */
function ring(sequence: number, members: number[], { seen, joined, ...left }: Change): MembershipRecord {
  const time = new Date(NIGHT_MS + 1000 * sequence);
  const reason = {
    cause: { ...FACTS, kind: members.length === 1 && joined ? "started" : "tokenLost" },
    left: Object.entries(left).map(([kind, nodeIds]) => ({ ...FACTS, kind: kind as LeftKind, nodeIds })),
    joined: joined ? [{ ...FACTS, kind: "merged" as const, nodeIds: joined }] : [],
  } as const;
  const ringId = { representative: members[0]!, sequence };
  return { time, ringId, members, reason, ...(seen && { observations: [{ time, ...seen }] }) };
}
const whole = (sequence: number) => ring(sequence, [1, 2, 3], { joined: [3] });
const start = (sequence: number, nodeId: number, code: number | null = null) =>
  ring(sequence, [nodeId], { joined: [nodeId], seen: { kind: "previousExit", code } });

type Histories = Readonly<Record<number, readonly MembershipRecord[]>>;

function evidenceOf(histories: Histories) {
  return {
    ...evidence({ nodes: { 1: { name: "alpha" }, 2: { name: "beta" }, 3: { name: "gamma" } } }),
    histories: Object.entries(histories).map(([id, records]) => ({ nodeId: Number(id), records })),
  };
}
const headlines = (histories: Histories, nowMs = Date.now()) =>
  earlierFailures(evidenceOf(histories), nowMs).failures.map(({ text }) => text);
function report(histories: Histories, all = false): string {
  const seen = evidenceOf(histories);
  return reportText(diagnose(seen), seen, { all });
}

const SURVIVOR = [whole(4), ring(8, [1, 2], { silent: [3] }), whole(20)];
const UNPLUGGED = [whole(4), ring(8, [3], { silent: [1, 2], seen: NO_CARRIER }), start(12, 3), whole(20)];
const RETURNED = "gamma left, and returned after a restart at 05:00:20";

it("lists a failure with what both sides saw, and still calls the cluster healthy", () => {
  const text = report({ 1: SURVIVOR, 2: SURVIVOR, 3: UNPLUGGED });
  expect(text.replace(/\d{4}-\d\d-\d\d/, "DATE")).toBe(`${report({})}
Earlier failures:
  DATE 05:00:08  ${RETURNED}
      alpha and beta: lost gamma (not heard for 8.1 s)
      gamma: eth0 had no carrier (link 0)
      gamma: lost alpha and beta (not heard for 8.1 s)
      gamma: started at 05:00:12; the previous daemon was killed, or its host went down
`);
});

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
  { code: 0, text: "gamma: was shut down, but no other node has recorded its leave message" },
  { code: 255, text: "gamma: the daemon exited; its log" },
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
  expect(text).toContain("gamma left, and returned at");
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
    "gamma: alpha was stopped at 05:00:08 and beta was stopped at 05:00:12; quorum was lost at 05:00:12",
  );
  expect(headlines({ 3: [...before, start(40, 3, 0)] })).toEqual([]);
});

it("says why a node gave up its quorum, although it was reset before it had a new ring", () => {
  const last = ring(4, [1, 2, 3], { joined: [3], seen: { kind: "quorumExpired", nodeIds: [3], ms: 3650 } });
  expect(report({ 1: SURVIVOR, 3: [last, start(12, 3)] })).toContain(
    "gamma: the nodes within reach (gamma) lacked the votes for quorum, and no new ring was ready after 3.6 s",
  );
});

it("lists a power cut of all hosts once", () => {
  const [first, second] = [1, 2].map((id) => [whole(4), start(8, id)]);
  expect(headlines({ 1: first!, 2: second! })).toEqual([
    "alpha and beta started again without having been shut down",
  ]);
});

it("tells a node without a record from one without a history, and from one that was not asked", () => {
  expect(report({ 1: SURVIVOR, 3: [whole(4), start(12, 3)] })).toMatch(
    /gamma: left no record.*journalctl -b -1/,
  );
  expect(report({ 1: SURVIVOR, 3: [start(12, 3)] })).toMatch(/gamma: .* does not cover/);
  expect(report({ 1: SURVIVOR })).toContain("beta and gamma: could not be asked");
  expect(report({ 1: [whole(4)] })).toContain("None found. Could not ask beta and gamma");
});

it("points to a host only if no node heard it", () => {
  expect(report({ 3: [whole(4), ring(8, [3], { oneWayLink: [1, 2] })] })).toMatch(/gamma: .*this host first/);
  expect(report({ 3: [whole(4), ring(8, [3], { oneWayLink: [1], silent: [2] })] })).not.toContain(
    "this host",
  );
});

it("shows more than ten failures only with --all", () => {
  const records = Array.from({ length: 12 }, (_, i) => [
    whole(8 * i),
    ring(8 * i + 4, [1, 2], { silent: [3] }),
  ]).flat();
  expect(report({ 1: records })).toContain("the last 10 of 12");
  expect(report({ 1: records }, true).match(/gamma left/g)).toHaveLength(12);
});

it("prints no control character from another node", () => {
  const text = UNPLUGGED.map((one) => JSON.stringify(one))
    .join("\n")
    .replace("eth0", "eth\\u001b");
  expect(report({ 3: parseHistory(3, text)!.records })).toContain("eth? had no carrier");
});

it("has failures and observations in JSON that matches the schema", () => {
  const seen = evidenceOf({ 1: SURVIVOR, 3: UNPLUGGED });
  const json = reportJson(diagnose(seen), seen).trim();
  checkLine("corosync-doctor", json);
  expect(JSON.parse(json).earlier).toMatchObject({ failures: [{ ringId: "1.4" }], notAsked: [2] });
  checkLine("corosync-quorumtool", historyJson(UNPLUGGED));
  expect(historyJson(UNPLUGGED)).toContain("noCarrier");
});

it("shows the observations in corosync-quorumtool --history too", async () => {
  expect(await historyText(UNPLUGGED, { nodelist: async () => new Map() })).toContain(
    "observed: eth0 had no carrier",
  );
});
