import { describe, expect, it } from "vitest";
import { byNodeId, joinOf, opinion } from "../../../test/situation.ts";
import type { Opinion } from "../../wire/stability-probe.ts";
import { LONG_AGO } from "../times.ts";
import { NO_QUARANTINE, totemConfig } from "../totem-config.ts";
import {
  type Action,
  createActivePolicy,
  type MembershipPolicy,
  PASSIVE_POLICY,
  type RingSnapshot,
} from "./membership-policy.ts";
import type { PolicyEnvironment } from "./policy-state.ts";

const CONFIG = totemConfig(3, {});
const WITHOUT_QUARANTINE = { ...CONFIG, quarantineMs: NO_QUARANTINE };
const START_MS = 100_000;
const FAILOVER_MS = CONFIG.tokenTimeoutMs + CONFIG.consensusMs;
const OWN_RING = { representative: 1, sequence: 8 };
const OTHER_RING = { representative: 3, sequence: 4 };
const UNLISTED = 9;

type Facts = Partial<Omit<RingSnapshot, "gather">> & { readonly gather?: Partial<RingSnapshot["gather"]> };

/** The ring of node 1. Unless the facts differ, the ring is running and has nodes 1, 2 and 3. */
function ringOf(facts: Facts = {}): RingSnapshot {
  const { members = [1, 2, 3], nowMs = START_MS } = facts;
  return {
    nowMs,
    config: CONFIG,
    state: "operational",
    ringId: OWN_RING,
    newMembers: members,
    members,
    isBeingInstalled: false,
    isSynchronized: true,
    isHelloTimerArmed: false,
    silenceLimitMs: CONFIG.tokenTimeoutMs,
    joinSpacingMs: 0,
    mcastBytesMax: 1400,
    defersJudgement: false,
    isOverloaded: false,
    answering: [],
    silent: [],
    ...facts,
    gather: {
      processors: members,
      failed: [],
      leavers: new Set(),
      startedMs: nowMs,
      enteredMs: nowMs,
      ...facts.gather,
    },
  };
}

/** The policy of node 1, whose peers are nodes 2 and 3. */
function policyOf(environment: Partial<PolicyEnvironment> = {}): MembershipPolicy {
  return createActivePolicy(1, {
    peers: () => [2, 3],
    isListed: (id) => id === 2 || id === 3,
    ...environment,
  });
}

/** A probe in which a peer gives its opinion of node 1. */
function probeOf(sender: number, fields: Partial<Opinion> = {}) {
  return { sender, isAnswer: false, sentMs: 7, opinions: byNodeId({ 1: opinion(fields) }) };
}

/** Makes node 1 ignore node 2, which says that a majority has quarantined node 1. Returns the actions. */
function quarantineThisNode(policy: MembershipPolicy): readonly Action[] {
  return policy.probeReceived(probeOf(2, { quarantine: "stalls", isIgnored: true }), 50, ringOf());
}

/** The nodes that the last action `ignore` names, or null if there is no such action. */
function ignoredAfter(actions: readonly Action[]): number[] | null {
  const last = actions.findLast((action) => action.type === "ignore");
  return last === undefined ? null : [...last.separations.keys()];
}

describe("the passive policy", () => {
  const ring = ringOf({ state: "gather", gather: { processors: [1, 2, 3, UNLISTED] } });

  it("asks for no action", () => {
    const results = [
      PASSIVE_POLICY.nodeHeard({ systemFrom: 3, ringId: OTHER_RING, report: null }, ring),
      PASSIVE_POLICY.joinReceived(joinOf(3, { failed: [2] }), "current", ring),
      quarantineThisNode(PASSIVE_POLICY),
      PASSIVE_POLICY.probesToSend(ring),
      PASSIVE_POLICY.ringAdvanced("installed", ring),
      PASSIVE_POLICY.timerExpired("stability", ring),
      PASSIVE_POLICY.ownRingRequested(ring),
      PASSIVE_POLICY.reconfigured(ring),
    ];
    expect(results.flat()).toEqual([]);
    expect(PASSIVE_POLICY.progressMade(START_MS, 1000)).toBeNull();
  });

  it("admits every node and excludes none, even after a timeout", () => {
    PASSIVE_POLICY.timedOut([UNLISTED], "consensus", ring);
    expect(PASSIVE_POLICY.mayAdmit(UNLISTED, null, ring)).toBe(true);
    expect(PASSIVE_POLICY.reviewCandidates(ring)).toEqual({ needed: [], actions: [] });
    expect(PASSIVE_POLICY.exclusions(ring)).toEqual({ separated: [], unreachable: [], removed: [] });
  });

  it("sends joins in the format of C", () => {
    expect(PASSIVE_POLICY.joinReport(ring)).toEqual({ unlisted: null, unheard: [] });
  });

  it("knows no more about a node than the active policy knows about a listed node that it has never heard", () => {
    expect(PASSIVE_POLICY.observe(2)).toEqual(policyOf().observe(2));
    expect(PASSIVE_POLICY.observe(2)).toMatchObject({ heardMs: LONG_AGO, hearsThisNode: false });
  });
});

describe("the actions of the active policy (spec totem 6.8)", () => {
  it("make the ring ignore a node first, and enter GATHER last", () => {
    const types = quarantineThisNode(policyOf()).map(({ type }) => type);
    expect(types.at(0)).toBe("ignore");
    expect(types.at(-1)).toBe("enterGather");
  });

  it("notify the application of a quarantine", () => {
    expect(quarantineThisNode(policyOf())).toContainEqual({
      type: "reportQuarantine",
      event: expect.objectContaining({ event: "began" }),
    });
  });

  it("answer a probe once, when the ring asks for the probes to send", () => {
    const policy = policyOf();
    expect(policy.probeReceived(probeOf(2), 50, ringOf())).toEqual([]);
    expect(policy.probesToSend(ringOf())).toMatchObject([
      { type: "sendProbe", to: [2], probe: { isAnswer: true, sentMs: 7 }, paddedBytes: 50 },
    ]);
    expect(policy.probesToSend(ringOf())).toEqual([]);
  });

  it.each([
    { config: WITHOUT_QUARANTINE, ignored: [] },
    { config: CONFIG, ignored: null },
  ])("end all separations only if quarantine_time becomes 0: $config.quarantineMs", ({ config, ignored }) => {
    const policy = policyOf();
    quarantineThisNode(policy);
    expect(ignoredAfter(policy.reconfigured(ringOf({ config })))).toEqual(ignored);
  });
});

describe("a join as evidence (spec totem 6.7)", () => {
  it.each([
    { what: "the join of a node that is not ignored", join: joinOf(3), age: "current", isRecorded: true },
    { what: "an overtaken join", join: joinOf(3), age: "overtaken", isRecorded: false },
    { what: "the join of an ignored node", join: joinOf(2), age: "current", isRecorded: false },
    {
      what: "the leave of an ignored node",
      join: joinOf(2, { leave: true }),
      age: "current",
      isRecorded: true,
    },
  ] as const)("$what is recorded: $isRecorded", ({ join, age, isRecorded }) => {
    const policy = policyOf();
    quarantineThisNode(policy);
    policy.joinReceived(join, age, ringOf({ state: "gather" }));
    expect(policy.observe(join.systemFrom).latestJoin).toBe(isRecorded ? join : null);
  });

  it("shows that its sender hears this node if it proposes this node", () => {
    const policy = policyOf();
    policy.joinReceived(joinOf(2, { processors: [1, 2] }), "current", ringOf());
    expect(policy.observe(2).hearsThisNode).toBe(true);
  });

  it("causes no decision if it is an ordinary join of a C node", () => {
    const join = joinOf(2, { processors: [1, 2, 3], unlisted: null });
    expect(policyOf().joinReceived(join, "current", ringOf())).toEqual([]);
  });

  it.each([
    { config: CONFIG, ignored: [2, 3] },
    { config: WITHOUT_QUARANTINE, ignored: [] },
  ])(
    "begins a self-quarantine only while quarantine_time is not 0: $config.quarantineMs",
    ({ config, ignored }) => {
      const policy = policyOf();
      const join = joinOf(2, { processors: [1, 2, 3], failed: [1], unlisted: null });
      policy.joinReceived(join, "current", ringOf({ config, members: [1] }));
      expect(ignoredAfter(policy.ringAdvanced("installed", ringOf({ members: [1] })))).toEqual(ignored);
    },
  );
});

describe("a timeout (spec totem 6.7, 6.9)", () => {
  it.each([
    { timeout: "consensus", defersJudgement: false, verdict: "unheard" },
    { timeout: "consensus", defersJudgement: true, verdict: null },
    { timeout: "failure", defersJudgement: true, verdict: "unheard" },
  ] as const)(
    "of $timeout, at a node that is behind: $defersJudgement, gives the verdict $verdict",
    (row) => {
      const policy = policyOf();
      policy.timedOut([3], row.timeout, ringOf({ state: "gather", defersJudgement: row.defersJudgement }));
      expect(policy.observe(3).verdict).toBe(row.verdict);
    },
  );

  it("gives no verdict on this node", () => {
    const policy = policyOf();
    policy.timedOut([1], "consensus", ringOf({ state: "gather" }));
    expect(policy.verdicts.size).toBe(0);
  });
});

describe("a candidate that is not in the node list (spec totem 6.7)", () => {
  const withUnlisted = (state: RingSnapshot["state"]) =>
    ringOf({ state, members: [1, 2], gather: { processors: [1, 2, UNLISTED] } });

  it("is never this node", () => {
    const ring = ringOf({ members: [], gather: { processors: [1, UNLISTED] } });
    expect(policyOf().exclusions(ring).removed).toEqual([UNLISTED]);
  });

  // The ring acts on a changed node list in a later turn of the event loop, so a packet can arrive first.
  it.each([
    {
      what: "a hello of another ring",
      state: "gather",
      ringId: OTHER_RING,
      report: new Map(),
      isJudged: true,
    },
    {
      what: "a hello of another ring",
      state: "commit",
      ringId: OTHER_RING,
      report: new Map(),
      isJudged: false,
    },
    { what: "a hello of this ring", state: "gather", ringId: OWN_RING, report: new Map(), isJudged: false },
    { what: "a mcast of another ring", state: "gather", ringId: OTHER_RING, report: null, isJudged: false },
  ] as const)("gets its verdict at $what in $state: $isJudged", ({ state, ringId, report, isJudged }) => {
    const policy = policyOf();
    policy.nodeHeard({ systemFrom: 3, ringId, report }, withUnlisted(state));
    expect(policy.verdicts.has(UNLISTED)).toBe(isJudged);
  });

  it.each([
    { what: "an admitted join", sender: 2, state: "gather", isJudged: true },
    { what: "an admitted join", sender: 2, state: "commit", isJudged: false },
    { what: "the join of a node that is kept out", sender: 8, state: "gather", isJudged: false },
  ] as const)("gets its verdict at $what in $state: $isJudged", ({ sender, state, isJudged }) => {
    const policy = policyOf();
    policy.joinReceived(joinOf(sender), "current", withUnlisted(state));
    expect(policy.verdicts.has(UNLISTED)).toBe(isJudged);
  });
});

describe("the admission of a node from another ring (spec totem 6.7)", () => {
  it.each([
    { failed: [1], state: "operational", isAdmitted: false },
    { failed: [2], state: "operational", isAdmitted: false },
    { failed: [1], state: "gather", isAdmitted: true },
    { failed: [2], state: "gather", isAdmitted: true },
  ] as const)("after a join that excludes node $failed, in $state: $isAdmitted", (row) => {
    const join = joinOf(3, { failed: row.failed });
    expect(policyOf().mayAdmit(3, join, ringOf({ state: row.state, members: [1, 2] }))).toBe(row.isAdmitted);
  });

  it("takes a join if the node has said that it ignores this node", () => {
    const policy = policyOf();
    const ring = ringOf({ members: [1, 2] });
    policy.probeReceived(probeOf(3, { isIgnored: true }), 50, ring);
    expect(policy.mayAdmit(3, null, ring)).toBe(false);
    expect(policy.mayAdmit(3, joinOf(3), ring)).toBe(true);
  });
});

describe("the warning about a one-way path (spec totem 6.7)", () => {
  it.each([
    { environment: { portOf: () => 5407 }, advice: "UDP port 5407" },
    { environment: { sendError: () => "EPERM" }, advice: "firewall for outgoing packets" },
  ])("uses what the transport knows: $advice", ({ environment, advice }) => {
    const policy = policyOf(environment);
    policy.timedOut([3], "consensus", ringOf({ state: "gather" }));
    const lines = [0, CONFIG.consensusMs].flatMap((afterMs) => {
      const ring = ringOf({ nowMs: START_MS + afterMs, members: [1, 2] });
      policy.nodeHeard({ systemFrom: 3, ringId: OTHER_RING, report: null }, ring);
      return policy
        .timerExpired("hello", ring)
        .flatMap((action) => (action.type === "log" ? action.text : []));
    });
    expect(lines).toEqual([expect.stringContaining(advice)]);
  });
});

describe("a ring of this node's own (spec totem 6.8)", () => {
  it("is formed in GATHER even if the last ring has only just made progress", () => {
    const policy = policyOf();
    policy.progressMade(START_MS, CONFIG.tokenTimeoutMs);
    expect(ignoredAfter(policy.ownRingRequested(ringOf({ state: "gather" })))).toEqual([2, 3]);
  });

  it.each([
    { state: "operational", members: [1], ignored: [] },
    { state: "operational", members: [1, 2], ignored: [2, 3] },
    { state: "gather", members: [1], ignored: [2, 3] },
  ] as const)("lasts until this node has delivered alone for a failover: $members in $state", (row) => {
    const policy = policyOf();
    let actions = policy.ownRingRequested(ringOf({ state: "gather" }));
    for (let nowMs = START_MS + 500; nowMs < START_MS + FAILOVER_MS + 1000; nowMs += 500) {
      const ring = ringOf({ nowMs, state: row.state, members: row.members });
      actions = [...policy.timerExpired("stability", ring), ...policy.probesToSend(ring)];
    }
    expect(ignoredAfter(actions)).toEqual(row.ignored);
  });
});
