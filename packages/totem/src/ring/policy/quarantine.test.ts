import { describe, expect, it } from "vitest";
import {
  accuse,
  byNodeId,
  FAILOVER_MS,
  type Facts,
  joinOf,
  opinion,
  probe,
  START_MS,
  situation,
} from "../../../test/situation.ts";
import type { Opinion } from "../../wire/stability-probe.ts";
import { Peer } from "./peer.ts";
import { Quarantine } from "./quarantine.ts";

const FIVE_NODES = { peers: [2, 3, 4, 5] };
const C = { kind: "c" } as const;
const SUSPECT = opinion({ misses: 5, isSuspect: true });
const OPPOSED = opinion({ isOpposed: true });
const IGNORED = opinion({ isIgnored: true });
const ACCUSED = opinion({ accusation: "stalls", isOpposed: true });
const QUARANTINED = opinion({ isOpposed: true, quarantine: "stalls", isIgnored: true });

/**
 * The quarantine logic of node 1, in a cluster of three by default. The node decides again which peers to ignore after
 * each event.
 */
class Node {
  readonly #peers = new Map<number, Peer>();
  readonly quarantine = new Quarantine(1, (id) => this.#peers.get(id) ?? new Peer("ours"));
  hasNews = false;

  constructor(private facts: Facts = {}) {}

  get now() {
    return situation(this.facts);
  }

  decide(changes: Facts = {}): this {
    this.facts = { ...this.facts, ...changes };
    this.hasNews = this.quarantine.decide(this.now);
    return this;
  }

  observe(id: number, fields: Partial<Peer>): this {
    this.#peers.set(id, Object.assign(new Peer("ours"), fields));
    return this.decide();
  }

  hear(author: number, opinions: Record<number, Opinion>): this {
    this.quarantine.opinionsReceived(author, byNodeId(opinions), this.now.nowMs);
    return this.decide();
  }

  probe(count: number, silent: readonly number[]): this {
    probe(this.quarantine.blame, count, silent, this.now);
    return this.decide();
  }

  accuse(id: number): this {
    accuse(this.quarantine.blame, id, this.now);
    return this.decide();
  }

  split(from: readonly number[]): this {
    this.probe(1, from)
      .probe(1, [])
      .probe(7, from)
      .quarantine.split.review(3 * FAILOVER_MS, this.now);
    return this.decide();
  }

  commit(members: readonly number[]): this {
    this.quarantine.committed(members);
    return this.decide();
  }

  install(members: readonly number[]): this {
    this.quarantine.installed(members, this.now);
    return this.decide({ members });
  }

  get separations() {
    return Object.fromEntries(this.quarantine.separations);
  }

  get ignored() {
    return [...this.quarantine.separations.keys()];
  }

  get opinions() {
    return Object.fromEntries(this.quarantine.opinions);
  }

  get exclusions() {
    return this.quarantine.exclusions(this.now);
  }

  get needsProbes() {
    return this.quarantine.needsProbes(this.now);
  }
}

const quarantining3 = (facts: Facts = {}) => new Node(facts).accuse(3).hear(2, { 3: OPPOSED });

describe("a quarantine (spec totem 6.8)", () => {
  it("begins when a majority opposes an accused node", () => {
    const node = new Node().accuse(3);
    expect(node.hear(2, { 3: SUSPECT }).separations).toEqual({});
    expect(node.hear(2, { 3: OPPOSED }).separations).toEqual({
      3: { kind: "quarantined", harm: "stalls" },
    });
  });

  it("may rest on the accusation of another node, and ends with it", () => {
    const node = new Node().hear(2, { 3: ACCUSED });
    expect(node.ignored).toEqual([3]);
    expect(node.hear(2, { 3: OPPOSED }).ignored).toEqual([]);
  });

  it("does not rest on the accusation of a suspect", () => {
    expect(new Node().probe(5, [2]).hear(2, { 3: ACCUSED }).opinions).toEqual({ 2: SUSPECT });
  });

  it("does not break up a quorate ring for a node outside it", () => {
    expect(new Node({ members: [1, 3] }).hear(2, { 3: ACCUSED }).opinions).toEqual({});
  });

  it("does not rest on what others thought before a ring with the node was agreed on", () => {
    const node = new Node().hear(2, { 1: IGNORED, 3: ACCUSED }).commit([1, 2, 3]);
    expect(node.accuse(3).ignored).toEqual([]);
    expect(node.quarantine.isIgnoredBy(2, node.now)).toBe(false);
    const witness = new Node(FIVE_NODES).hear(4, { 2: SUSPECT }).commit([1, 2, 3, 4, 5]);
    expect(witness.hear(2, { 3: ACCUSED }).hear(3, { 2: ACCUSED }).opinions).toEqual({ 3: OPPOSED });
  });

  it("needs new harm once a ring with the node has been agreed on", () => {
    const node = new Node().accuse(3).hear(2, { 3: ACCUSED });
    expect(node.commit([1, 2]).ignored).toEqual([3]);
    expect(node.commit([1, 3]).opinions).toEqual({});
  });

  it("is not steered by the suspicions of an accused node", () => {
    const node = new Node(FIVE_NODES).accuse(5).hear(5, { 2: SUSPECT });
    node.hear(2, { 3: ACCUSED }).hear(3, { 2: ACCUSED });
    expect([...node.quarantine.opinions.keys()]).toEqual([3, 5]);
  });

  it("is not reversed when the node accuses its accuser", () => {
    expect(new Node().hear(3, { 2: ACCUSED }).hear(2, { 3: ACCUSED }).ignored).toEqual([2]);
  });

  it("needs more than half of the nodes, even if fewer are quorate", () => {
    const node = quarantining3({ peers: [2, 3, 4], wouldBeQuorate: () => true });
    expect(node.ignored).toEqual([]);
    expect(node.hear(4, { 3: OPPOSED }).ignored).toEqual([3]);
  });

  it("does not count an opponent that is itself opposed", () => {
    const node = quarantining3(FIVE_NODES).hear(4, { 3: OPPOSED });
    expect(node.ignored).toEqual([3]);
    expect(node.accuse(4).ignored).toEqual([]);
  });

  it("ends when the node's votes are needed", () => {
    expect(quarantining3().decide({ wouldBeQuorate: (ids) => ids.includes(3) }).ignored).toEqual([]);
  });

  it("ends when a needed opponent fails, leaves the ring or is no longer listed", () => {
    expect(quarantining3().decide({ gather: { failed: [2] } }).ignored).toEqual([]);
    expect(quarantining3().install([1]).ignored).toEqual([]);
    expect(quarantining3().decide({ peers: [3, 4] }).ignored).toEqual([]);
  });

  it("ends when a needed opponent is silent, but only once the ring has ended", () => {
    const node = quarantining3().probe(5, [2, 3]);
    expect(node.ignored).toEqual([3]);
    expect(node.decide({ state: "gather" }).ignored).toEqual([]);
    expect(node.probe(1, [3]).ignored).toEqual([3]);
  });

  it("ends when that opponent's opinion is one failover old", () => {
    const node = quarantining3().install([1, 2]);
    expect(node.decide({ nowMs: START_MS + FAILOVER_MS - 1 }).ignored).toEqual([3]);
    expect(node.decide({ nowMs: START_MS + FAILOVER_MS }).ignored).toEqual([]);
  });

  it("is prevented by a C member, but not by a C node outside the ring", () => {
    const node = quarantining3(FIVE_NODES).hear(4, { 3: OPPOSED }).observe(5, C);
    expect(node.ignored).toEqual([]);
    expect(node.install([1, 2, 3, 4]).ignored).toEqual([3]);
  });

  it("may keep a C node out", () => {
    expect(quarantining3().observe(3, { kind: "c" }).ignored).toEqual([3]);
  });
});

it("rates a node by the latest misses here and at other nodes, also after a pardon (spec totem 6.8)", () => {
  const node = new Node();
  const ratingOf3 = () => node.quarantine.instabilityOf(3, node.now.peers);
  expect(ratingOf3()).toBe(0);
  node.probe(4, [3]);
  expect(ratingOf3()).toBe(2);
  node.quarantine.opinionsReceived(2, byNodeId({ 3: opinion({ misses: 6 }) }), START_MS);
  expect(ratingOf3()).toBe(5);
  node.commit([1, 2, 3]).decide();
  expect(ratingOf3()).toBe(5);
});

it("rates a quarantined node highest, but not one that quarantines this node (spec totem 6.8)", () => {
  expect(quarantining3().quarantine.instabilityOf(3, [2, 3])).toBe(32);
  expect(new Node().hear(3, { 1: QUARANTINED }).quarantine.instabilityOf(3, [2, 3])).toBe(0);
});

it("reports no misses of an outage that is over, although the node remains a suspect (spec totem 6.8)", () => {
  expect(new Node().probe(5, [3]).probe(3, []).opinions).toEqual({ 3: opinion({ isSuspect: true }) });
});

describe("an accusation of partition (spec totem 6.8)", () => {
  const inquorate = () => new Node({ peers: [2, 3, 4], members: [1, 2] });
  const due = { nowMs: START_MS + FAILOVER_MS / 4 };
  const PARTITIONED = opinion({ ...SUSPECT, accusation: "partition", isOpposed: true });

  it("is made of a suspect that is down, after a quarter of a failover without quorum", () => {
    const node = inquorate().probe(5, [4]);
    expect(node.decide({ nowMs: due.nowMs - 1 }).opinions).toEqual({ 4: SUSPECT });
    expect(node.decide(due).opinions).toEqual({ 4: PARTITIONED });
  });

  it("ends with quorum, or with an answer", () => {
    expect(inquorate().probe(5, [4]).decide(due).install([1, 2, 3]).opinions).toEqual({ 4: SUSPECT });
    expect(inquorate().probe(5, [4]).decide(due).probe(1, []).opinions).toEqual({ 4: SUSPECT });
  });

  it("is not made by a node that reaches no majority", () => {
    const missed = opinion({ misses: 5 });
    expect(inquorate().probe(5, [3, 4]).decide(due).opinions).toEqual({ 3: missed, 4: missed });
  });

  it("is followed only by a node without quorum", () => {
    const node = inquorate().hear(3, { 4: PARTITIONED });
    expect(node.opinions).toEqual({ 4: OPPOSED });
    expect(node.install([1, 3, 4]).opinions).toEqual({});
  });
});

describe("a node that is kept out (spec totem 6.8)", () => {
  it("ignores the nodes that have told it, also in its next ring, and says so", () => {
    const node = new Node().hear(2, { 1: QUARANTINED }).hear(3, { 1: OPPOSED }).install([1]);
    expect(node.separations).toEqual({ 2: { kind: "quarantinedBy", harm: "stalls" } });
    expect(node.opinions).toEqual({ 2: IGNORED });
  });

  it("knows for one failover which nodes ignore it", () => {
    const { quarantine } = new Node(FIVE_NODES).hear(2, { 1: IGNORED }).hear(3, { 1: OPPOSED }).hear(4, {});
    const ignoringAfter = (ms: number) =>
      FIVE_NODES.peers.filter((id) => quarantine.isIgnoredBy(id, situation({ nowMs: START_MS + ms })));
    expect(ignoringAfter(FAILOVER_MS - 1)).toEqual([2]);
    expect(ignoringAfter(FAILOVER_MS)).toEqual([]);
  });

  it("is not pardoned by its own ring of one", () => {
    expect(new Node().hear(2, { 1: QUARANTINED }).commit([1]).ignored).toEqual([2]);
  });

  it("gives up a split once a majority has decided", () => {
    const node = new Node({ peers: [2, 3, 4] }).split([2, 3]);
    const split = { kind: "split", harm: "stalls" };
    expect(node.separations).toEqual({ 2: split, 3: split });
    expect(node.hear(2, { 1: QUARANTINED }).hear(2, {}).separations).toEqual({});
  });

  it("splits in a cluster with a C node only if that is the only peer", () => {
    expect(new Node({ peers: [2, 3, 4] }).observe(2, C).split([3, 4]).ignored).toEqual([]);
    expect(new Node({ peers: [2] }).observe(2, C).split([2]).ignored).toEqual([2]);
  });

  it("ignores all nodes during its self-quarantine from a ring of C nodes", () => {
    const node = new Node({ members: [1] });
    node.quarantine.selfQuarantine.cJoinReceived(
      joinOf(2, { processors: [1, 2, 3], failed: [1] }),
      situation(),
    );
    node.decide();
    const withdrawn = { kind: "withdrawn", harm: "partition" };
    expect(node.separations).toEqual({ 2: withdrawn, 3: withdrawn });
  });

  it("asserts that it does not ignore itself", () => {
    expect(() => new Node({ peers: [1] }).split([1])).toThrow("ignores itself");
  });
});

describe("a node excludes without a timeout (spec totem 6.8)", () => {
  it("a quarantined member only when that ignores it too", () => {
    const node = quarantining3();
    expect(node.exclusions).toEqual([]);
    expect(node.decide({ wouldBeQuorate: () => true }).hear(3, { 1: SUSPECT }).exclusions).toEqual([]);
    expect(node.hear(3, { 1: IGNORED }).exclusions).toEqual([3]);
  });

  it("a quarantined candidate from outside the ring, once", () => {
    const node = quarantining3({ members: [1, 2], gather: { processors: [1, 2, 3] } });
    expect(node.exclusions).toEqual([3]);
    expect(node.decide({ gather: { processors: [1, 2, 3], failed: [3] } }).exclusions).toEqual([]);
  });

  it("no candidate from outside the ring that has yet to say that the quarantine is over", () => {
    const node = new Node({ members: [1], gather: { processors: [1, 2, 3] } });
    expect(node.hear(2, { 1: QUARANTINED }).exclusions).toEqual([]);
  });

  it("all others when a member has quarantined it", () => {
    expect(new Node().hear(2, { 1: QUARANTINED }).exclusions).toEqual([2, 3]);
    expect(new Node({ members: [1, 3] }).hear(2, { 1: QUARANTINED }).exclusions).toEqual([]);
  });

  it.each([
    { quorateAlone: [], excluded: [2] },
    { quorateAlone: [2], excluded: [2] },
    { quorateAlone: [1, 2], excluded: [2] },
    { quorateAlone: [1], excluded: [] },
  ])("$excluded in a split of two, if $quorateAlone would be quorate alone", ({ quorateAlone, excluded }) => {
    const node = new Node({
      peers: [2],
      wouldBeQuorate: (ids) => quorateAlone.some((id) => ids.includes(id)),
    });
    expect(node.split([2]).exclusions).toEqual(excluded);
  });
});

describe("opinions (spec totem 6.8)", () => {
  it("tell each step towards a quarantine, at once and once", () => {
    const node = new Node().accuse(3);
    const accused = opinion({ accusation: "stalls", isOpposed: true });
    expect(node.opinions).toEqual({ 3: accused });
    expect(node.hasNews).toBe(true);
    expect(node.decide().hasNews).toBe(false);
    node.hear(2, { 3: OPPOSED });
    expect(node.opinions).toEqual({ 3: { ...accused, quarantine: "stalls", isIgnored: true } });
    expect(node.hasNews).toBe(true);
  });

  it.each<Partial<Opinion>>([
    { accusation: "stalls" },
    { isOpposed: true },
    { quarantine: "stalls" },
    { isIgnored: true },
  ])("call for a decision when %j comes or goes, but not for a suspicion", (fields) => {
    const { quarantine } = new Node();
    const isNews = (opinions: Record<number, Opinion>) =>
      quarantine.opinionsReceived(2, byNodeId(opinions), START_MS);
    expect(isNews({ 1: SUSPECT, 3: opinion(fields) })).toBe(true);
    expect(isNews({ 3: opinion(fields) })).toBe(false);
    expect(isNews({})).toBe(true);
  });
});

describe("probes continue without a stall (spec totem 6.8)", () => {
  it("not for a mere suspect, or for a lack of quorum alone", () => {
    expect(new Node().probe(4, [3]).needsProbes).toBe(false);
    expect(new Node().install([1]).needsProbes).toBe(false);
  });

  it("while a node has a penalty, or is opposed or ignored", () => {
    const node = new Node().probe(9, [3]);
    node.quarantine.blame.endInterval({ excessMs: 1, deliveredMs: 0 }, node.now);
    expect(node.decide().needsProbes).toBe(true);
    expect(new Node(FIVE_NODES).hear(2, { 3: ACCUSED }).needsProbes).toBe(true);
    expect(new Node().hear(2, { 1: QUARANTINED }).needsProbes).toBe(true);
  });

  it.each<Partial<Peer> & { path: string }>([
    { path: "is unheard", state: { name: "unheard", untilMs: Infinity } },
    { path: "is behind a one-way path", state: { name: "oneWay", untilMs: Infinity } },
    { path: "does not hear this one", report: byNodeId({ 1: "unheard" }) },
  ])("while quorum is lacking and a node $path", (peer) => {
    const node = new Node().observe(3, peer);
    expect(node.needsProbes).toBe(false);
    expect(node.install([1]).needsProbes).toBe(true);
  });
});

it("a path is bad when either end has 8 misses on it (spec totem 6.7)", () => {
  const node = new Node().probe(7, [3]).hear(2, { 3: opinion({ misses: 8 }) });
  expect(node.quarantine.isBadPath(3, 2)).toBe(true);
  expect(node.quarantine.isBadPath(1, 3)).toBe(false);
  expect(node.probe(1, [3]).quarantine.isBadPath(1, 3)).toBe(true);
});
