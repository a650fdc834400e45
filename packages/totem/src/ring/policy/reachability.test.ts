import { describe, expect, it } from "vitest";
import {
  byNodeId,
  JOINS_LOST_MS,
  joinOf,
  LIFETIME_MS,
  START_MS,
  situation,
} from "../../../test/situation.ts";
import { type Join, PROCESSOR_COUNT_MAX } from "../../wire/join.ts";
import type { PeerStatus } from "../../wire/merge-detect.ts";
import { Reachability } from "./reachability.ts";
import type { Situation } from "./situation.ts";

/** Node 1, in a ring with node 2 unless other members are given. */
class Node {
  readonly reachability = new Reachability(1);
  nowMs = START_MS;
  state: Situation["state"] = "operational";
  unlisted: readonly number[] = [];
  unstable: readonly number[] = [];
  answering: readonly number[] = [];
  gather: Situation["gather"];

  constructor(public members = [1, 2]) {
    this.gather = situation({ members }).gather;
  }

  get now(): Situation {
    const { nowMs, state, members, gather } = this;
    return situation({
      ...{ nowMs, state, members, gather, peers: [2, 3, 4, 5] },
      instabilityOf: (id) => Number(this.unstable.includes(id)),
      isAnswering: (id) => this.answering.includes(id),
      isListed: (id) => !this.unlisted.includes(id),
    });
  }

  hello(from: number, statuses: Record<number, PeerStatus> = {}): this {
    if (!this.members.includes(from)) this.reachability.heard(from, 4, this.now);
    this.reachability.helloReceived(from, byNodeId(statuses), this.now);
    return this;
  }

  join(systemFrom: number, fields: Partial<Join> = {}): this {
    const { processors } = this.gather;
    const ringSequence = this.members.includes(systemFrom) ? 8 : 4;
    this.reachability.joinReceived(joinOf(systemFrom, { processors, ringSequence, ...fields }), this.now);
    return this;
  }

  enterGather(processors: readonly number[]): this {
    this.state = "gather";
    this.gather = { ...this.gather, processors, failed: [], startedMs: this.nowMs };
    return this;
  }

  fail(...failed: number[]): this {
    this.gather = { ...this.gather, failed };
    return this;
  }

  timeOut(...ids: number[]): this {
    this.fail(...ids).reachability.timedOut(ids, this.now);
    return this;
  }

  hearLeave(id: number): this {
    this.gather = { ...this.gather, leavers: new Set([id]) };
    return this;
  }

  unlist(id: number): this {
    this.unlisted = [id];
    this.reachability.judgeUnlisted(id, this.now);
    return this;
  }

  sendJoin() {
    this.reachability.failedListSent(this.now);
    return this.reachability.joinReport(this.now);
  }

  install(members = this.members): this {
    this.reachability.installed(members, this.now);
    this.members = members;
    this.state = "operational";
    this.gather = { ...this.gather, processors: this.members, failed: [] };
    return this;
  }

  /**
   * Simulates a failed attempt to form a ring with nodes that node 1 does not hear. Node 2 reports the nodes in
   * `unheardBy2` as unheard in its last join.
   */
  missNodes(ids: readonly number[], unheardBy2: readonly number[] = []): this {
    this.enterGather([...this.members, ...ids]).pass(LIFETIME_MS);
    this.timeOut(...ids);
    return this.join(2, { failed: ids, unheard: unheardBy2 }).install();
  }

  pass(ms: number): this {
    this.nowMs += ms;
    if (this.state === "operational") this.reachability.expire(this.now);
    return this;
  }

  whyKeptOut(id: number) {
    return this.reachability.whyKeptOut(id, this.now);
  }

  mayAdmit(id: number): boolean {
    return this.reachability.mayAdmit(id, this.now);
  }

  reportOf(id: number) {
    return Object.fromEntries(this.reachability.observe(id).report);
  }

  get verdicts() {
    return Object.fromEntries(this.reachability.verdicts);
  }

  get nextHello() {
    return Object.fromEntries(this.reachability.hello(this.now));
  }

  get exclusions(): readonly number[] {
    return this.reachability.exclusions(this.now);
  }

  get needsHellos(): boolean {
    return this.reachability.needsHellos(this.now);
  }
}

const FROM_C = { unlisted: null };
const proposing3 = () => new Node().enterGather([1, 2, 3]);

describe("a timeout (spec totem 6.7)", () => {
  it("leaves no verdict on a node that has answered, or has left", () => {
    expect(proposing3().join(3).timeOut(3).verdicts).toEqual({});
    expect(proposing3().hearLeave(3).timeOut(3).verdicts).toEqual({});
  });

  it("finds a path one-way if the node was heard in this GATHER, or within a lifetime", () => {
    const heardBefore = () => new Node().hello(3).pass(1).enterGather([1, 2, 3]);
    expect(
      proposing3()
        .hello(3)
        .pass(2 * LIFETIME_MS)
        .timeOut(3).verdicts,
    ).toEqual({ 3: "oneWay" });
    expect(
      heardBefore()
        .pass(LIFETIME_MS - 1)
        .timeOut(3).verdicts,
    ).toEqual({ 3: "oneWay" });
    expect(heardBefore().pass(LIFETIME_MS).timeOut(3).verdicts).toEqual({ 3: "unheard" });
  });

  it("accepts an answer from before this GATHER only of a member", () => {
    const node = new Node().join(2).join(3).pass(1).enterGather([1, 2, 3]);
    expect(node.timeOut(2, 3).verdicts).toEqual({ 3: "oneWay" });
  });

  it("disregards an answer that a later report has contradicted", () => {
    const answered = () => proposing3().join(3);
    expect(answered().hello(3).timeOut(3).verdicts).toEqual({});
    expect(answered().hello(3, { 1: "unlisted" }).timeOut(3).verdicts).toEqual({ 3: "oneWay" });
    expect(
      answered()
        .join(3, { unheard: [1] })
        .timeOut(3).verdicts,
    ).toEqual({ 3: "oneWay" });
  });

  it("takes a join for an answer if it names this node, but not as failed by C", () => {
    expect(
      proposing3()
        .pass(LIFETIME_MS)
        .join(3, { failed: [1] })
        .timeOut(3).verdicts,
    ).toEqual({});
    expect(proposing3().pass(LIFETIME_MS).join(3, FROM_C).timeOut(3).verdicts).toEqual({});
    expect(
      proposing3()
        .join(3, { ...FROM_C, failed: [1] })
        .timeOut(3).verdicts,
    ).toEqual({ 3: "oneWay" });
    expect(
      proposing3()
        .join(3, { processors: [3] })
        .timeOut(3).verdicts,
    ).toEqual({ 3: "oneWay" });
  });

  it("does not replace a verdict", () => {
    expect(proposing3().unlist(3).timeOut(3).verdicts).toEqual({ 3: "unlisted" });
  });
});

describe("a verdict (spec totem 6.7)", () => {
  it("of unheard ends with any join that does not call this node unheard", () => {
    expect(new Node().missNodes([3]).join(3, { processors: [3] }).verdicts).toEqual({});
    const node = new Node().missNodes([3]).join(3, { unheard: [1] });
    expect(node.verdicts).toEqual({ 3: "oneWay" });
    expect(node.join(3, { processors: [3] }).verdicts).toEqual({ 3: "oneWay" });
  });

  it("of one-way becomes unheard after a lifetime of silence", () => {
    const node = new Node()
      .missNodes([3])
      .hello(3)
      .pass(LIFETIME_MS - 1)
      .hello(2, { 3: "refused" });
    expect(node.verdicts).toEqual({ 3: "oneWay" });
    expect(node.pass(1).verdicts).toEqual({ 3: "unheard" });
  });

  it("of unlisted is news once, and lasts while the node is not listed", () => {
    const node = new Node();
    node.unlisted = [3];
    expect(node.whyKeptOut(3)).toBe("unlisted");
    expect(node.reachability.judgeUnlisted(3, node.now)).toBe(true);
    expect(node.reachability.judgeUnlisted(3, node.now)).toBe(false);
    expect(node.pass(1).verdicts).toEqual({ 3: "unlisted" });
  });

  it("is asserted to be about another node, and to expire", () => {
    const node = proposing3();
    expect(() => node.timeOut(1)).toThrow("about itself");
    node.reachability.timedOut([3], situation({ lifetimeMs: Number.NaN }));
    expect(() => node.reachability.expire(node.now)).toThrow("lasts until NaN");
  });

  it("ends only when the node is heard and answers", () => {
    const node = new Node().missNodes([3]);
    expect(node.whyKeptOut(3)).toBe("unheard");
    expect(node.hello(3).whyKeptOut(3)).toBe("oneWay");
    expect(node.hello(3, { 1: "unheard" }).whyKeptOut(3)).toBe("oneWay");
    expect(node.hello(3, { 1: "reachable" }).mayAdmit(3)).toBe(true);
  });

  it("ends on both sides when each node wrongly takes the path for one-way", () => {
    const node = new Node().missNodes([3]).hello(3).hello(3, { 1: "oneWay" });
    expect(node.reachability.verdicts.size).toBe(0);
    expect(node.reachability.hello(node.now).get(3)).toBe("refused");
  });

  it("lasts while another node hears the node, and then expires", () => {
    const node = new Node().missNodes([3]);
    for (let i = 0; i < 3; i++) node.pass(LIFETIME_MS - 1).hello(2, { 3: "refused" });
    expect(node.pass(LIFETIME_MS - 1).whyKeptOut(3)).toBe("unheard");
    expect(node.needsHellos).toBe(true);
    expect(node.pass(1).whyKeptOut(3)).toBeNull();
    expect(node.needsHellos).toBe(false);
  });

  it("is not renewed by a node that does not hear the node either", () => {
    const node = new Node().missNodes([3]);
    node.pass(LIFETIME_MS - 1).hello(2, { 3: "unheard" });
    expect(node.pass(1).reachability.verdicts.size).toBe(0);
  });

  it("is not kept about a node that nobody hears", () => {
    const node = new Node().missNodes([3], [3]);
    expect(node.mayAdmit(3)).toBe(true);
    expect(node.needsHellos).toBe(false);
  });

  it("about an unlisted node waits for its answer once it is listed", () => {
    const node = new Node();
    node.unlisted = [3];
    node.reachability.judgeUnlisted(3, node.now);
    expect(node.hello(3, { 1: "reachable" }).whyKeptOut(3)).toBe("unlisted");
    node.unlisted = [];
    expect(node.pass(1).whyKeptOut(3)).toBe("unheard");
    expect(node.hello(3, { 1: "reachable" }).mayAdmit(3)).toBe(true);
  });

  it.each([
    { afterMs: LIFETIME_MS / 2 - 1, verdicts: [] },
    { afterMs: LIFETIME_MS / 2, verdicts: ["oneWay"] },
  ])(
    "on a C node that answers, and excludes this node after $afterMs ms, is $verdicts",
    ({ afterMs, verdicts }) => {
      const node = new Node().enterGather([1, 2, 3]).join(3, { unlisted: null });
      node.pass(afterMs).join(3, { unlisted: null, failed: [1] });
      node.reachability.timedOut([3], node.now);
      expect([...node.reachability.verdicts.values()]).toEqual(verdicts);
    },
  );

  it("stays in the joins while its node is on the failed list, even if it ends meanwhile", () => {
    const node = new Node().missNodes([3]).enterGather([1, 2, 3]);
    node.gather = { ...node.gather, failed: node.exclusions };
    node.reachability.failedListSent(node.now);
    expect(node.join(3).whyKeptOut(3)).toBeNull();
    expect(node.reachability.joinReport(node.now).unheard).toEqual([3]);
    expect(node.install().reachability.joinReport(node.now).unheard).toEqual([]);
  });
});

describe("a report (spec totem 6.7)", () => {
  it.each(["unlisted", "oneWay"] as const)(
    "of %s keeps a node out, unless its author has failed",
    (status) => {
      const node = new Node().hello(2, { 3: status });
      expect(node.whyKeptOut(3)).toBe("reported");
      expect(node.fail(2).whyKeptOut(3)).toBeNull();
    },
  );

  it("never keeps a member out", () => {
    expect(new Node().hello(2, { 1: "unheard" }).mayAdmit(2)).toBe(true);
  });

  it("is implied by the lists of a join", () => {
    const node = new Node().join(3, { processors: [], failed: [1], unheard: [4], unlisted: [5] });
    expect(node.reportOf(3)).toEqual({ 1: "refused", 4: "unheard", 5: "unlisted" });
    expect(node.join(4, { ...FROM_C, processors: [4] }).reportOf(4)).toEqual({});
  });

  it("that has led to an exclusion outlasts an older join", () => {
    const node = proposing3()
      .join(2, { unheard: [3, 4] })
      .fail(3, 5);
    expect(node.join(2).reportOf(2)).toEqual({ 3: "unheard" });
    expect(node.join(2, { failed: [3] }).reportOf(2)).toEqual({});
  });

  it("is not to be had from a C member, which therefore decides who is proposed", () => {
    const node = new Node().join(2, FROM_C);
    expect(node.whyKeptOut(3)).toBe("leftToC");
    expect(node.enterGather([1, 2]).whyKeptOut(3)).toBeNull();
  });

  it.each([
    { from: 2, about: 3 },
    { from: 3, about: 2 },
  ])("of node $from keeps node 3 out until it is revoked or expires", ({ from, about }) => {
    const reported = () => new Node().hello(from, { [about]: "unheard" });
    expect(reported().whyKeptOut(3)).toBe("reported");
    expect(reported().needsHellos).toBe(true);
    expect(reported().hello(from).whyKeptOut(3)).toBeNull();
    expect(
      reported()
        .pass(LIFETIME_MS - 1)
        .whyKeptOut(3),
    ).toBe("reported");
    expect(reported().pass(LIFETIME_MS).whyKeptOut(3)).toBeNull();
  });

  it("of a refusal keeps its author out, but is not returned as a refusal, which would never end", () => {
    const node = new Node([1]).hello(3, { 1: "refused" });
    expect(node.mayAdmit(3)).toBe(false);
    expect(node.needsHellos).toBe(true);
    expect(node.reachability.hello(node.now).get(3)).toBe("reachable");
    expect(node.pass(LIFETIME_MS).mayAdmit(3)).toBe(true);
  });

  it("of a refusal lasts through its author's joins, until one proposes this node", () => {
    const node = new Node([1]).hello(3, { 1: "refused" });
    expect(node.join(3, { processors: [3, 4] }).mayAdmit(3)).toBe(false);
    expect(node.join(3, { processors: [1, 3, 4] }).mayAdmit(3)).toBe(true);
  });
});

describe("the exclusions (spec totem 6.7)", () => {
  const gathering = () => new Node().enterGather([1, 2, 3, 4]).join(2).join(3).join(4);

  it("follow a report only once its author has acted on it", () => {
    const node = gathering().join(3, { unheard: [4] });
    expect(node.exclusions).toEqual([]);
    expect(node.join(3, { unheard: [4], failed: [4] }).exclusions).toEqual([4]);
  });

  it("begin with the node that has the most broken paths, among all that are known", () => {
    const node = gathering().join(2, { unheard: [3] });
    expect(node.join(3, { unheard: [4], failed: [4] }).exclusions).toEqual([3]);
  });

  it("spare a member that sends no joins, since it may still be quorate", () => {
    const node = gathering().pass(JOINS_LOST_MS).join(4);
    expect(node.join(3, { unheard: [2], failed: [2] }).exclusions).toEqual([]);
  });

  it("adopt the failed list of our node from another ring, but not that of a C node", () => {
    expect(gathering().join(3, { failed: [4] }).exclusions).toEqual([4]);
    expect(gathering().join(3, { failed: [4], unlisted: null }).exclusions).toEqual([]);
  });

  it("keep a member that such a list has, and drop the list's author", () => {
    expect(gathering().join(3, { failed: [2] }).exclusions).toEqual([3]);
  });

  it("include the silent nodes that continue without this one", () => {
    const node = gathering().pass(JOINS_LOST_MS).join(4);
    expect(node.join(3, { failed: [1] }).exclusions).toEqual([2]);
  });

  it("include a node that excludes this one during COMMIT, where Totem ignores its join", () => {
    const node = gathering();
    node.state = "commit";
    expect(node.join(3, { failed: [1] }).exclusions).toEqual([3]);
  });
});

describe("a join that excludes this node (spec totem 6.7)", () => {
  const WITHOUT_1 = { processors: [1, 2, 3, 4], failed: [1] };
  const gathering = (members: number[]) => new Node(members).enterGather([1, 2, 3, 4]);

  it("counts as a refusal by all that it proposes, and keeps their reports", () => {
    const node = new Node([1]).hello(2, { 5: "unheard" }).hello(4, { 1: "unheard" }).join(3, WITHOUT_1);
    expect(node.reportOf(2)).toEqual({ 1: "refused", 5: "unheard" });
    expect(node.reportOf(4)).toEqual({ 1: "unheard" });
  });

  it("excludes nobody if it arrives in OPERATIONAL, or from a failed node", () => {
    expect(new Node().join(3, WITHOUT_1).exclusions).toEqual([]);
    expect(gathering([1, 2]).fail(3).join(3, WITHOUT_1).exclusions).toEqual([]);
  });

  it.each([
    { sender: "a healthy member", members: [1, 2, 3], unstable: [], excluded: [2, 3, 4] },
    { sender: "an unstable member", members: [1, 2, 3], unstable: [3], excluded: [3, 4] },
    { sender: "a newcomer", members: [1, 2], unstable: [], excluded: [3, 4] },
  ])("from $sender excludes $excluded, while member 2 answers probes", ({ members, unstable, excluded }) => {
    const node = gathering(members);
    node.state = "commit";
    node.unstable = unstable;
    node.answering = [2, 3, 4];
    expect(node.join(3, WITHOUT_1).exclusions).toEqual(excluded);
  });

  it("does not speak for a member that answers probes, if its ring would have no quorum", () => {
    const node = gathering([1, 2, 3]);
    node.state = "commit";
    node.answering = [2];
    expect(node.join(3, { processors: [1, 2, 3], failed: [1] }).exclusions).toEqual([3]);
  });
});

describe("a new ring (spec totem 6.7)", () => {
  it("admits a node with which a merge has failed only when its late joins have arrived", () => {
    const node = new Node([1, 2])
      .enterGather([1, 2, 3, 4])
      .join(2)
      .join(3)
      .join(5)
      .fail(2, 3, 4)
      .install([1]);
    const keptOut = () => [2, 3, 4, 5].filter((id) => !node.reachability.mayAdmit(id, node.now));
    node.pass(LIFETIME_MS / 8 - 1);
    expect(keptOut()).toEqual([3]);
    node.pass(1);
    expect(keptOut()).toEqual([]);
  });

  it("ends the verdicts on its members, and their reports about each other", () => {
    const node = proposing3()
      .timeOut(3)
      .join(2, { unheard: [3, 5] })
      .hello(4, { 3: "unheard" })
      .install([1, 2, 3]);
    expect(node.verdicts).toEqual({});
    expect(node.reportOf(2)).toEqual({ 5: "unheard" });
    expect(node.reportOf(4)).toEqual({ 3: "unheard" });
  });

  it("forgets a node that has left, but not one that is heard here", () => {
    const oneWay = () =>
      proposing3()
        .hello(3)
        .timeOut(3)
        .join(2, { unheard: [3] });
    expect(oneWay().install().verdicts).toEqual({ 3: "oneWay" });
    expect(oneWay().hearLeave(3).install().verdicts).toEqual({});
  });

  it("with a C member forgets an unheard member, but not a newcomer, which C may hear", () => {
    const node = new Node([1, 2, 3]).enterGather([1, 2, 3, 4]).join(2, FROM_C).timeOut(3, 4);
    expect(node.install([1, 2]).verdicts).toEqual({ 4: "unheard" });
  });

  it("remembers an unheard node that a reachable one prefers to this node", () => {
    expect(
      proposing3()
        .join(2, { failed: [1] })
        .timeOut(3)
        .install([1]).verdicts,
    ).toEqual({ 3: "unheard" });
    expect(proposing3().timeOut(3).install([1]).verdicts).toEqual({});
    const oneWay = proposing3()
      .join(2, { failed: [1], unheard: [1] })
      .timeOut(2, 3);
    expect(oneWay.install([1]).verdicts).toEqual({ 2: "oneWay" });
  });
});

describe("a node tells the others (spec totem 6.7)", () => {
  it("in a hello its members, its verdicts, and the nodes that it has heard within a lifetime", () => {
    const node = new Node().hello(5).missNodes([3]).hello(4);
    expect(node.nextHello).toEqual({ 2: "member", 3: "unheard", 4: "reachable" });
  });

  it("in a join its verdicts, and as unlisted only what still is", () => {
    const node = new Node().missNodes([3]).unlist(4).unlist(5);
    node.unlisted = [3, 5];
    expect(node.sendJoin()).toEqual({ unheard: [3, 4], unlisted: [5] });
  });

  it("which nodes of an adopted failed list it does not hear, unless they have left", () => {
    const node = proposing3().join(3).pass(LIFETIME_MS).hearLeave(5).fail(1, 3, 4, 5);
    expect(node.sendJoin().unheard).toEqual([4]);
  });

  it("that a failed node was behind a one-way path, even after its answer", () => {
    const node = proposing3().hello(3).timeOut(3);
    node.sendJoin();
    expect(node.join(3).sendJoin().unheard).toEqual([3]);
  });

  it("a proposal, if they are ours, do not answer and send no hellos", () => {
    const node = new Node().join(2).join(3).join(4, FROM_C).join(5).hello(5, { 1: "unheard" });
    node.pass(1).enterGather([1, 2, 3, 4, 5]).timeOut(3, 4, 5);
    expect(node.reachability.peersNeedingProposal).toEqual([3]);
  });
});

describe("the record of a node (spec totem 6.7)", () => {
  it.each([
    { member: "has restarted", ringSequence: 12, processors: [2], isFalse: true },
    { member: "has only attempted a later ring", ringSequence: 12, processors: [1, 2, 3, 4], isFalse: false },
    { member: "is still in this ring", ringSequence: 8, processors: [2], isFalse: false },
    { member: "has a delayed join", ringSequence: 4, processors: [2], isFalse: false },
  ])("shows whether to distrust a member that $member", ({ ringSequence, processors, isFalse }) => {
    const node = new Node([1, 2, 3, 4])
      .enterGather([1, 2, 3, 4])
      .join(3)
      .join(2, { ringSequence, processors })
      .join(2, { failed: [3] });
    expect(node.exclusions.includes(2)).toBe(isFalse);
  });

  it("is dropped when more nodes are heard than two rings can have, unless it is a member", () => {
    const { reachability, now } = new Node();
    const lastId = 1 + 2 * PROCESSOR_COUNT_MAX;
    for (let id = 2; id <= lastId; id++) reachability.heard(id, 4, now);
    expect(reachability.observe(3).isHeard(now)).toBe(true);
    reachability.heard(lastId + 1, 4, now);
    expect(reachability.observe(3).isHeard(now)).toBe(false);
    expect(reachability.observe(2).isHeard(now)).toBe(true);
  });
});

it("an ignored node that was one of ours can be found to run C", () => {
  const { reachability, now } = new Node().join(3);
  reachability.foundToRunC(3, now);
  expect(reachability.observe(3).kind).toBe("c");
});

describe("a node that was a suspect when it was excluded (spec totem 6.8)", () => {
  const pair = { members: [1, 2] };
  function returned(join = joinOf(3)): Reachability {
    const reachability = new Reachability(1);
    reachability.installed([1, 2], situation(), [3]);
    reachability.joinReceived(join, situation(pair));
    return reachability;
  }

  it.each([
    ["is on probation", pair, "probation"],
    ["is admitted by a ring without quorum", { members: [1] }, null],
    ["is admitted while a ring forms", { ...pair, state: "gather" }, null],
    ["is admitted with quarantines off", { ...pair, quarantineMs: 0 }, null],
  ] as const)("%s", (_, facts, reason) => {
    expect(returned().whyKeptOut(3, situation(facts))).toBe(reason);
  });

  it("is on probation even if none of its joins has ever arrived", () => {
    const reachability = new Reachability(1);
    reachability.installed([1, 2], situation(), [3]);
    reachability.heard(3, 4, situation(pair));
    expect(reachability.whyKeptOut(3, situation(pair))).toBe("probation");
  });

  it("is admitted if it runs C, which answers no probes", () => {
    expect(returned(joinOf(3, { unlisted: null })).mayAdmit(3, situation(pair))).toBe(true);
  });

  it.each([
    [LIFETIME_MS, "probation"],
    [LIFETIME_MS + 1, "oneWay"],
  ])("and answers no probe, %i ms after it has shown that it hears this node, counts as %s", (ms, reason) => {
    const reachability = returned(joinOf(3, { processors: [1, 3] }));
    for (let i = 0; i < 5; i++) reachability.observe(3).probation!.nextProbe(i);
    const now = situation({ ...pair, nowMs: START_MS + ms });
    reachability.heard(3, 4, now);
    expect(reachability.whyKeptOut(3, now)).toBe(reason);
  });

  it.each([
    [10, null],
    [11, "probation"],
  ])("and answers twenty probes after losing %i, counts as %s", (lost, reason) => {
    const reachability = returned();
    const probation = reachability.observe(3).probation!;
    for (let i = 0; i <= lost + 20; i++) {
      probation.nextProbe(i);
      if (i === 0 || i > lost) probation.takeAnswer(i);
    }
    expect(reachability.whyKeptOut(3, situation(pair))).toBe(reason);
  });

  it.each([
    { failed: [2], silentMs: 1499, needed: [3] },
    { failed: [2], silentMs: 1500, needed: [] },
    { failed: [], silentMs: 0, needed: [] },
  ])("is needed if quorum is at stake and it was just heard: %j", ({ failed, silentMs, needed }) => {
    const reachability = returned();
    const now = situation({ ...pair, state: "gather", gather: { failed }, nowMs: START_MS + silentMs });
    reachability.heard(2, 8, now);
    expect(reachability.neededFromProbation(now)).toEqual(needed);
  });

  it.each([
    [pair, 8, true],
    [pair, 4, false],
    [{ ...pair, state: "gather" }, 8, false],
    [{ members: [1, 2, 3] }, 8, false],
  ] as const)("has its join forgotten once it is in a later ring: %j, %i", (facts, sequence, isForgotten) => {
    const reachability = returned();
    reachability.heard(3, sequence, situation(facts));
    expect(reachability.observe(3).attempt.join === null).toBe(isForgotten);
  });

  it("stays on probation through later rings, until it has been a member", () => {
    const reachability = returned();
    reachability.installed([1, 2], situation(pair));
    expect(reachability.mayAdmit(3, situation(pair))).toBe(false);
    reachability.installed([1, 2, 3], situation(pair), [3]);
    expect(reachability.mayAdmit(3, situation(pair))).toBe(true);
  });
});
