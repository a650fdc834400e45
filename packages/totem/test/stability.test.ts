import { describe, expect, it } from "vitest";
import { NO_QUARANTINE } from "../src/ring/totem-config.ts";
import { C_TOTEM_BEHAVIOUR } from "../src/totem-behaviour.ts";
import { Mcast } from "../src/wire/mcast.ts";
import { encodeMergeDetect } from "../src/wire/merge-detect.ts";
import { FAILOVER_MS, INTERVAL_MS, OPPOSED, ProbedRing, STALL_MS } from "./probed-ring.ts";
import { mcast } from "./protocol/scripted-packets.ts";
import { CONSENSUS_MS, HOLD_MS, type ScriptedRingOptions, TOKEN_MS } from "./protocol/scripted-ring.ts";

describe("a stall (spec totem 6.8)", () => {
  /** Whether node 1 probes during two seconds of these tokens. It has 20 messages, which the others may lack. */
  function isStall(token: (visit: number) => { seq: number; aru?: number }, phase = "synchronized") {
    const node = new ProbedRing();
    if (phase === "synchronizing") node.agree([1, 2, 3]).recover().install();
    for (let seq = 1; seq <= 20; seq++) node.receive(mcast(2, node.ring.ringId, seq, "m"));
    for (let visit = 0; visit < 20; visit++) node.pass(100).token({ ...token(visit), aruAddr: 3 });
    return node.probes.length > 0;
  }

  it("is half a token timeout in which a member lacks messages and gets none, although the token goes round", () => {
    expect(isStall(() => ({ seq: 20 }))).toBe(false);
    expect(isStall((visit) => ({ seq: 20, aru: visit }))).toBe(false);
    expect(isStall(() => ({ seq: 20, aru: 1 }))).toBe(true);
  });

  it("includes a synchronization, unless that waits for something other than the ring", () => {
    const oneMessageIn = (visits: number) => (visit: number) => ({ seq: 1 + Math.floor(visit / visits) });
    expect(isStall(oneMessageIn(4), "synchronizing")).toBe(true);
    expect(isStall(oneMessageIn(5), "synchronizing")).toBe(false);
    expect(isStall(() => ({ seq: 20, aru: 1 }), "synchronizing")).toBe(true);
  });

  it("goes on through rings that end before they have synchronized", () => {
    const node = new ProbedRing().pass(STALL_MS - 1);
    node.agree([1, 2, 3]).recover().install().token().token().pass(1);
    expect(node.probes).toHaveLength(1);
  });

  it("splits two nodes even if new rings form meanwhile", () => {
    const node = new ProbedRing({ peers: [2] }, [1, 2]);
    const deadlineMs = node.nowMs + 20_000;
    while (node.nowMs < deadlineMs && node.ring.separations.size === 0)
      node.agree([1, 2]).recover().install().token().token().play(STALL_MS, []);
    expect(node.ring.separations.get(2)?.kind).toBe("split");
  });

  it("does not include the time for which an idle token is held", () => {
    const node = new ProbedRing();
    for (let i = 0; i < 40; i++) node.token();
    expect(node.pass(HOLD_MS + STALL_MS - 1).probes).toHaveLength(0);
    expect(node.pass(INTERVAL_MS).probes).toHaveLength(1);
  });
});

describe("stability probes", () => {
  it.each([
    { what: "by default", options: {}, times: [1825, 2190, 2555] },
    {
      what: "with a long timeout",
      options: { settings: { tokenTimeoutMs: 6000 } },
      times: [3000, 3500, 4000],
    },
    { what: "with a short timeout", options: { settings: { tokenTimeoutMs: 1000 } }, times: [500, 600, 700] },
    {
      what: "to many peers",
      options: { peers: [2, 3, 4, 5, 6, 7, 8, 9, 10, 11] },
      times: [1825, 2225, 2625],
    },
    { what: "with the quarantine off", options: { settings: { quarantineMs: NO_QUARANTINE } }, times: [] },
    { what: "as C", options: { behaviour: C_TOTEM_BEHAVIOUR }, times: [] },
  ])("are sent $what after $times ms of a stall", ({ options, times }) => {
    const node = new ProbedRing(options);
    const startMs = node.nowMs;
    const { probes } = node.pass(4000);
    expect(probes.slice(0, 3).map(({ sentMs }) => sentMs - startMs)).toEqual(times);
  });

  it.each([undefined, 900])("fill a datagram every fourth time, with fragments of %s bytes", (bytes) => {
    const node = new ProbedRing({ environment: { fragmentBytes: () => bytes } });
    const full = bytes ?? node.ring.netMtuBytes + Mcast.payloadAt;
    const lengths = node.pass(STALL_MS + 7 * INTERVAL_MS).probes.map(({ length }) => length);
    expect(lengths.map((length) => (length < 100 ? 0 : length))).toEqual([0, 0, 0, full, 0, 0, 0, full]);
  });

  it.each([
    { isAnswer: true, ageMs: 501, isPadded: false },
    { isAnswer: true, ageMs: 500, isPadded: true },
    { isAnswer: false, ageMs: 501, isPadded: true },
  ])("are padded only while no answers wait in a queue: %j", ({ isAnswer, ageMs, isPadded }) => {
    const node = new ProbedRing().pass(STALL_MS);
    node.play(8 * INTERVAL_MS, [2], () => node.probe(3, { isAnswer, sentMs: node.nowMs - ageMs }));
    expect(node.probes.some(({ length }) => length > 100)).toBe(isPadded);
  });

  it("go on for a failover after the stall, and begin without their old results at the next one", () => {
    const node = new ProbedRing().pass(STALL_MS + INTERVAL_MS);
    expect(node.forget().deliver(FAILOVER_MS + 1000, [2]).probes).toHaveLength(
      Math.ceil(FAILOVER_MS / INTERVAL_MS),
    );
    expect(node.missesOf(3)).toBeGreaterThan(0);
    expect(node.forget().pass(STALL_MS).probes).toMatchObject([{ opinions: new Map() }]);
  });

  it("begin again for a stall that had only just begun when they ended", () => {
    const node = new ProbedRing().pass(STALL_MS).deliver(FAILOVER_MS - INTERVAL_MS);
    expect(
      node
        .pass(STALL_MS - 1)
        .forget()
        .pass(1).probes,
    ).toHaveLength(1);
  });

  it("begin without the opinions that have expired meanwhile", () => {
    const node = new ProbedRing().says(2, 3, { misses: 20 }).deliver(FAILOVER_MS);
    expect(node.pass(STALL_MS).situation.isBadPath(2, 3)).toBe(false);
  });

  it("are answered with their time and length, up to a full datagram; answers are not", () => {
    const node = new ProbedRing();
    node.probe(2, { sentMs: 7 }, 500).probe(2, { sentMs: 8 }, 5000).probe(2, { isAnswer: true });
    expect(node.answers).toMatchObject([
      { sentMs: 7, length: 500 },
      { sentMs: 8, length: node.ring.netMtuBytes + Mcast.payloadAt },
    ]);
  });

  it("are not answered as C, or to a stranger", () => {
    expect(new ProbedRing({ behaviour: C_TOTEM_BEHAVIOUR }).probe(2).sent).toEqual([]);
    expect(new ProbedRing().probe(9).sent).toEqual([]);
  });

  it("are answered with the quarantine off, but their opinions have no effect", () => {
    const node = new ProbedRing({ settings: { quarantineMs: NO_QUARANTINE } }).probe(2).says(2, 3, OPPOSED);
    expect(node.answers).toHaveLength(1);
    expect(node.ring.separations.size).toBe(0);
    expect(node.situation.instabilityOf(3)).toBe(0);
  });

  it.each([
    { what: "a prompt answer", isAnswer: true, ageMs: 0, misses: 0 },
    { what: "a slow answer", isAnswer: true, ageMs: TOKEN_MS / 2 - 1, misses: 0 },
    { what: "an answer after half a token timeout", isAnswer: true, ageMs: TOKEN_MS / 2, misses: 1 },
    { what: "an answer to no probe", isAnswer: true, ageMs: -1, misses: 1 },
    { what: "the peer's own probe", isAnswer: false, ageMs: 0, misses: 1 },
  ])("count $misses misses after $what", ({ isAnswer, ageMs, misses }) => {
    const node = new ProbedRing().pass(STALL_MS);
    node.probe(3, { isAnswer, sentMs: node.nowMs - ageMs }).pass(INTERVAL_MS);
    expect(node.missesOf(3)).toBe(misses);
  });

  it.each([
    [STALL_MS, 1],
    [STALL_MS + 1, 0],
  ])("after this process has paused for %i ms, count %i misses", (pauseMs, misses) => {
    const node = new ProbedRing().pass(STALL_MS);
    node.nowMs += INTERVAL_MS + pauseMs;
    expect(node.pass(0).missesOf(3)).toBe(misses);
  });
});

describe("a peer that answers no probes", () => {
  const missesAfterStall = (node: ProbedRing) => node.pass(STALL_MS + 2 * INTERVAL_MS).missesOf(3);
  const withPings = (isAnswered: boolean) => new ProbedRing({ environment: { ping: () => isAnswered } });
  const lateJoinOfC = { processors: [1, 2, 3], ringSequence: 1, isFromC: true };

  it("is measured by the transport's pings", () => {
    expect(missesAfterStall(withPings(true))).toBe(0);
    expect(missesAfterStall(withPings(false))).toBe(2);
  });

  it("gets no credit for pings once it has sent a probe, until it runs C or the probes end", () => {
    const known = () => withPings(true).probe(3);
    expect(missesAfterStall(known().joins(3, { ...lateJoinOfC, isFromC: false }))).toBe(2);
    expect(missesAfterStall(known().joins(3, lateJoinOfC))).toBe(0);
    expect(
      missesAfterStall(
        known()
          .pass(STALL_MS)
          .deliver(FAILOVER_MS + 1000),
      ),
    ).toBe(0);
  });

  it("counts as answering without pings if it runs C, until a ring cannot be formed with it", () => {
    const node = new ProbedRing().joins(3, lateJoinOfC);
    expect(missesAfterStall(node)).toBe(0);
    expect(node.pass(FAILOVER_MS).missesOf(3)).toBeGreaterThan(0);
  });
});

describe("the harm of a stall", () => {
  /** For how many whole seconds node 3 must stall the ring until node 1 accuses it. */
  function secondsToAccusation(node: ProbedRing): number {
    let ms = 0;
    for (; ms < 30_000 && !node.opinionOf(3)?.accusation; ms += INTERVAL_MS)
      node.forget().stall(INTERVAL_MS, [2]);
    return Math.floor(ms / 1000);
  }

  it("leads to an accusation after a failover and 8 s", () => {
    expect(secondsToAccusation(new ProbedRing())).toBe(16);
  });

  it("adds up beyond the token timeout, and is forgiven by delivery", () => {
    const afterDelivery = (ms: number) =>
      secondsToAccusation(new ProbedRing().stall(14_000, [2]).deliver(ms, [2]));
    expect([1000, 5000, 9000].map(afterDelivery)).toEqual([8, 11, 15]);
  });

  it.each([0, STALL_MS + INTERVAL_MS])(
    "does not include a pause of this process, %i ms into the stall",
    (beforeMs) => {
      const node = new ProbedRing().stall(beforeMs, [2]);
      node.nowMs += 3000;
      expect(secondsToAccusation(node)).toBe(beforeMs === 0 ? 14 : 16);
    },
  );

  it("does not split two nodes early because this process has paused", () => {
    const node = new ProbedRing({ peers: [2] }, [1, 2]);
    node.nowMs += 30_000;
    expect(node.play(10 * INTERVAL_MS, []).ring.separations.size).toBe(0);
  });

  it("splits the ring 2 s later if half of the nodes do not answer", () => {
    const node = new ProbedRing({ peers: [2, 3, 4] }, [1, 2, 3, 4]).stall(18_000, [4]);
    expect(node.ring.state).toBe("operational");
    node.stall(400, [4]);
    expect(node.lastJoin?.failed).toEqual([2, 3]);
  });
});

describe("a quarantine", () => {
  it("is announced and logged at once, and is kept up by probes while the ring delivers", () => {
    const node = new ProbedRing().says(2, 3, OPPOSED);
    expect(node.answers.map(({ opinions }) => opinions.get(3)?.quarantine)).toEqual(["stalls"]);
    expect(node.logs).toEqual([expect.stringContaining("Node 3 is quarantined")]);
    expect(node.probes).toHaveLength(1);
    for (let i = 0; i < 10; i++)
      node
        .forget()
        .says(2, 3, OPPOSED)
        .deliver(5 * INTERVAL_MS);
    expect([node.probes.length, node.answers.length]).toEqual([5, 0]);
  });

  it("is kept up by probes although this node is behind", () => {
    const node = new ProbedRing();
    for (let i = 0; i < 2; i++) node.ring["core"].health.timersRan(1000, node.nowMs);
    expect(node.says(2, 3, OPPOSED).probes).toHaveLength(1);
  });

  it("ends the ring only when the node has said that it ignores this one, and is given as the cause", () => {
    const node = new ProbedRing().says(2, 3, OPPOSED);
    expect(node.ring.state).toBe("operational");
    expect(node.says(3, 1, { isIgnored: true }).lastJoin?.failed).toEqual([3]);
    node.agree([1, 2, 3], [3]).recover().install();
    expect(node.reason?.cause).toMatchObject({ kind: "unstable", by: [3] });
  });

  it("of this node is given as the cause even after a pause, and its expiry proposes nobody", () => {
    const node = new ProbedRing();
    node.nowMs += 3000;
    node.pass(0).says(2, 1, { quarantine: "stalls" }).agree([1, 2, 3], [2, 3]).recover().install();
    expect([node.ring.members, node.reason?.cause.kind]).toEqual([[1], "unstable"]);
    // The opinion expires between two probes.
    node.deliver(FAILOVER_MS - 1, []).nowMs++;
    node.ring.requestRing();
    expect(node.lastJoin?.processors).toEqual([1]);
  });

  it("takes back the node's agreement to the next ring", () => {
    const node = new ProbedRing().joins(3).joins(3);
    expect(node.says(2, 3, OPPOSED).joins(2).ring.state).toBe("gather");
  });

  it("ends for the members of a ring that has been agreed on", () => {
    const node = new ProbedRing({ nodeId: 2, peers: [1, 3] }).agree([1, 2, 3]).says(1, 3, OPPOSED);
    expect(node.ring.separations.size).toBe(1);
    expect(node.commit().ring.separations.size).toBe(0);
  });

  /** Nodes 1 and 2 have quarantined node 3, and formed a ring without it. */
  function withoutNode3(): ProbedRing {
    const node = new ProbedRing().says(2, 3, OPPOSED).says(3, 1, { isIgnored: true });
    return node.agree([1, 2, 3], [3]).recover().install();
  }
  const leave = { processors: [1], failed: [2], leave: true };

  it("keeps multicasts from a node that comes back as C", () => {
    expect(withoutNode3().joins(3).ring.audience).toBeNull();
    expect(withoutNode3().joins(3, { isFromC: true }).ring.audience).toEqual([2]);
  });

  it("lasts through a membership change in which the node is not needed", () => {
    expect(withoutNode3().joins(2).lastJoin?.processors).toEqual([1, 2]);
  });

  it("ends in the first join after another member has left, even if the node is down for the moment", () => {
    const node = withoutNode3().deliver(2000, [2]).says(2, 3, OPPOSED);
    expect(node.joins(2, leave).lastJoin).toMatchObject({ processors: [1, 2, 3], failed: [2] });
  });

  it("ends in the first join after another member has fallen silent", () => {
    expect(withoutNode3().play(TOKEN_MS, []).lastJoin?.processors).toEqual([1, 2, 3]);
  });

  it.each([
    { answering: [3], processors: [1, 2, 3] },
    { answering: [], processors: [1, 2] },
  ])(
    "after a timeout, lets this node wait only for a node that answers: $answering",
    ({ answering, processors }) => {
      const node = withoutNode3();
      node.ring.requestRing();
      expect(node.play(CONSENSUS_MS + 100, [2, ...answering]).lastJoin).toMatchObject({
        processors,
        failed: [2],
      });
    },
  );

  it("leaves a C node that is needed to a later merge", () => {
    const node = withoutNode3().joins(3, { isFromC: true });
    expect(node.joins(2, leave).lastJoin?.processors).toEqual([1, 2]);
  });
});

describe("a node that a ring of C nodes excludes (spec totem 6.8)", () => {
  const EXCLUSION = { processors: [1, 2, 3], failed: [1], isFromC: true };
  const WITHOUT_PINGS = {};
  const REACHING_2 = { ping: (id: number) => id === 2 };

  /** Node 1 has lost both others, and has formed a ring of one. */
  function alone(environment: ScriptedRingOptions["environment"] = REACHING_2): ProbedRing {
    return new ProbedRing({ environment })
      .play(FAILOVER_MS + 100, [])
      .agree([1], [2, 3])
      .recover()
      .install();
  }

  it("falls silent at once, and ignores that ring", () => {
    const ringId = { representative: 2, sequence: 99 };
    const node = alone().joins(2, EXCLUSION);
    expect(node.ring.audience).toEqual([]);
    node.receive(encodeMergeDetect({ systemFrom: 2, ringId })).receive(mcast(2, ringId, 1, "m"));
    expect(node.ring.state).toBe("operational");
  });

  it.each([
    ["a node misses its pings", REACHING_2],
    ["the transport has no pings", WITHOUT_PINGS],
  ])("tries again after three failovers if %s, and quarantines itself again", (_, environment) => {
    const node = alone(environment).joins(2, EXCLUSION).joins(3, EXCLUSION);
    expect(node.deliver(3 * FAILOVER_MS - INTERVAL_MS, []).ring.audience).toEqual([]);
    expect(node.deliver(2 * INTERVAL_MS, []).ring.audience).toBeNull();
    expect(node.joins(2, EXCLUSION).ring.audience).toEqual([]);
  });

  it("returns when all nodes have answered ten pings in a row", () => {
    const reached = [2];
    const node = alone({ ping: (id) => reached.includes(id) }).joins(2, EXCLUSION);
    reached.push(3);
    expect(node.deliver(9 * INTERVAL_MS, []).ring.audience).toEqual([]);
    expect(node.deliver(INTERVAL_MS, []).ring.audience).toBeNull();
  });

  it("returns at once when a join shows that it is needed for quorum", () => {
    const node = alone().joins(2, EXCLUSION);
    expect(node.joins(2, { processors: [2, 3], failed: [3], isFromC: true }).ring.audience).toBeNull();
  });

  it("still admits other nodes afterwards if it behaves like C", () => {
    const node = new ProbedRing({ behaviour: C_TOTEM_BEHAVIOUR });
    node
      .pass(FAILOVER_MS + 100)
      .agree([1], [2, 3])
      .recover()
      .install()
      .joins(2, EXCLUSION);
    node.agree([1, 2]).commit().recover().install();
    expect(node.joins(3, { processors: [3], isFromC: true }).ring.state).toBe("gather");
  });

  it("does not quarantine itself for the join of an unlisted node, or of one of ours", () => {
    expect(alone().joins(4, EXCLUSION).ring.separations.size).toBe(0);
    expect(alone().joins(2, { ...EXCLUSION, isFromC: false }).ring.separations.size).toBe(0);
  });
});

describe("a request for a ring of this node's own (spec totem 6.8)", () => {
  const isAlone = ({ ring }: ProbedRing) => ring.separations.get(2)?.kind === "alone";
  function requested(node: ProbedRing): ProbedRing {
    node.ring.requestOwnRing();
    return node;
  }
  /** Node 1 has lost the token, has heard no peer since, and has installed a ring of one on request. */
  const inOwnRing = () =>
    requested(new ProbedRing().play(TOKEN_MS + 100, []))
      .agree([1], [2, 3])
      .recover()
      .install();

  it("excludes all candidates at once if no ring has formed", () => {
    const node = requested(new ProbedRing().play(TOKEN_MS + 100, [2]));
    expect(node.lastJoin).toMatchObject({ processors: [1, 2, 3], failed: [2, 3] });
  });

  it("reports a silent peer as silent, and a peer that was heard as reachable", () => {
    const node = new ProbedRing().pass(TOKEN_MS + CONSENSUS_MS - 100).joins(2, { processors: [2] });
    requested(node).agree([1], [2, 3]).recover().install();
    expect(node.reason?.left).toMatchObject([
      { kind: "partialPartition", nodeIds: [2] },
      { kind: "silent", nodeIds: [3] },
    ]);
  });

  it("changes nothing if the present ring works", () => {
    const node = requested(new ProbedRing().deliver(2000));
    expect(node.ring.state).toBe("operational");
    expect(isAlone(node)).toBe(false);
  });

  it("changes nothing if the synchronization only waits for something other than the ring", () => {
    const node = new ProbedRing().pass(STALL_MS).agree([1, 2, 3]).recover().install();
    for (let i = 0; i < 5; i++) node.token();
    expect(node.ring.waitingTransAck).toBe(true);
    expect(requested(node).ring.state).toBe("operational");
  });

  it("changes nothing if a member has stopped losing packets", () => {
    const node = new ProbedRing().stall(2000, [2]);
    for (let i = 0; i < 5; i++) node.deliver(2 * INTERVAL_MS, [2]).deliver(INTERVAL_MS, [2, 3]);
    expect(node.deliver(5 * INTERVAL_MS).missesOf(3)).toBeGreaterThanOrEqual(8);
    expect(requested(node).ring.state).toBe("operational");
  });

  it.each([
    [
      "has yet to synchronize after a stall",
      () => new ProbedRing().pass(STALL_MS).agree([1, 2, 3]).recover().install(),
    ],
    ["has stalled", () => new ProbedRing().stall(STALL_MS + INTERVAL_MS, [2, 3])],
    ["delivers, but has a lossy member", () => new ProbedRing().stall(2000, [2]).deliver(4000, [2])],
  ])("ends a ring that %s", (_, prepare) => {
    const node = prepare();
    expect(node.ring.state).toBe("operational");
    expect(requested(node).lastJoin?.failed).toEqual([2, 3]);
  });

  it("ignores the other nodes for a failover after the ring has synchronized", () => {
    const node = inOwnRing().deliver(2 * FAILOVER_MS, [2]);
    node.ring.acknowledgeTransition();
    node.deliver(FAILOVER_MS - 2 * INTERVAL_MS, [2]).joins(2, { processors: [1, 2] });
    expect(node.ring.state).toBe("operational");
    node.deliver(3 * INTERVAL_MS, [2]).joins(2, { processors: [1, 2] });
    expect(node.ring.state).toBe("gather");
  });

  it("ends the stay when all nodes have answered ten probes in a row", () => {
    const node = inOwnRing();
    expect(isAlone(node.deliver(9 * INTERVAL_MS))).toBe(true);
    expect(isAlone(node.deliver(3 * INTERVAL_MS))).toBe(false);
  });

  it("has no effect while quarantines are off", () => {
    const node = new ProbedRing({ settings: { quarantineMs: NO_QUARANTINE } }).pass(TOKEN_MS + 100);
    expect(requested(node).lastJoin?.failed).toEqual([]);
  });
});

describe("the time for recovering from a pause (spec totem 6.8)", () => {
  function paused(ms: number): ProbedRing {
    const node = new ProbedRing().deliver(2000);
    node.nowMs = node.nextWakeMs + ms;
    return node;
  }

  it("is 0 while the timers run in time, even if the ring has stalled", () => {
    expect(new ProbedRing().pass(TOKEN_MS + 100).ring.pauseRecoveryMs).toBe(0);
  });

  it.each([
    [500, 500],
    [100 * TOKEN_MS, TOKEN_MS],
  ])(
    "after a pause of %i ms is %i ms, before and after the ring's timers have run",
    (pauseMs, expectedMs) => {
      const node = paused(pauseMs);
      expect(node.ring.pauseRecoveryMs).toBe(expectedMs);
      node.wakeNext();
      expect(node.pass(100).ring.pauseRecoveryMs).toBe(expectedMs - 100);
      expect(node.pass(expectedMs).ring.pauseRecoveryMs).toBe(0);
    },
  );

  it("is not shortened by a brief pause that follows", () => {
    const node = paused(2 * TOKEN_MS);
    const recoveredMs = node.nowMs + TOKEN_MS;
    node.wakeNext();
    node.nowMs = node.nextWakeMs + 200;
    node.wakeNext();
    expect(node.ring.pauseRecoveryMs).toBeCloseTo(recoveredMs - node.nowMs);
  });
});

describe("the actions of the policy (spec totem 6.8)", () => {
  it("send an answer only to the node that has asked", () => {
    expect(new ProbedRing().probe(3).sent.map(({ to }) => to)).toEqual([3]);
  });

  it("tell the environment that a quarantine has begun", () => {
    const events: string[] = [];
    const node = new ProbedRing({ environment: { quarantineChanged: ({ event }) => events.push(event) } });
    node.says(2, 1, { quarantine: "stalls", isIgnored: true });
    expect(events).toEqual(["began"]);
  });
});
