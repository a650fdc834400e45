import { ByteSpan } from "@corosync/codec";
import { describe, expect, it, onTestFinished, vi } from "vitest";
import { excludeFailed } from "../../src/ring/gather.ts";
import { RingCore } from "../../src/ring/ring-core.ts";
import { totemConfig } from "../../src/ring/totem-config.ts";
import { TOTEM_BEHAVIOUR } from "../../src/totem-behaviour.ts";
import { NODE_ID_AT, PacketType } from "../../src/wire/header.ts";
import { decodeJoin, PROCESSOR_COUNT_MAX } from "../../src/wire/join.ts";
import { encodeMergeDetect } from "../../src/wire/merge-detect.ts";
import { encodeStabilityProbe } from "../../src/wire/stability-probe.ts";
import { byNodeId, opinion } from "../situation.ts";
import { type JoinFields, join, mcast } from "./scripted-packets.ts";
import { CONSENSUS_MS, ringIn, ScriptedRing, type ScriptedRingOptions, TOKEN_MS } from "./scripted-ring.ts";

const FOREIGN = { representative: 7, sequence: 99 };
const joinsOf = (ring: ScriptedRing) => ring.ofType(PacketType.join).map(({ bytes }) => Buffer.from(bytes));
const encoded = (fields: JoinFields) => Buffer.from(join(fields));

describe("start (spec totem 4, 4.1, 4.2)", () => {
  it("takes the stored ring sequence plus one, in memory only", () => {
    const ring = new ScriptedRing({ nodeId: 3 }).start(0x0d);
    expect(ring.ring.ringId).toEqual({ representative: 3, sequence: 0x0e });
    expect(joinsOf(ring)).toEqual([encoded({ from: 3, processors: [3], ringSequence: 0x0e })]);
    expect(ring.trace).toEqual(["join"]);
  });

  it("enters GATHER for an interface change, with itself as the only member", () => {
    const ring = new ScriptedRing().start();
    expect(ring.gatherReasons).toEqual(["interfaceChange"]);
    expect(ring.ring.state).toBe("gather");
    expect(ring.ring.processors).toEqual([1]);
    expect(ring.ring.members).toEqual([]);
  });

  it("neither receives nor sends before it starts", () => {
    const ring = new ScriptedRing();
    ring.receive(join({ from: 2, processors: [2], ringSequence: 1 }));
    ring.pass(10_000);
    expect(ring.trace).toEqual([]);
    expect(ring.ring.state).toBe("operational");
  });
});

describe("every reason for GATHER, with its number (spec totem 4.3)", () => {
  const reasons: readonly { number: number; text: string; enter: () => ScriptedRing }[] = [
    {
      number: 0,
      text: "consensus timeout",
      enter: () =>
        ringIn("gather")
          .receive(join({ from: 2, processors: [1, 2], ringSequence: 1 }))
          .forget()
          .pass(CONSENSUS_MS),
    },
    {
      number: 2,
      text: "token timeout in OPERATIONAL",
      enter: () => ringIn("operational").pass(TOKEN_MS),
    },
    {
      number: 3,
      text: "no consensus in time",
      enter: () => {
        const ring = ringIn("gather", { nodeId: 2 });
        return ring
          .receive(join({ from: 1, processors: [1, 2], ringSequence: 1 }))
          .receive(join({ from: 1, processors: [1, 2], ringSequence: 1 }))
          .pass(CONSENSUS_MS + TOKEN_MS);
      },
    },
    {
      number: 4,
      text: "token timeout in COMMIT",
      enter: () => ringIn("commit").pass(TOKEN_MS),
    },
    {
      number: 5,
      text: "token timeout in RECOVERY",
      enter: () => ringIn("recovery").pass(TOKEN_MS),
    },
    {
      number: 6,
      text: "a missing message was never received",
      enter: () => {
        const ring = ringIn("operational", { settings: { failRecvConst: 1 } });
        return ring.token({ seq: 1, aru: 0, aruAddr: 1 }).token({ seq: 1, aru: 0, aruAddr: 1 });
      },
    },
    {
      number: 7,
      text: "message from another ring received in OPERATIONAL",
      enter: () => ringIn("operational").receive(mcast(9, FOREIGN, 1, "x")),
    },
    {
      number: 8,
      text: "message from another ring received in GATHER",
      enter: () => ringIn("gather").receive(mcast(9, FOREIGN, 1, "x")),
    },
    {
      number: 9,
      text: "merge detected in OPERATIONAL",
      enter: () => ringIn("operational").receive(encodeMergeDetect({ systemFrom: 9, ringId: FOREIGN })),
    },
    {
      number: 10,
      text: "merge detected in GATHER",
      enter: () => ringIn("gather").receive(encodeMergeDetect({ systemFrom: 9, ringId: FOREIGN })),
    },
    {
      number: 11,
      text: "a join message changed the candidates for the next ring",
      enter: () => ringIn("gather").receive(join({ from: 2, processors: [2], ringSequence: 1 })),
    },
    {
      number: 12,
      text: "join received in OPERATIONAL",
      enter: () => ringIn("operational").receive(join({ from: 2, processors: [1, 2, 3], ringSequence: 5 })),
    },
    {
      number: 13,
      text: "join received in COMMIT",
      enter: () => ringIn("commit").receive(join({ from: 2, processors: [1, 2, 3], ringSequence: 5 })),
    },
    {
      number: 14,
      text: "join received in RECOVERY",
      enter: () => ringIn("recovery").receive(join({ from: 2, processors: [1, 2, 3], ringSequence: 5 })),
    },
    { number: 15, text: "interface change", enter: () => new ScriptedRing().start() },
  ];
  for (const { number, text, enter } of reasons) {
    it(`${number}: ${text}`, () => {
      expect(enter().logs).toContain(`debug Now in GATHER, reason ${number}: ${text}`);
    });
  }
});

describe("entering GATHER (spec totem 6.1)", () => {
  it("tells the upper layer the nodes that have not failed", () => {
    const ring = ringIn("operational", { nodeId: 3 });
    ring.receive(join({ from: 1, processors: [1, 2, 3], failed: [2], ringSequence: 5 }));
    expect(ring.proposal).toEqual({ candidates: [1, 3], tokenTimeoutMs: TOKEN_MS });
  });

  it("resets the consensus, which must be reached again", () => {
    const ring = ringIn("gather", { nodeId: 2 });
    ring.receive(join({ from: 1, processors: [1, 2, 3], ringSequence: 1 }));
    ring.receive(join({ from: 1, processors: [1, 2, 3], ringSequence: 1 }));
    ring.receive(join({ from: 3, processors: [1, 2, 3, 4], ringSequence: 1 }));
    ring.receive(join({ from: 3, processors: [1, 2, 3, 4], ringSequence: 1 }));
    ring.receive(join({ from: 4, processors: [1, 2, 3, 4], ringSequence: 1 }));
    ring.forget();
    // Node 1 agreed only to the earlier set, without node 4, so the timeout marks it as failed.
    ring.pass(CONSENSUS_MS);
    expect(joinsOf(ring).at(-1)).toEqual(
      encoded({ from: 2, processors: [2, 1, 3, 4], failed: [1], ringSequence: 1 }),
    );
  });

  it("drops ORF tokens until the next RECOVERY", () => {
    const ring = ringIn("operational");
    ring.ring.forceGather();
    ring.forget().token();
    expect(ring.trace).toEqual([]);
  });
});

describe("joins (spec totem 6.2)", () => {
  it("carry the sender's ring sequence and both lists in its own order", () => {
    const ring = new ScriptedRing({ nodeId: 3 });
    ring.start(41);
    ring.receive(join({ from: 9, processors: [9, 1], ringSequence: 7 }));
    ring.forget();
    ring.pass(50);
    expect(joinsOf(ring)).toEqual([encoded({ from: 3, processors: [3, 9, 1], ringSequence: 42 })]);
  });

  it("loop back asynchronously to their sender, which lets a lone node form a ring", () => {
    const ring = new ScriptedRing().start();
    expect(ring.ring.state).toBe("gather");
    expect(ring.looped).toHaveLength(1);
    ring.loopBack();
    expect(ring.ring.state).toBe("commit");
  });
});

describe("a received join (spec totem 6.3)", () => {
  it("raises the ring sequence that a new ring starts from, in every state, even where it is ignored", () => {
    for (const state of ["commit", "recovery", "operational"] as const) {
      // The join comes from a non-member that lists this node as failed.
      const ring = ringIn(state).receive(
        join({ from: 9, processors: [9, 1], failed: [1], ringSequence: 1000 }),
      );
      ring.ring.forceGather();
      ring.agree([1, 2, 3]);
      expect(ring.ring.ringId.sequence, state).toBe(1004);
    }
    const gathering = ringIn("gather");
    gathering.receive(join({ from: 2, processors: [2], ringSequence: 1000 }));
    gathering.agree([1, 2]);
    expect(gathering.ring.ringId.sequence).toBe(1004);
  });

  it("of an old member with failed nodes makes them failed here", () => {
    const ring = ringIn("operational").receive(
      join({ from: 2, processors: [1, 2, 3], failed: [3], ringSequence: 5 }),
    );
    expect(joinsOf(ring)).toEqual([
      encoded({ from: 1, processors: [1, 2, 3], failed: [3], ringSequence: 5 }),
    ]);
  });

  it("with a leave does not count towards consensus", () => {
    const ring = ringIn("gather", { nodeId: 2 });
    ring.receive(join({ from: 1, processors: [1, 2], ringSequence: 1 }));
    ring.receive(join({ from: 1, processors: [1, 2], ringSequence: 1, leave: true }));
    ring.forget();
    ring.pass(CONSENSUS_MS);
    expect(joinsOf(ring).at(-1)).toEqual(
      encoded({ from: 2, processors: [2, 1], failed: [1], ringSequence: 1 }),
    );
  });
});

describe("the consensus timeout (spec totem 6.4, 6.5)", () => {
  it("marks silent nodes as failed, but not those that agreed", () => {
    const ring = ringIn("gather");
    ring.receive(join({ from: 2, processors: [1, 2, 3], ringSequence: 1 }));
    ring.receive(join({ from: 2, processors: [1, 2, 3], ringSequence: 1 }));
    ring.forget();
    ring.pass(CONSENSUS_MS);
    expect(joinsOf(ring).at(-1)).toEqual(
      encoded({ from: 1, processors: [1, 2, 3], failed: [3], ringSequence: 1, unheard: [3] }),
    );
  });

  it("after agreement, waits a token timeout for the commit token, then fails nodes that did not agree again", () => {
    const ring = ringIn("gather", { nodeId: 2 });
    ring.receive(join({ from: 1, processors: [1, 2], ringSequence: 1 }));
    ring.receive(join({ from: 1, processors: [1, 2], ringSequence: 1 }));
    ring.forget();
    ring.pass(CONSENSUS_MS + TOKEN_MS - 1);
    expect(joinsOf(ring).at(-1)).toEqual(encoded({ from: 2, processors: [2, 1], ringSequence: 1 }));
    ring.pass(1);
    expect(joinsOf(ring).at(-1)).toEqual(
      encoded({ from: 2, processors: [2, 1], failed: [1], ringSequence: 1 }),
    );
  });

  it("ends when the commit token comes in time", () => {
    const ring = ringIn("gather", { nodeId: 2 });
    ring.agree([1, 2]).pass(4400).commit();
    expect(ring.ring.state).toBe("commit");
  });
});

describe("foreign traffic (spec totem 6.6)", () => {
  it("is attributed to its system_from, whichever node forwarded it", () => {
    const packet = mcast(9, FOREIGN, 1, "x");
    new DataView(packet.buffer).setUint32(NODE_ID_AT, 8, true);
    const ring = ringIn("gather").receive(packet);
    expect(ring.ring.processors).toEqual([1, 9]);
  });

  it("is dropped and counted in COMMIT and RECOVERY", () => {
    for (const state of ["commit", "recovery"] as const) {
      const ring = ringIn(state).receive(mcast(9, FOREIGN, 1, "x"));
      expect(ring.ring.counters.rx_msg_dropped).toBe(1);
      expect(ring.ring.processors).not.toContain(9);
    }
  });
});

it.each([
  { sender: 9, isIgnored: true, state: "operational" },
  { sender: 9, isIgnored: false, state: "gather" },
  { sender: 3, isIgnored: true, state: "gather" },
])(
  "a node that ignores this one ends the ring only if it is a member: %o (spec totem 6.8)",
  ({ sender, isIgnored, state }) => {
    const ring = ringIn("operational", { peers: [2, 3, 9] });
    const opinions = byNodeId({ 1: opinion({ isIgnored }) });
    ring.receive(encodeStabilityProbe({ sender, isAnswer: false, sentMs: 0, opinions }));
    ring.receive(encodeMergeDetect({ systemFrom: sender, ringId: FOREIGN }));
    expect(ring.ring.state).toBe(state);
  },
);

const lastJoin = (ring: ScriptedRing) => decodeJoin(new ByteSpan(joinsOf(ring).at(-1)!));
const joinOf = (from: number, fields: Partial<JoinFields> = {}) =>
  join({ from, processors: [1, 2, 3], ringSequence: 5, ...fields });
const leaveOf = (from: number, ringSequence = 5) =>
  joinOf(from, { failed: [from], leave: true, ringSequence });
const mergeDetectOf = (systemFrom: number) => encodeMergeDetect({ systemFrom, ringId: FOREIGN });
const nodesUpTo = (length: number) => Array.from({ length }, (_, i) => i + 1);

/** Returns a member of the ring of 1, 2 and 3 that has just entered GATHER. */
function regathering(options?: ScriptedRingOptions): ScriptedRing {
  const ring = ringIn("operational", options);
  ring.ring.forceGather();
  return ring.forget();
}

describe("the timing of joins (spec totem 6.2)", () => {
  it("is delayed by send_join, but no further by news", () => {
    const ring = regathering({ settings: { sendJoinMs: 21 } })
      .pass(10)
      .receive(mergeDetectOf(9));
    expect(joinsOf(ring.pass(9))).toHaveLength(0);
    expect(joinsOf(ring.pass(1))).toHaveLength(1);
  });

  it("is paced in a large cluster, except for the first of each GATHER", () => {
    const ring = ringIn("gather", { nodeId: 2 }).agree(nodesUpTo(16)).commit();
    expect(joinsOf(ring)).toEqual([]);
    ring.ring.forceGather();
    expect(ring.ofType(PacketType.join).map(({ to }) => to)).toEqual(["all"]);
  });
});

describe("with a failure timeout (spec totem 13.6)", () => {
  it.each([
    ["a candidate that does not agree fails after two of them", [joinOf(3, { processors: [1, 3] })], 1600],
    ["so does one that sends no join", [], 1600],
    ["candidates that may be in COMMIT get the whole consensus timeout", [joinOf(3)], CONSENSUS_MS],
  ])("%s", (_, joinsOf3, waitMs) => {
    const ring = regathering();
    ring.ring.reconfigure(totemConfig(3, { failureTimeoutMs: 800 }));
    // This join is news, so it proposes the same members as this node without counting as agreement.
    ring.receive(joinOf(2, { processors: [1, 2, 3, 9], failed: [9] }));
    for (const packet of joinsOf3) ring.receive(packet);
    expect(lastJoin(ring.pass(waitMs - 1)).failed).toEqual([9]);
    expect(lastJoin(ring.pass(1)).failed).toEqual([9, 2, 3]);
  });
});

it.each([
  [[], "refused"],
  [[joinOf(3)], "partialPartition"],
])("a join voids the evidence that its sender's daemon has ended: %# (spec totem 13.6)", (joins, kind) => {
  const ring = regathering({ settings: { trustPortUnreachable: true }, behaviour: TOTEM_BEHAVIOUR });
  ring.ring.suspect(3, "refused");
  for (const packet of joins) ring.pass(1).receive(packet);
  expect(ring.agree([1, 2, 3], [3]).recover().install().reason?.left.at(-1)?.kind).toBe(kind);
});

describe("the lists of GATHER (spec totem 6.3)", () => {
  it("are not changed by a join with this node's own id", () => {
    expect(regathering().receive(joinOf(1, { failed: [1] })).trace).toEqual([]);
  });

  it("never outgrow a join", () => {
    const ring = regathering()
      .receive(joinOf(2, { processors: nodesUpTo(PROCESSOR_COUNT_MAX) }))
      .forget();
    ring.receive(joinOf(2, { processors: [1000] })).receive(mergeDetectOf(1000));
    expect(ring.ring.processors).toHaveLength(PROCESSOR_COUNT_MAX);
    expect(ring.trace).toEqual([]);
  });

  it("do not grow with the leave messages of strangers", () => {
    const ring = ringIn("commit");
    for (const id of [6, 7, 8, 9]) ring.receive(leaveOf(id));
    expect(ring.ring.observe().sizes.nodes).toBe(3);
  });

  it("count a node as having left only for a leave message of this ring", () => {
    const ring = ringIn("operational").receive(leaveOf(3, 1)).agree([1, 2, 3], [3]).recover().install();
    expect(ring.logs.join()).not.toContain("is leaving");
    expect(ring.reason?.left.map(({ kind }) => kind)).not.toContain("shutDown");
  });

  it("start afresh once a node that failed to receive is alone", () => {
    const ring = ringIn("operational", { settings: { failRecvConst: 1 } });
    ring.token({ seq: 1, aru: 0, aruAddr: 1 }).token({ seq: 1, aru: 0, aruAddr: 1 }).agree([1, 2, 3], [1]);
    ring.ring.forceGather();
    expect(lastJoin(ring)).toMatchObject({ processors: [1], failed: [] });
    expect(ring.agree([1, 2]).sent.at(-1)?.to).toBe(2);
  });
});

describe("admission (spec totem 6.7)", () => {
  const settings = { trustPortUnreachable: true };

  it("ignores the join of an unlisted node", () => {
    const ring = regathering();
    ring.unlisted.push(9);
    expect(ring.receive(joinOf(9, { processors: [9] })).ring.processors).toEqual([1, 2, 3]);
  });

  it("keeps the ring, and tells a newcomer so, if it excludes a member", () => {
    const ring = ringIn("operational").receive(joinOf(9, { processors: [1, 2, 3, 9], failed: [3] }));
    expect(ring.ring.state).toBe("operational");
    expect(lastJoin(ring).failed).toEqual([9]);
  });

  it("excludes a member that ends the ring by giving up on the majority, and not the nodes that it names", () => {
    const processors = nodesUpTo(5);
    const ring = ringIn("gather", { behaviour: TOTEM_BEHAVIOUR, peers: [2, 3, 4, 5] });
    ring.agree(processors).recover().install();
    expect(lastJoin(ring.receive(joinOf(5, { processors, failed: [2, 3, 4] }))).failed).toEqual([5]);
  });

  it("ends the ring for a new member list only if it lacks a member", () => {
    const ring = ringIn("operational", { settings });
    ring.ring.memberListChanged();
    expect(ring.ring.state).toBe("operational");
    ring.unlisted.push(3);
    ring.ring.memberListChanged();
    expect(ring.agree([1, 2, 3], [3]).recover().install().reason?.cause).toMatchObject({
      kind: "forced",
      by: [3],
    });
  });

  it.each([
    ["gather", ["mergeDuringJoin"]],
    ["commit", []],
  ])("lets a hello exclude a candidate only in GATHER: %s", (state, reasons) => {
    const ring = regathering({ settings });
    if (state === "commit") ring.agree([1, 2, 3]);
    ring.unlisted.push(3);
    expect(ring.receive(mergeDetectOf(3)).gatherReasons).toEqual(reasons);
  });

  it("keeps out a newcomer that is heard, but has not answered by the consensus timeout", () => {
    const ring = regathering().receive(joinOf(9, { processors: [9] }));
    expect(ring.pass(CONSENSUS_MS - 1).ring.excluded.has(9)).toBe(false);
    expect(ring.pass(1).ring.excluded.has(9)).toBe(true);
  });

  it("does not blame the path to a newcomer that has answered, but not agreed", () => {
    const processors = [1, 2, 3, 9];
    const ring = regathering().receive(joinOf(9, { processors })).pass(10).receive(joinOf(2, { processors }));
    expect(lastJoin(ring.pass(CONSENSUS_MS)).failed).toContain(9);
    expect(ring.ring.excluded.has(9)).toBe(false);
  });

  it("lets a new member end COMMIT, whatever ring it was heard in before", () => {
    const ring = ringIn("gather", { nodeId: 2 }).agree([1, 2, 3]).receive(mergeDetectOf(3)).commit();
    expect(ring.receive(joinOf(3)).gatherReasons.at(-1)).toBe("joinInCommit");
  });
});

describe("a quarantined node (spec totem 6.8)", () => {
  function ignoreWhile(isIgnored: RingCore["ignores"]): void {
    const spy = vi.spyOn(RingCore.prototype, "ignores").mockImplementation(isIgnored);
    onTestFinished(() => spy.mockRestore());
  }

  it.each([
    ["join", joinOf(3), "operational"],
    ["mcast", mcast(3, FOREIGN, 1, "m"), "operational"],
    ["leave message", leaveOf(3), "gather"],
  ])("is heard only when it leaves: its %s", (_, packet, state) => {
    const ring = ringIn("operational");
    ignoreWhile((id) => id === 3);
    expect(ring.receive(packet).ring.state).toBe(state);
  });

  it("is proposed in the same join as the exclusion that releases it", () => {
    const ring = ringIn("operational", { settings: { trustPortUnreachable: true } });
    const { policy } = ring.ring["core"];
    const reviewCandidates = policy.reviewCandidates.bind(policy);
    policy.reviewCandidates = (snapshot) => ({
      ...reviewCandidates(snapshot),
      needed: snapshot.gather.failed.includes(3) ? [9] : [],
    });
    ring.unlisted.push(3);
    ring.ring.memberListChanged();
    expect(lastJoin(ring)).toMatchObject({ processors: [1, 2, 3, 9], failed: [3] });
  });
});

describe("a decision of the policy to exclude a candidate (spec totem 6.7)", () => {
  const mergeDetect = encodeMergeDetect({ systemFrom: 7, ringId: FOREIGN, report: new Map() });

  it.each([
    { what: "a merge detect", packet: mergeDetect, state: "gather", reasons: ["mergeDuringJoin"] },
    { what: "a merge detect", packet: mergeDetect, state: "operational", reasons: [] },
    { what: "a foreign mcast", packet: mcast(7, FOREIGN, 1, "m"), state: "gather", reasons: [] },
  ] as const)("is applied after $what in $state: $reasons", ({ packet, state, reasons }) => {
    const ring = ringIn("operational");
    if (state === "gather") ring.ring.requestRing();
    const { policy } = ring.ring["core"];
    policy.mayAdmit = () => false;
    policy.exclusions = () => ({ separated: [], unreachable: [3], removed: [] });
    expect(ring.forget().receive(packet).gatherReasons).toEqual(reasons);
  });
});

describe("a node that the failure detector has found (spec totem 13.6)", () => {
  /** Lets a second pass, and then reports node 3 as silent. */
  function excludeSilentNode(ring: ScriptedRing): ScriptedRing {
    const core = ring.pass(1000).forget().ring["core"];
    core.nowMs = ring.nowMs;
    excludeFailed(core, [{ nodeId: 3, kind: "silent" }]);
    return ring;
  }

  it("is the cause of the new ring", () => {
    const ring = excludeSilentNode(ringIn("operational")).agree([1, 2, 3], [3]).recover().install();
    expect(ring.reason?.cause).toMatchObject({ kind: "noAnswer", by: [3] });
  });

  it("gets a verdict, although its joins were heard when the ring was formed", () => {
    const ring = ringIn("operational");
    for (let ms = 0; ms < CONSENSUS_MS; ms += 1000) ring.pass(1000).token();
    expect(excludeSilentNode(ring).ring.excluded.get(3)).toBe("unheard");
  });

  it("does not change the time at which the ring has ended, if the ring has ended already", () => {
    const ring = ringIn("operational");
    ring.ring.requestRing();
    const endedMs = ring.nowMs;
    expect(excludeSilentNode(ring).ring["core"].gather.startedMs).toBe(endedMs);
  });

  it("causes a second join within the join interval, which the agreement needs", () => {
    const ring = excludeSilentNode(ringIn("operational"));
    expect(joinsOf(ring.pass(0))).toHaveLength(1);
    expect(joinsOf(ring.pass(totemConfig(3, {}).joinMs))).toHaveLength(2);
  });
});
