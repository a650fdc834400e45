import { describe, expect, it } from "vitest";
import type { WatchedNode } from "./failure-detector/node-records.ts";
import { FailureDetector } from "./failure-detector.ts";

const NEVER = Number.POSITIVE_INFINITY;
const NOBODY = new Map<number, number>();
/** The failure timeout of most tests. */
const TIMEOUT_MS = 1200;
const NO_TIMEOUT = 0;
const UNWATCHED_NODE = 9;
const PROBE = {
  isAnswer: false,
  sentMs: 0,
  needsWitnesses: false,
  failureTimeoutMs: NO_TIMEOUT,
  unresponsive: NOBODY,
};

const member = (nodeId: number): WatchedNode => ({
  nodeId,
  kind: "ours",
  isMember: true,
  isProbedFirst: true,
});
const cNode = (nodeId: number): WatchedNode => ({ ...member(nodeId), kind: "c" });
const candidate = (nodeId: number): WatchedNode => ({ ...member(nodeId), isMember: false });
const members = (count: number) => Array.from({ length: count }, (_, at) => member(at + 2));
const silent = (...nodeIds: number[]) => nodeIds.map((nodeId) => ({ nodeId, kind: "silent" }));
const gaps = (times: number[]) => times.slice(1).map((ms, at) => ms - times[at]!);

/** Delivers a probe of a node, which names the nodes that do not answer it. Returns whether the sender is watched. */
function reports(
  detector: FailureDetector,
  sender: number,
  failureTimeoutMs: number,
  unresponsive: ReadonlyMap<number, number>,
  nowMs: number,
): boolean {
  return detector.probeReceived({ ...PROBE, sender, failureTimeoutMs, unresponsive }, nowMs);
}

/** Delivers a node's answer to the probe that was sent at `sentMs`. The node declares the failure timeout in effect. */
function answers(detector: FailureDetector, sender: number, sentMs: number, nowMs: number): void {
  const failureTimeoutMs = detector.timeoutMs;
  detector.probeReceived({ ...PROBE, sender, isAnswer: true, sentMs, failureTimeoutMs }, nowMs);
}

function asksForWitnesses(detector: FailureDetector): void {
  detector.probeReceived({ ...PROBE, sender: 2, needsWitnesses: true }, 60);
}

/** The detector of node 1 at time 0, when all of our nodes have declared the same failure timeout. */
function detectorOf(timeoutMs: number, nodes = members(2)): FailureDetector {
  const detector = new FailureDetector(timeoutMs);
  detector.watch(nodes, 0);
  for (const { nodeId, kind } of nodes) if (kind === "ours") reports(detector, nodeId, timeoutMs, NOBODY, 0);
  return detector;
}

/** A detector whose token is overdue at time 100, when it probes all. */
function probing(timeoutMs = NO_TIMEOUT, nodes = members(2), ptoMs = 0): FailureDetector {
  const detector = detectorOf(timeoutMs, nodes);
  const graceMs = Math.max(40, 1.5 * ptoMs);
  const heldUntilMs = 100 - graceMs;
  detector.tokenPassed(heldUntilMs, heldUntilMs, ptoMs);
  expect(detector.poll(100)).toHaveLength(nodes.length);
  return detector;
}

/** Polls as the ring does, and returns when node 2 is probed. `probed` may answer for it. */
function probeTimes(detector: FailureDetector, fromMs: number, toMs: number, probed?: (ms: number) => void) {
  const times: number[] = [];
  for (let nowMs = fromMs; nowMs <= toMs; nowMs += 20) {
    const nodeIds = probedAt(detector, nowMs);
    if (!nodeIds.includes(2)) continue;
    times.push(nowMs);
    probed?.(nowMs);
  }
  return times;
}

const probedAt = (detector: FailureDetector, nowMs: number) =>
  detector.poll(nowMs).map(({ nodeId }) => nodeId);

/** Checks that a node is first reported as unresponsive at this time. */
function expectReportedAt(detector: FailureDetector, nowMs: number, nodeId = 2): void {
  expect(detector.report(nowMs - 1).unresponsive.has(nodeId)).toBe(false);
  expect(detector.report(nowMs).unresponsive.has(nodeId)).toBe(true);
}

function expectFailuresAt(detector: FailureDetector, nowMs: number, failures: unknown[]): void {
  expect(detector.failures(nowMs - 1)).toEqual([]);
  expect(detector.failures(nowMs)).toEqual(failures);
}

describe("the time of the next poll (spec totem 13.6)", () => {
  it.each([
    { ptoMs: 10, overdueMs: 140 },
    { ptoMs: 100, overdueMs: 250 },
  ])("is when the token is overdue: with a PTO of $ptoMs ms, at $overdueMs", ({ ptoMs, overdueMs }) => {
    const detector = detectorOf(NO_TIMEOUT);
    expect(detector.schedulePoll(0)).toBe(NEVER);
    detector.tokenReturned(0, 0);
    detector.tokenPassed(100, 100, ptoMs);
    expect(detector.schedulePoll(0)).toBe(overdueMs);
    expect(detector.report(overdueMs - 1).isTokenOverdue).toBe(false);
    expect(detector.report(overdueMs).isTokenOverdue).toBe(true);
  });

  it("is 20 ms after the last one from then on, however often it is asked for", () => {
    const detector = probing();
    expect(detector.schedulePoll(100)).toBe(120);
    expect(detector.schedulePoll(110)).toBe(120);
  });

  it("is brought forward, but never put off, when a token is needed", () => {
    const detector = detectorOf(NO_TIMEOUT);
    detector.tokenPassed(1000, 1000, 0);
    for (const ms of [50, 70]) detector.tokenNeeded(ms);
    expect(detector.schedulePoll(80)).toBe(90);
  });

  it("is 0.45 failure timeouts after the last rotation began", () => {
    const detector = detectorOf(TIMEOUT_MS);
    expect(detector.schedulePoll(0)).toBe(20);
    detector.tokenReturned(10, 15);
    expect(detector.schedulePoll(15)).toBe(550);
  });

  it("is never when no node is watched, so that no poll is late", () => {
    const detector = probing();
    detector.schedulePoll(100);
    detector.watch([member(2)], 100);
    expect(detector.report(500).unresponsive.size).toBe(0);
    detector.watch([], 100);
    expect(detector.schedulePoll(100)).toEqual(NEVER);
    expect(detector.report(500).unresponsive.size).toBe(2);
  });
});

describe("the failure timeout in effect (spec totem 13.6)", () => {
  it("is the longest among the members, or none if one has none", () => {
    const detector = detectorOf(TIMEOUT_MS, [member(2), member(3), candidate(4)]);
    const timeoutAfterReport = (nodeId: number, declaredMs: number) => {
      expect(reports(detector, nodeId, declaredMs, NOBODY, 0)).toBe(true);
      return detector.timeoutMs;
    };
    expect(timeoutAfterReport(2, 500)).toEqual(TIMEOUT_MS);
    expect(timeoutAfterReport(3, 2000)).toBe(2000);
    expect(timeoutAfterReport(4, NO_TIMEOUT)).toBe(2000);
    expect(timeoutAfterReport(2, NO_TIMEOUT)).toBe(NO_TIMEOUT);
    expect(timeoutAfterReport(2, 500)).toBe(2000);
    expect(timeoutAfterReport(3, 500)).toEqual(TIMEOUT_MS);
    expect(reports(detector, 5, NO_TIMEOUT, NOBODY, 0)).toBe(false);
    detector.reconfigure(700, 0);
    expect(detector.timeoutMs).toBe(700);
  });

  it("is none with a C node", () => {
    const detector = detectorOf(TIMEOUT_MS, [member(2), cNode(3)]);
    expect(detector.timeoutMs).toBe(NO_TIMEOUT);
  });

  it("excludes no member before all have declared theirs, but a candidate", () => {
    const detector = new FailureDetector(TIMEOUT_MS);
    expect(detector.declaredTimeouts?.size).toBe(0);
    detector.watch([member(2), member(3), candidate(4)], 0);
    reports(detector, 2, 500, NOBODY, 0);
    detector.poll(600);
    expect(detector.timeoutMs).toEqual(TIMEOUT_MS);
    expect(detector.declaredTimeouts).toBeNull();
    expect(detector.unanswering(5000)).toEqual([4]);
    expect(detector.status(5000).silent.includes(2)).toBe(false);
    expect(detector.status(5000).silent.includes(4)).toBe(true);
    for (const nodeId of [3, 4]) reports(detector, nodeId, 600, NOBODY, 0);
    expect(Object.fromEntries(detector.declaredTimeouts ?? [])).toEqual({ 2: 500, 3: 600, 4: 600 });
    expect(detector.unanswering(5000)).toEqual([2, 3, 4]);
  });

  it.each([
    { timeoutMs: TIMEOUT_MS, isSilent: true },
    { timeoutMs: NO_TIMEOUT, isSilent: false },
  ])(
    "is a candidate's own if that is longer, unless the members have none: $timeoutMs ms",
    ({ timeoutMs, isSilent }) => {
      const detector = probing(timeoutMs, [candidate(2)]);
      reports(detector, 2, 3000, NOBODY, 0);
      expect(detector.status(1099).silent.includes(2)).toBe(false);
      expect(detector.status(1100).silent.includes(2)).toEqual(isSilent);
    },
  );

  it("is announced to our nodes in a new ring, until each has answered", () => {
    const detector = detectorOf(TIMEOUT_MS, [member(2), member(3), cNode(4)]);
    detector.tokenPassed(5000, 5000, 0);
    detector.schedulePoll(0);
    detector.installed(10);
    expect(detector.schedulePoll(10)).toBe(10);
    expect(probedAt(detector, 10)).toEqual([2, 3]);
    answers(detector, 2, 10, 11);
    expect(probedAt(detector, 30)).toEqual([3]);
    expect(detector.schedulePoll(30)).toBe(50);
    answers(detector, 3, 30, 31);
    expect(probedAt(detector, 50)).toEqual([]);
    expect(detector.schedulePoll(50)).toBe(5040);
  });

  it("is announced again when it changes, whatever was answered before", () => {
    const detector = probing(NO_TIMEOUT, members(1));
    detector.tokenPassed(5000, 5000, 0);
    detector.reconfigure(TIMEOUT_MS, 101);
    answers(detector, 2, 100, 102);
    expect(probedAt(detector, 102)).toEqual([2]);
  });

  it("is not announced if there is none, or if it stays the same", () => {
    const without = detectorOf(NO_TIMEOUT);
    const same = detectorOf(TIMEOUT_MS);
    without.installed(0);
    same.reconfigure(TIMEOUT_MS, 0);
    expect(without.poll(0)).toEqual([]);
    expect(same.poll(0)).toEqual([]);
  });
});

describe("probes (spec totem 13.6)", () => {
  it("begin when the token is overdue, and say whether they are repeated", () => {
    const detector = detectorOf(NO_TIMEOUT, members(1));
    detector.tokenPassed(60, 60, 0);
    expect(detector.poll(99)).toEqual([]);
    expect(detector.poll(100)).toEqual([{ nodeId: 2, isRepeat: false }]);
    expect(detector.poll(120)).toEqual([{ nodeId: 2, isRepeat: true }]);
  });

  it("are repeated after half of the time waited, but at least once a second", () => {
    const times = probeTimes(probing(), 120, 5000);
    expect(gaps(times)).toEqual([20, 20, 20, 40, 60, 80, 120, 180, 280, 420, 620, 940, 1000, 1000]);
  });

  it.each([
    { what: "5 ms for each node", timeoutMs: NO_TIMEOUT, nodes: 10, rttMs: 0, first: 40, last: 1000 },
    { what: "the last round trip", timeoutMs: NO_TIMEOUT, nodes: 2, rttMs: 90, first: 80, last: 1000 },
    { what: "at most T/20", timeoutMs: 2200, nodes: 2, rttMs: 0, first: 20, last: 100 },
    { what: "T/20, or 5 ms for each node", timeoutMs: 600, nodes: 14, rttMs: 0, first: 60, last: 60 },
    {
      what: "T/20, or half a round trip",
      timeoutMs: TIMEOUT_MS,
      nodes: 2,
      rttMs: 260,
      first: 120,
      last: 120,
    },
    { what: "T/8 on the slowest line", timeoutMs: TIMEOUT_MS, nodes: 2, rttMs: 900, first: 140, last: 140 },
  ])("are repeated after $what", ({ timeoutMs, nodes, rttMs, first, last }) => {
    const detector = probing(timeoutMs, members(nodes));
    answers(detector, 2, 100, 100 + rttMs);
    const all = gaps(probeTimes(detector, 2000, 7000));
    expect(all[0]).toEqual(first);
    expect(all.at(-1)).toEqual(last);
  });

  it.each([
    { rttMs: 0, expected: [100, 100, 200, 400, 800, 1000, 1000] },
    { rttMs: 150, expected: [300, 300, 600, 1000, 1000] },
  ])("ask a node that answers in $rttMs ms again at growing intervals", ({ rttMs, expected }) => {
    const detector = probing();
    const answer = (sentMs: number) => answers(detector, 2, sentMs, sentMs + rttMs);
    answer(100);
    const times = probeTimes(detector, 120, 4000, answer);
    expect(gaps([100, ...times])).toEqual(expected);
  });

  it("confirm each node after 0.45 failure timeouts, counted from when the token or the last probe was sent", () => {
    const detector = detectorOf(TIMEOUT_MS, members(1));
    detector.tokenReturned(20, 100);
    const answer = (sentMs: number) => answers(detector, 2, sentMs, sentMs + 10);
    expect(probeTimes(detector, 100, 1700, answer)).toEqual([560, 1100, 1640]);
  });

  it("do not flood a node whose answers are too late to confirm it", () => {
    const detector = probing(TIMEOUT_MS);
    detector.poll(700);
    answers(detector, 2, 100, 701);
    expect(probeTimes(detector, 720, 840)).toEqual([840]);
  });

  it("count as answered only with a time at which one may have been sent", () => {
    const detector = probing(NO_TIMEOUT, members(1));
    for (const sentMs of [101, Number.NaN]) answers(detector, 2, sentMs, 110);
    answers(detector, UNWATCHED_NODE, 100, 110);
    expect(detector.poll(120)).toEqual([{ nodeId: 2, isRepeat: true }]);
  });

  it("end when the token returns", () => {
    const detector = probing();
    detector.tokenReturned(60, 110);
    detector.tokenPassed(1000, 1000, 0);
    expect(detector.poll(120)).toEqual([]);
  });
});

describe("an unresponsive node (spec totem 13.6)", () => {
  it.each([
    { what: "100 ms", nodes: 2, ptoMs: 0, atMs: 200 },
    { what: "the PTO", nodes: 2, ptoMs: 300, atMs: 400 },
    { what: "one and a half intervals", nodes: 20, ptoMs: 0, atMs: 250 },
  ])("has not answered for $what", ({ nodes, ptoMs, atMs }) => {
    const detector = probing(NO_TIMEOUT, members(nodes), ptoMs);
    expectReportedAt(detector, atMs);
  });

  it("is reported with the time since it was heard, by a packet or by the token", () => {
    const detector = detectorOf(NO_TIMEOUT);
    detector.heard(2, 30);
    detector.heard(UNWATCHED_NODE, 30);
    detector.tokenReturned(10, 20);
    detector.tokenPassed(60, 60, 0);
    detector.poll(100);
    expect(Object.fromEntries(detector.report(200).unresponsive)).toEqual({ 2: 170, 3: 180 });
  });

  it("is given three times as long as it was heard without answering", () => {
    const detector = probing();
    detector.heard(2, 300);
    expectReportedAt(detector, 900);
  });

  it("is given no such time if the packets came from a daemon that has replaced it", () => {
    const detector = probing();
    detector.heard(2, 300);
    detector.suspect(2, "restarted", 300);
    expectReportedAt(detector, 400);
  });

  it("is given no more than the failure timeout", () => {
    const detector = probing(TIMEOUT_MS);
    detector.heard(2, 1000);
    expectReportedAt(detector, 2200);
  });

  it("is not reported while it may take the token for held, going by either of the last two visits", () => {
    const detector = detectorOf(NO_TIMEOUT);
    detector.tokenPassed(60, 500, 0);
    detector.tokenPassed(60, 60, 0);
    detector.poll(100);
    expectReportedAt(detector, 640);
    detector.tokenPassed(60, 60, 0);
    expectReportedAt(detector, 200);
  });

  it("is noticed before this node has had a token", () => {
    const detector = detectorOf(NO_TIMEOUT);
    detector.tokenNeeded(0);
    detector.poll(40);
    expectReportedAt(detector, 140);
  });

  it("is cleared by the token, which says nothing about nodes that are watched later", () => {
    const detector = probing();
    detector.tokenReturned(110, 120);
    expect(detector.report(500).unresponsive.size).toBe(0);
    detector.tokenReturned(130, 140);
    detector.watch([member(2), member(4)], 0);
    detector.poll(200);
    expect(Object.fromEntries(detector.report(500).unresponsive)).toEqual({ 2: 360, 3: NEVER, 4: 500 });
  });

  it("is reported as failed from when it is not watched until the next ring is installed", () => {
    const detector = detectorOf(NO_TIMEOUT);
    detector.watch([member(2)], 0);
    expect(Object.fromEntries(detector.report(0).unresponsive)).toEqual({ 3: NEVER });
    detector.installed(0);
    detector.watch([], 0);
    expect(Object.fromEntries(detector.report(0).unresponsive)).toEqual({ 2: NEVER });
  });
});

describe("a process that was not running (spec totem 13.6)", () => {
  it("reports and excludes nobody once its poll is more than 20 ms late", () => {
    const detector = probing(NO_TIMEOUT, members(1));
    detector.suspect(2, "refused", 100);
    expect(detector.schedulePoll(180)).toBe(200);
    expect(detector.report(220).unresponsive.size).toBe(1);
    expect(detector.failures(220)).toHaveLength(1);
    expect(detector.report(221).unresponsive.size).toBe(0);
    expect(detector.failures(221)).toHaveLength(0);
  });

  it.each([
    { pollMs: 140, atMs: 200 },
    { pollMs: 1120, atMs: 1200 },
  ])("does not count the pause before a poll at $pollMs", ({ pollMs, atMs }) => {
    const detector = probing();
    answers(detector, 3, 100, 100);
    detector.tokenPassed(60, 60, 0);
    detector.schedulePoll(100);
    detector.tokenPassed(5000, 60, 0);
    detector.poll(pollMs);
    expectReportedAt(detector, atMs);
    expect(detector.report(9000).unresponsive.has(3)).toBe(false);
  });
});

describe("evidence that a daemon has ended (spec totem 13.6)", () => {
  it("is void once the node is heard, or the token has visited it", () => {
    const detector = detectorOf(NO_TIMEOUT);
    for (const nodeId of [2, 3, UNWATCHED_NODE]) detector.suspect(nodeId, "refused", 10);
    detector.heard(2, 11);
    expect(detector.status(11).evidence).toEqual(new Map([[3, "refused"]]));
    detector.tokenReturned(5, 12);
    expect(detector.status(12).evidence).toEqual(new Map());
  });

  it("excludes a node when it is unresponsive, too", () => {
    const detector = probing(NO_TIMEOUT, members(1));
    expect(detector.failures(5000)).toEqual([]);
    detector.suspect(2, "refused", 100);
    expectFailuresAt(detector, 200, [{ nodeId: 2, kind: "refused" }]);
  });

  it("gives a restarted daemon a second to join, from when it was first seen", () => {
    const detector = probing(NO_TIMEOUT, members(1));
    detector.suspect(2, "refused", 100);
    for (const ms of [150, 500]) detector.suspect(2, "restarted", ms);
    expectFailuresAt(detector, 1150, [{ nodeId: 2, kind: "restarted" }]);
  });
});

describe("a silent node (spec totem 13.6)", () => {
  it("is excluded after the failure timeout, unless the token has returned", () => {
    const detector = probing(TIMEOUT_MS, members(1));
    detector.heard(2, 50);
    expectFailuresAt(detector, 1250, silent(2));
    detector.tokenReturned(60, 1250);
    expect(detector.failures(1250)).toEqual([]);
  });

  it("must have been probed for a third of that time", () => {
    const detector = detectorOf(TIMEOUT_MS, members(1));
    detector.poll(1000);
    expectFailuresAt(detector, 1400, silent(2));
  });

  it("counts as silent after a third of the failure timeout, if another node excludes it", () => {
    const detector = probing(TIMEOUT_MS);
    detector.heard(2, 200);
    expect(detector.status(599).silent.includes(2)).toBe(false);
    expect(detector.status(600).silent.includes(2)).toBe(true);
    expect(detector.status(600).silent.includes(UNWATCHED_NODE)).toBe(false);
  });

  it("counts as answering until a probe is overdue, and again after a rotation", () => {
    const detector = probing(TIMEOUT_MS);
    expect([199, 200].map((nowMs) => detector.status(nowMs).answering.includes(2))).toEqual([true, false]);
    expect(detector.status(199).answering.includes(UNWATCHED_NODE)).toBe(false);
    detector.tokenReturned(200, 210);
    expect(detector.status(210).answering.includes(2)).toBe(true);
  });

  it("never counts as silent without a failure timeout", () => {
    expect(probing().status(9000).silent).toEqual([]);
  });

  it("is told from a member, or a candidate of ours, that is heard but does not answer", () => {
    const detector = probing(TIMEOUT_MS, [member(2), candidate(3), { ...candidate(4), kind: "unknown" }]);
    detector.heard(2, 1290);
    expect(detector.unanswering(1299)).toEqual([]);
    expect(detector.unanswering(1300)).toEqual([2, 3]);
  });

  it("is never listed as unanswering without a failure timeout", () => {
    expect(probing().unanswering(9000)).toEqual([]);
  });
});

describe("the other nodes (spec totem 13.6)", () => {
  const refused = (...nodeIds: number[]) => nodeIds.map((nodeId) => ({ nodeId, kind: "refused" }));
  const naming = (silentMs: number, ...nodeIds: number[]) => new Map(nodeIds.map((id) => [id, silentMs]));

  it("are waited for if they are ours, even before their first report", () => {
    const detector = new FailureDetector(NO_TIMEOUT);
    detector.watch(members(2), 0);
    detector.tokenPassed(60, 60, 0);
    detector.poll(100);
    detector.suspect(2, "refused", 100);
    expect(detector.failures(200)).toEqual([]);
    reports(detector, 3, NO_TIMEOUT, naming(100, 2), 200);
    expect(detector.failures(200)).toEqual(refused(2));
  });

  it("must all name every suspect, in a report since its first probe, unless they are C nodes", () => {
    const detector = probing(NO_TIMEOUT, [...members(4), cNode(6)]);
    for (const nodeId of [2, 3]) detector.suspect(nodeId, "refused", 100);
    const failuresAfter = (nodeId: number, report: Map<number, number>, atMs: number) => {
      expect(reports(detector, nodeId, NO_TIMEOUT, report, atMs)).toBe(true);
      return detector.failures(200);
    };
    expect(failuresAfter(4, naming(100, 2, 3), 200)).toEqual([]);
    expect(failuresAfter(5, naming(100, 2), 200)).toEqual([]);
    expect(failuresAfter(5, naming(100, 2, 3), 99)).toEqual([]);
    expect(failuresAfter(5, naming(100, 2, 3), 100)).toEqual(refused(2, 3));
  });

  it.each([
    { hasEvidence: false, silentMs: TIMEOUT_MS - 1, failures: [] },
    { hasEvidence: false, silentMs: TIMEOUT_MS, failures: silent(2) },
    { hasEvidence: true, silentMs: 100, failures: refused(2) },
  ])("must have missed it for the failure timeout, or there must be evidence: %j", (row) => {
    const detector = probing(TIMEOUT_MS);
    if (row.hasEvidence) detector.suspect(2, "refused", 100);
    answers(detector, 3, 100, 100);
    reports(detector, 3, TIMEOUT_MS, naming(row.silentMs, 2), TIMEOUT_MS);
    expect(detector.failures(TIMEOUT_MS)).toEqual(row.failures);
  });

  it("are asked again and again until they agree, less often the longer the last suspect has been quiet", () => {
    const detector = probing(NO_TIMEOUT, members(4));
    detector.heard(4, 180);
    for (const nodeId of [3, 4]) detector.suspect(nodeId, "refused", 180);
    answers(detector, 5, 100, 100);
    const answer = (sentMs: number) => answers(detector, 2, sentMs, sentMs);
    answer(100);
    expect(probeTimes(detector, 120, 800, answer)).toEqual([200, 240, 300, 400, 500, 660]);
    reports(detector, 2, NO_TIMEOUT, naming(100, 3, 4), 800);
    expect(probeTimes(detector, 820, 1300, answer)).toEqual([1220]);
  });
});

describe("a node that has lost the majority (spec totem 13.6)", () => {
  /** A detector whose last returned token was sent at time 20, and whose probes only `answering` have answered. */
  function cutOff(nodes: WatchedNode[], answering: number[], probedMs = 600): FailureDetector {
    const detector = detectorOf(TIMEOUT_MS, nodes);
    detector.tokenReturned(20, 500);
    detector.poll(probedMs);
    for (const nodeId of answering) answers(detector, nodeId, probedMs, probedMs);
    return detector;
  }

  it("gives the others up 0.9 failure timeouts after it sent what they last confirmed", () => {
    const detector = cutOff(members(4), [2]);
    expectFailuresAt(detector, 1100, silent(3, 4, 5));
  });

  it("must have probed them for a third of the timeout", () => {
    const detector = cutOff(members(2), [], 900);
    expectFailuresAt(detector, 1300, silent(2, 3));
  });

  it("has not lost it with half of the members, whatever the candidates do", () => {
    const detector = cutOff([...members(3), candidate(5), candidate(6)], [2]);
    expect(detector.failures(1300)).toEqual([]);
  });

  it("forms a ring of one at 0.95 failure timeouts, if the minority has formed none", () => {
    const detector = cutOff(members(4), [2]);
    expect(detector.failures(1200)).toEqual(silent(3, 4, 5));
    detector.watch([member(2)], 1100);
    expectFailuresAt(detector, 1160, silent(2));
  });

  it("counts members that others have excluded, although it has not probed them", () => {
    const detector = detectorOf(TIMEOUT_MS, members(4));
    detector.watch([member(2), member(3)], 0);
    detector.poll(600);
    answers(detector, 2, 600, 600);
    expectFailuresAt(detector, 1080, silent(3));
  });

  it("gives nobody up without a failure timeout", () => {
    expect(probing().failures(9000)).toEqual([]);
  });
});

describe("a member whose kind is unknown (spec totem 13.6)", () => {
  const nodes: WatchedNode[] = [member(2), { ...member(3), kind: "unknown" }];

  it("has to confirm a failure only if it has sent a probe or an answer", () => {
    const detector = probing(NO_TIMEOUT, nodes);
    detector.suspect(2, "refused", 100);
    expect(detector.failures(200)).toEqual([{ nodeId: 2, kind: "refused" }]);
    reports(detector, 3, NO_TIMEOUT, NOBODY, 200);
    expect(detector.failures(200)).toEqual([]);
  });

  it("is told the failure timeout, which meanwhile applies to this node", () => {
    const detector = detectorOf(TIMEOUT_MS, nodes);
    detector.installed(0);
    expect(probedAt(detector, 0)).toEqual([2, 3]);
    expect(detector.timeoutMs).toEqual(TIMEOUT_MS);
    expect(detector.declaredTimeouts).toBeNull();
  });
});

describe("the nodes that are probed when the token is overdue", () => {
  /** Only node 2 is probed first. The token is overdue at time 100. */
  function overdue(): FailureDetector {
    const detector = detectorOf(NO_TIMEOUT, [member(2), { ...member(3), isProbedFirst: false }]);
    detector.tokenPassed(60, 60, 0);
    return detector;
  }

  it("are at first only those that the ring has chosen", () => {
    expect(probedAt(overdue(), 100)).toEqual([2]);
  });

  it("are all once there is evidence against one", () => {
    const detector = overdue();
    detector.suspect(2, "refused", 90);
    expect(probedAt(detector, 100)).toEqual([2, 3]);
  });

  it("are all once another node needs a witness", () => {
    const detector = overdue();
    asksForWitnesses(detector);
    expect(probedAt(detector, 100)).toEqual([2, 3]);
  });

  it("are only the chosen ones again after the token has returned", () => {
    const detector = overdue();
    asksForWitnesses(detector);
    detector.tokenReturned(60, 70);
    detector.tokenPassed(70, 70, 0);
    expect(probedAt(detector, 110)).toEqual([2]);
  });
});

it("a node is no longer silent once the token has passed it (spec totem 13.6)", () => {
  const detector = probing(TIMEOUT_MS);
  expect(detector.status(600).silent.includes(2)).toBe(true);
  detector.tokenReturned(590, 600);
  expect(detector.status(600).silent.includes(2)).toBe(false);
});

describe("a token that is waiting behind packets (spec totem 10.10)", () => {
  /** The last sign of those packets comes at 1000, with a margin of 100 ms. */
  function waiting(): FailureDetector {
    const detector = probing(TIMEOUT_MS);
    detector.tokenQueued(100, 1000);
    return detector;
  }

  it("is not overdue until the margin has passed", () => {
    expect(waiting().schedulePoll(1000)).toBe(1100);
  });

  it("does not become overdue sooner than it would otherwise", () => {
    const detector = detectorOf(NO_TIMEOUT);
    detector.tokenPassed(2000, 2000, 0);
    detector.tokenQueued(100, 1000);
    expect(detector.schedulePoll(1000)).toBe(2040);
  });

  it("renews the lease from the beginning of the margin, even if the token then returns from an earlier time", () => {
    const detector = waiting();
    detector.tokenReturned(0, 1050);
    detector.poll(1100);
    expectFailuresAt(detector, 900 + 0.9 * TIMEOUT_MS, silent(2, 3));
  });
});
