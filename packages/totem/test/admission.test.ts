import { ByteSpan } from "@corosync/codec";
import { describe, expect, it } from "vitest";
import { NO_QUARANTINE } from "../src/ring/totem-config.ts";
import { C_TOTEM_BEHAVIOUR, TOTEM_BEHAVIOUR } from "../src/totem-behaviour.ts";
import { PacketType } from "../src/wire/header.ts";
import { encodeJoin } from "../src/wire/join.ts";
import { decodeMergeDetect, encodeMergeDetect, type PeerStatus } from "../src/wire/merge-detect.ts";
import { decodeStabilityProbe, isStabilityProbe } from "../src/wire/stability-probe.ts";
import { FAILOVER_MS, INTERVAL_MS, OPPOSED, ProbedRing, STALL_MS } from "./probed-ring.ts";
import { mcast } from "./protocol/scripted-packets.ts";
import { CONSENSUS_MS, type ScriptedRingOptions, WITH_C_NODES } from "./protocol/scripted-ring.ts";
import { byNodeId } from "./situation.ts";

const OTHER_RING = { representative: 3, sequence: 100 };
const HELLO_MS = 200;
const NEWS_MS = 10;
const AS_C = { behaviour: C_TOTEM_BEHAVIOUR };
const upTo = (count: number) => Array.from({ length: count }, (_, i) => i + 1);

function hello(node: ProbedRing, from: number, statuses: Record<number, PeerStatus> = {}): ProbedRing {
  const report = byNodeId(statuses);
  const ringId = node.ring.members.includes(from) ? node.ring.ringId : OTHER_RING;
  return node.receive(encodeMergeDetect({ systemFrom: from, ringId, report }));
}

/** What the hellos of the next milliseconds say about node 3. */
function hellosIn(node: ProbedRing, ms: number) {
  const sent = node.forget().pass(ms).ofType(PacketType.mergeDetect);
  return sent.map(({ bytes }) => decodeMergeDetect(new ByteSpan(bytes)).report.get(3));
}

/** Node 1 has just installed a ring without node 3, which it does not hear. Node 2 has not said the same. */
function withoutNode3(options: ScriptedRingOptions = {}): ProbedRing {
  const node = new ProbedRing(options).deliver(CONSENSUS_MS + 1);
  node.agree([1, 2, 3], [3]).recover().install().ring.acknowledgeTransition();
  return node;
}

describe("the evidence on which candidates are chosen (spec totem 6.7)", () => {
  it.each([
    { what: "the consensus timeout", settings: {}, count: 3, ms: CONSENSUS_MS },
    { what: "two merge detects of an idle C ring", settings: { holdMs: 3000 }, count: 3, ms: 6400 },
    { what: "six hellos", settings: { tokenTimeoutMs: 500 }, count: 3, ms: 1200 },
    { what: "six hellos of a large ring", settings: { tokenTimeoutMs: 500 }, count: 16, ms: 1920 },
  ])("lasts at least for $what", ({ settings, count, ms }) => {
    expect(new ProbedRing({ settings }, upTo(count)).situation.lifetimeMs).toBe(ms);
  });

  it("allows for four lost joins, with their spacing and their random delay", () => {
    const node = new ProbedRing({}, upTo(8));
    node.ring.reconfigure({ ...node.ring["core"].config, sendJoinMs: 30 });
    expect(node.nowMs - node.situation.joinsSinceMs).toBe(4 * (50 + 40) + 30);
    node.ring.requestRing();
    const isNewAfter = (ms: number) => node.pass(ms).probe(2).situation.isGatherNew;
    expect([4 * 50 + 29, 1].map(isNewAfter)).toEqual([true, false]);
  });

  it("gives the probes 4 s however short the timeouts are", () => {
    expect(new ProbedRing().situation.failoverMs).toBe(FAILOVER_MS);
    expect(new ProbedRing({ settings: { tokenTimeoutMs: 500 } }).situation.failoverMs).toBe(4000);
  });

  it("takes quorum from the provider, or else from the majority", () => {
    const answers = (options: ScriptedRingOptions) =>
      [[3], [1, 2]].map(new ProbedRing(options).situation.wouldBeQuorate);
    expect(answers({})).toEqual([false, true]);
    expect(answers({ environment: { wouldBeQuorate: (ids) => ids.includes(3) } })).toEqual([true, false]);
  });

  it("has the opinions of the members, but not of one that has failed", () => {
    const node = new ProbedRing().says(3, 2, { misses: 20 });
    expect([node.situation.isBadPath(2, 3), node.situation.instabilityOf(2)]).toEqual([true, 10]);
    expect(node.agree([1, 2, 3], [3]).recover().install().situation.isBadPath(2, 3)).toBe(false);
  });

  it("rates a member that falls silent as the worst before many probes have been sent", () => {
    const node = new ProbedRing({ behaviour: TOTEM_BEHAVIOUR, settings: { failureTimeoutMs: 2000 } });
    expect(node.situation.instabilityOf(3)).toBe(0);
    expect(node.play(1800, [2, 3]).situation.instabilityOf(3)).toBe(32);
    expect(node.situation.isAnswering(3)).toBe(false);
  });

  it("counts a member as answering until it misses a probe, and another node only after five answers", () => {
    const node = new ProbedRing({ behaviour: TOTEM_BEHAVIOUR, peers: [2, 3, 4] });
    const answering = () => [2, 3, 4].filter(node.situation.isAnswering);
    node.stall(STALL_MS + 2 * INTERVAL_MS, [2, 4]);
    expect(answering()).toEqual([2]);
    node.stall(4 * INTERVAL_MS, [2, 4]);
    expect(answering()).toEqual([2, 4]);
  });

  it("counts a C member that waits in COMMIT as answering, by its pings alone", () => {
    const node = new ProbedRing({ behaviour: TOTEM_BEHAVIOUR, environment: { ping: (id) => id === 2 } });
    expect([2, 3].filter(node.pass(STALL_MS + 5 * INTERVAL_MS).situation.isAnswering)).toEqual([2]);
  });

  it("has a verdict on a node that has timed out, unless this node ignores it or acts as C", () => {
    expect(withoutNode3().ring.excluded).toEqual(new Map([[3, "unheard"]]));
    expect(withoutNode3(AS_C).ring.excluded.size).toBe(0);
    const ignoring = new ProbedRing().says(2, 3, OPPOSED).play(FAILOVER_MS, [2]);
    expect([...ignoring.ring.excluded.keys()]).toEqual([2]);
  });

  it("has none on a node that no member hears, so that it can return at once", () => {
    const node = new ProbedRing().deliver(CONSENSUS_MS + 1).agree([1, 2, 3], [3]);
    node
      .joins(2, { failed: [3], unheard: [3], ringSequence: 5 })
      .recover()
      .install();
    expect([node.ring.members, node.ring.excluded.size]).toEqual([[1, 2], 0]);
  });

  it("does not take a member's last hello for a sign that it is still heard", () => {
    const node = hello(new ProbedRing().deliver(CONSENSUS_MS + 1), 3);
    expect(node.joins(2, { failed: [3] }).lastJoin?.unheard).toEqual([3]);
  });

  it("is not used by a node that has declared itself failed", () => {
    const node = new ProbedRing({ settings: { failRecvConst: 3 } });
    for (let i = 0; i < 4; i++) node.token({ seq: 1, aru: 0, aruAddr: 1 });
    expect(node.lastJoin?.failed).toEqual([1]);
  });

  it("leaves out this node's own message of another ring", () => {
    expect(() => new ProbedRing().receive(mcast(1, OTHER_RING, 1, "m"))).not.toThrow();
  });

  it("goes into the joins, also when the failed list is another member's", () => {
    const lastJoin = (options: ScriptedRingOptions) =>
      new ProbedRing(options).deliver(CONSENSUS_MS + 1).joins(2, { failed: [3] }).lastJoin;
    expect(lastJoin({})).toMatchObject({ failed: [3], unheard: [3], unlisted: [] });
    expect(lastJoin(AS_C)).toMatchObject({ failed: [3], unheard: [], unlisted: null });
  });
});

describe("hellos", () => {
  it("begin with a ring that keeps a node out, and end with the verdict", () => {
    const node = withoutNode3();
    node.ring.clearCounters();
    expect(hellosIn(node, 0)).toEqual(["unheard"]);
    expect(hellosIn(node, 2 * HELLO_MS)).toEqual(["unheard", "unheard"]);
    expect(node.ring.counters.memb_merge_detect_tx).toBe(3);
    expect(hellosIn(node.deliver(CONSENSUS_MS), 2 * HELLO_MS)).toEqual([]);
  });

  it("wait until all members have installed the ring, which its token shows", () => {
    const node = withoutNode3({ behaviour: { ...WITH_C_NODES, awaitInstallation: true } });
    expect(hellosIn(node, HELLO_MS)).toEqual([]);
    expect(hellosIn(node.token(), NEWS_MS)).toEqual(["unheard"]);
  });

  it("do not wait in a ring of one, which no other member has to install", () => {
    const node = new ProbedRing({ behaviour: { ...WITH_C_NODES, awaitInstallation: true } });
    node.pass(FAILOVER_MS).agree([1]).recover().install();
    expect(hellosIn(hello(node, 2, { 4: "unheard" }), 0)).toHaveLength(1);
    expect([node.ring.state, node.ring.members]).toEqual(["operational", [1]]);
  });

  it("are sent while another member keeps a node out, but not in GATHER, or as C", () => {
    const countAfter = (node: ProbedRing, status: PeerStatus) =>
      hellosIn(hello(node, 2, { 4: status }), 0).length;
    expect(countAfter(new ProbedRing(), "unheard")).toBe(1);
    expect(countAfter(new ProbedRing(), "reachable")).toBe(0);
    expect(countAfter(new ProbedRing().joins(2), "unheard")).toBe(0);
    expect(countAfter(new ProbedRing(AS_C), "unheard")).toBe(0);
  });

  it.each<[string, (node: ProbedRing) => unknown]>([
    ["a message", (node) => node.receive(mcast(3, OTHER_RING, 1, "m"))],
    ["a merge detect", (node) => hello(node, 3)],
    ["a join", (node) => node.joins(3, { processors: [3], unheard: [1] })],
  ])("tell soon that %s was heard, but only the first time", (_, hear) => {
    const node = withoutNode3().pass(0);
    hear(node);
    expect([NEWS_MS - 1, 1].map((ms) => hellosIn(node, ms))).toEqual([[], ["oneWay"]]);
    hear(node);
    expect([HELLO_MS - 1, 1].map((ms) => hellosIn(node, ms))).toEqual([[], ["oneWay"]]);
  });

  it("tell that a verdict has ended without waiting for their interval", () => {
    expect(hellosIn(hello(withoutNode3().deliver(CONSENSUS_MS), 2), 0)).toEqual([undefined]);
  });

  it("are joined by probes if the ring lacks quorum, unless the quarantine is off", () => {
    const environment = { wouldBeQuorate: () => false };
    expect(withoutNode3({ environment }).probes).toHaveLength(1);
    expect(withoutNode3({ environment, settings: { quarantineMs: NO_QUARANTINE } }).probes).toEqual([]);
  });

  it("announce the next ring early, even with the same report", () => {
    const node = withoutNode3().pass(NEWS_MS).agree([1, 2]).recover().install();
    expect(hellosIn(node, 0)).toEqual(["unheard"]);
  });

  it("stop when the ring ends", () => {
    expect(hellosIn(withoutNode3().joins(2), HELLO_MS)).toEqual([]);
  });

  it("replace the merge detects of an idle ring", () => {
    const node = withoutNode3();
    for (let i = 0; i < 40; i++) node.token();
    expect(new Set(hellosIn(node, 2 * HELLO_MS))).toEqual(new Set(["unheard"]));
  });

  it("come with a proposal to a node that is heard and sends none, unless it misses all probes", () => {
    const node = hello(withoutNode3(), 3);
    expect(node.forget().pass(0).lastJoin).toBeUndefined();
    const before = node.ring.counters.memb_join_tx;
    expect(node.pass(HELLO_MS).lastJoin).toMatchObject({
      processors: [1, 2, 3],
      failed: [],
      unheard: [],
      leave: false,
    });
    expect(node.ofType(PacketType.join).map(({ to }) => to)).toEqual([3]);
    expect(node.ring.counters.memb_join_tx).toBe(before + 1);
    hello(node.pass(STALL_MS).deliver(6 * INTERVAL_MS, [2]), 3);
    expect(node.forget().pass(2 * HELLO_MS).lastJoin).toBeUndefined();
  });

  it.each<[string, (node: ProbedRing) => unknown]>([
    ["hello", (node) => hello(node, 3, { 1: "reachable" })],
    ["join", (node) => node.joins(3, { processors: [1, 3] })],
  ])("warn of a one-way path, until a %s answers them", (_, answer) => {
    const node = hello(withoutNode3(), 3).deliver(3000);
    expect(node.logs).toContainEqual(expect.stringContaining("does not receive our packets"));
    expect(node.ring.state).toBe("operational");
    answer(node);
    expect(node.logs).toContain("notice Node 3 receives our packets again.");
    expect(node.lastJoin?.processors).toEqual([1, 2, 3]);
  });
});

describe("a join from outside the ring", () => {
  it.each([
    { what: "excludes a member", processors: [2, 4, 5], failed: [5, 2], isFromC: false, answer: "refusal" },
    { what: "excludes its sender", processors: [4], failed: [4], isFromC: false, answer: "refusal" },
    { what: "excludes a stranger", processors: [4, 5], failed: [5], isFromC: false, answer: "gather" },
  ])("that $what has the answer: $answer", ({ answer, ...fields }) => {
    const node = new ProbedRing().joins(4, fields);
    expect(node.ring.state).toBe(answer === "gather" ? "gather" : "operational");
    if (answer !== "gather") expect(node.lastJoin?.failed).toEqual(answer === "refusal" ? [4] : undefined);
    expect(new ProbedRing(AS_C).joins(4, fields).ring.state).toBe("gather");
  });

  it("waits until the token shows that all members have installed the ring", () => {
    const installed = () => new ProbedRing({ behaviour: { ...WITH_C_NODES, awaitInstallation: true } });
    const isAdmitted = (node: ProbedRing) => node.joins(4, { processors: [4] }).ring.processors.includes(4);
    expect([installed(), installed().token(), installed().joins(2)].map(isAdmitted)).toEqual([
      false,
      true,
      true,
    ]);
    expect(installed().receive(mcast(3, OTHER_RING, 1, "m")).ring.state).toBe("gather");
  });
});

it("a join in GATHER is evidence even if its lists are outdated", () => {
  const node = new ProbedRing().joins(2, { processors: upTo(4) });
  node.unlisted.push(4);
  expect(node.joins(3).lastJoin?.failed).toEqual([4]);
});

describe("a node that is not in the member list", () => {
  const warnings = ({ logs }: ProbedRing) => logs.filter((line) => line.includes("not in the nodelist"));

  it.each([
    { options: {}, failed: [4] },
    { options: AS_C, failed: [] },
  ])(
    "is excluded at once when a member proposes it, with one warning, except as C",
    ({ options, failed }) => {
      const node = new ProbedRing(options);
      node.unlisted.push(4);
      expect(node.joins(2, { processors: upTo(4) }).joins(3).lastJoin?.failed).toEqual(failed);
      expect(warnings(node)).toHaveLength(failed.length);
    },
  );

  it.each([
    { trustPortUnreachable: false, failed: undefined },
    { trustPortUnreachable: true, failed: [3] },
  ])(
    "is left to the timeouts if it was a member, unless ICMP is trusted: $trustPortUnreachable",
    ({ failed, ...settings }) => {
      const node = new ProbedRing({ settings });
      node.unlisted.push(3);
      node.ring.memberListChanged();
      expect([node.lastJoin?.failed, warnings(node)]).toEqual([failed, []]);
    },
  );

  it("of another member is named in the log", () => {
    const lists = { processors: upTo(4), failed: [4], unlisted: [4], unheard: [] };
    const node = new ProbedRing().receive(
      encodeJoin({ systemFrom: 2, leave: false, ringSequence: 5, ...lists }),
    );
    expect(warnings(node)).toEqual([expect.stringContaining("nodelist of node 2")]);
  });
});

describe("a suspect that returns (spec totem 6.8)", () => {
  /** Node 3 has stalled the ring and was excluded, so long ago that its misses are forgotten. */
  function afterExclusion(options: ScriptedRingOptions = {}, answering = [2]): ProbedRing {
    const node = new ProbedRing(options).stall(CONSENSUS_MS + 1, answering);
    node.agree([1, 2, 3], [3]).recover().install().ring.acknowledgeTransition();
    return node.deliver(2 * FAILOVER_MS, [2]).forget();
  }
  const isProposed = (node: ProbedRing) => hello(node, 3, { 1: "reachable" }).ring.state === "gather";

  /** Node 3 answers each probe at once, unless it is longer than this. Returns the number of answers. */
  function answerProbes(node: ProbedRing, passesBytes = Number.POSITIVE_INFINITY): number {
    let answers = 0;
    for (const { to, bytes } of node.sent) {
      const packet = new ByteSpan(bytes);
      if (to !== 3 || !isStabilityProbe(packet) || bytes.length > passesBytes) continue;
      node.probe(3, { isAnswer: true, sentMs: decodeStabilityProbe(packet).sentMs });
      answers++;
    }
    return answers;
  }

  it("is refused until it has answered twenty probes, which take no more than their round trips", () => {
    const node = afterExclusion();
    expect(isProposed(node)).toBe(false);
    expect(hellosIn(node, 0)).toEqual(["refused"]);
    expect(answerProbes(node)).toBe(20);
    expect(hellosIn(node, NEWS_MS)).toEqual(["reachable"]);
    expect(isProposed(node)).toBe(true);
  });

  it("stays out while its path drops long packets, is named in the log, and is admitted after the repair", () => {
    const node = afterExclusion();
    const logs: string[] = [];
    for (let i = 0; i < 50; i++) {
      expect(isProposed(node)).toBe(false);
      answerProbes(node.forget().deliver(HELLO_MS, [2]), 500);
      logs.push(...node.logs);
    }
    expect(logs).toEqual([expect.stringContaining("Node 3 is back, but is losing packets")]);
    answerProbes(node.forget().deliver(HELLO_MS, [2]));
    expect(isProposed(node)).toBe(true);
  });

  it("is proposed when it is needed for quorum, unless this node ignores it", () => {
    const heard = () => hello(afterExclusion(), 3, { 1: "reachable" });
    const proposed = (node: ProbedRing) =>
      node.joins(2, { processors: [1], failed: [2], leave: true }).lastJoin?.processors;
    expect(proposed(heard())).toEqual([1, 2, 3]);
    expect(proposed(heard().says(3, 1, { quarantine: "stalls" }))).toEqual([1, 2]);
  });

  it("is not waited for if it has missed no probes", () => {
    expect(isProposed(afterExclusion({}, [2, 3]))).toBe(true);
  });
});
