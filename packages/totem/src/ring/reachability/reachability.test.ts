import { describe, expect, it } from "vitest";
import type { Join } from "../../wire/join.ts";
import type { PeerStatus } from "../../wire/merge-detect.ts";
import { Reachability } from "./reachability.ts";
import type { Situation } from "./situation.ts";

const LIFETIME_MS = 4000;
const JOINS_LOST_MS = 200;

/** Node 1, in a ring with node 2 unless other members are given. */
class Node {
  readonly reachability = new Reachability(1);
  nowMs = 100_000;
  state: Situation["state"] = "operational";
  unlisted: readonly number[] = [];
  gather: Situation["gather"];

  constructor(public members = [1, 2]) {
    this.gather = {
      processors: members,
      failed: [],
      leavers: new Set(),
      startedMs: 0,
      changedMs: 0,
      lastTokenMs: 0,
    };
  }

  get now(): Situation {
    const { nowMs, state, members, gather } = this;
    return {
      ...{ nowMs, state, members, gather, ringSequence: 8, lifetimeMs: LIFETIME_MS },
      joinsSinceMs: nowMs - JOINS_LOST_MS,
      isGatherNew: false,
      peers: [2, 3, 4, 5],
      wouldBeQuorate: (ids) => ids.length > 2,
      isSuspect: () => false,
      isAnswering: () => false,
      failoverMs: 2 * LIFETIME_MS,
      quarantineMs: 25_000,
      isListed: (id) => !this.unlisted.includes(id),
    };
  }

  hello(from: number, statuses: Record<number, PeerStatus> = {}): this {
    if (!this.members.includes(from)) this.reachability.heard(from, 4, this.now);
    const report = new Map(Object.entries(statuses).map(([id, status]) => [Number(id), status]));
    this.reachability.helloReceived(from, report, this.now);
    return this;
  }

  join(systemFrom: number, fields: Partial<Join> = {}): this {
    const { processors } = this.gather;
    const ringSequence = this.members.includes(systemFrom) ? 8 : 4;
    const join = {
      systemFrom,
      leave: false,
      processors,
      failed: [],
      ringSequence,
      unlisted: [],
      unheard: [],
    };
    this.reachability.joinReceived({ ...join, ...fields }, this.now);
    return this;
  }

  enterGather(processors: readonly number[]): this {
    this.state = "gather";
    this.gather = { ...this.gather, processors, failed: [], startedMs: this.nowMs, changedMs: this.nowMs };
    return this;
  }

  install(): this {
    this.reachability.installed(this.members, this.now);
    this.state = "operational";
    this.gather = { ...this.gather, processors: this.members, failed: [] };
    return this;
  }

  /** Tries in vain to form a ring with nodes that it does not hear. Node 2 names `unheardBy2` in its last join. */
  missNodes(ids: readonly number[], unheardBy2: readonly number[] = []): this {
    this.enterGather([...this.members, ...ids]).pass(LIFETIME_MS);
    this.gather = { ...this.gather, failed: ids };
    this.reachability.timedOut(ids, this.now);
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

  get exclusions(): readonly number[] {
    return this.reachability.exclusions(this.now);
  }

  get needsHellos(): boolean {
    return this.reachability.needsHellos(this.now);
  }
}

describe("a verdict (spec totem 6.7)", () => {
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
    expect([node.mayAdmit(3), node.needsHellos]).toEqual([true, false]);
  });

  it("about an unlisted node waits for its answer once it is listed", () => {
    const node = new Node();
    node.unlisted = [3];
    node.reachability.notListed(3, node.now);
    expect(node.hello(3, { 1: "reachable" }).whyKeptOut(3)).toBe("unlisted");
    node.unlisted = [];
    expect(node.pass(1).whyKeptOut(3)).toBe("unheard");
    expect(node.hello(3, { 1: "reachable" }).mayAdmit(3)).toBe(true);
  });

  it.each([
    { afterMs: 100, verdicts: [] },
    { afterMs: LIFETIME_MS, verdicts: ["oneWay"] },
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
  it.each([
    { from: 2, about: 3 },
    { from: 3, about: 2 },
  ])("of node $from keeps node 3 out until it is withdrawn or expires", ({ from, about }) => {
    const reported = () => new Node().hello(from, { [about]: "unheard" });
    expect([reported().whyKeptOut(3), reported().needsHellos]).toEqual(["reported", true]);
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
    expect([node.mayAdmit(3), node.needsHellos]).toEqual([false, true]);
    expect(node.reachability.hello(node.now).get(3)).toBe("reachable");
    expect(node.pass(LIFETIME_MS).mayAdmit(3)).toBe(true);
  });

  it("of a refusal lasts through its author's joins, until one proposes this node", () => {
    const node = new Node([1]).hello(3, { 1: "refused" });
    expect(node.join(3, { processors: [3, 4] }).mayAdmit(3)).toBe(false);
    expect(node.join(3, { processors: [1, 3, 4] }).mayAdmit(3)).toBe(true);
  });
});

describe("a path that comes back (spec totem 6.7)", () => {
  const afterFirstPath = () => new Node().missNodes([3, 4]).hello(3, { 1: "reachable", 4: "member" });

  it("waits for the other paths to the same ring", () => {
    const node = afterFirstPath();
    expect(node.whyKeptOut(3)).toBe("holdDown");
    expect(node.hello(4, { 1: "reachable" }).whyKeptOut(3)).toBeNull();
  });

  it("waits for half a lifetime at most", () => {
    expect(
      afterFirstPath()
        .pass(LIFETIME_MS / 2)
        .whyKeptOut(3),
    ).toBeNull();
  });

  it("does not wait for a node of a third ring", () => {
    expect(new Node().missNodes([3, 4]).hello(3, { 1: "reachable" }).whyKeptOut(3)).toBeNull();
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

  it("include all candidates that stay in their ring and refuse this node, after a quarter of a lifetime", () => {
    const node = new Node([1]).enterGather([1, 3, 4]).pass(LIFETIME_MS / 4);
    expect(node.hello(3, { 1: "refused" }).hello(4, { 1: "refused" }).exclusions).toEqual([]);
    expect(node.pass(1).hello(3, { 1: "refused" }).exclusions).toEqual([3, 4]);
  });
});
