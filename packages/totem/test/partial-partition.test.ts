import { assert, describe, expect, it } from "vitest";
import { VirtualNetwork, type VirtualNode } from "../src/testing/virtual-network.ts";

/** Starts a node for each key of `lists`, with the value as its member list. */
function cluster(lists: Readonly<Record<number, readonly number[]>>, seed = 1): VirtualNetwork {
  const network = new VirtualNetwork(seed);
  for (const [id, listed] of Object.entries(lists)) network.add(Number(id), listed).start();
  return network;
}

function rings(node: VirtualNode): number {
  return node.changes.filter(({ kind }) => kind === "regular").length;
}

const warnings = (node: VirtualNode) => node.logs.filter((line) => line.startsWith("warning"));

describe("a node that one member does not list (spec totem 6.7)", () => {
  it("is excluded, the ring continues, and the logs name the node whose list differs", {
    tags: "slow",
  }, () => {
    for (const { id, knows, lacks } of [
      { id: 3, knows: 1, lacks: 2 },
      { id: 1, knows: 2, lacks: 3 },
    ]) {
      const all = [id, knows, lacks];
      const network = cluster({ [knows]: all, [lacks]: [knows, lacks] });
      const first = network.nodes.get(knows)!;
      const second = network.nodes.get(lacks)!;
      network.runUntil(() => network.isRing([knows, lacks]));
      const before = rings(first);
      const third = network.add(id, all);
      third.start();
      network.run(60_000);
      expect(network.isRing([knows, lacks])).toBe(true);
      expect(rings(first) - before).toBeLessThanOrEqual(2);
      expect(warnings(first)).toEqual([
        `warning Node ${id} cannot join: it is not in the nodelist of node ${lacks}. Add node ${id} to that nodelist and reload the configuration.`,
      ]);
      expect(warnings(second)).toEqual([
        `warning Node ${id} cannot join: it is not in the nodelist of this node. Add node ${id} to this node's nodelist and reload the configuration.`,
      ]);
      second.memberIds = all;
      network.runUntil(() => network.isRing(all), 5_000, "a ring of three after the reload");
    }
  });

  it("is excluded even if the others have a ring with it, and joins when its own list is fixed", {
    tags: "slow",
  }, () => {
    const network = cluster({ 1: [1, 2, 3], 3: [1, 2, 3] });
    network.runUntil(() => network.isRing([1, 3]));
    const first = network.nodes.get(1)!;
    const before = rings(first);
    const second = network.add(2, [1, 2]);
    second.start();
    network.run(60_000);
    expect(network.isRing([1, 3])).toBe(true);
    expect(rings(first) - before).toBeLessThanOrEqual(2);
    second.memberIds = [1, 2, 3];
    network.runUntil(() => network.isRing([1, 2, 3]), 5_000, "a ring of three");
  });

  it("joins whichever list is changed first, and whenever it starts", { tags: "slow" }, () => {
    for (let seed = 1; seed <= 40; seed++) {
      const network = cluster({ 1: [1, 2, 4], 2: [1, 2, 4], 4: [1, 2, 4] }, seed);
      network.runUntil(() => network.isRing([1, 2, 4]));
      const all = [1, 2, 3, 4];
      const third = network.add(3, all);
      const steps = [1, 2, 4].map((id) => () => {
        network.nodes.get(id)!.memberIds = all;
      });
      steps.push(() => third.start());
      steps.sort(() => network.random() - 0.5);
      for (const step of steps) {
        step();
        const maxPauseMs = seed % 2 === 0 ? 5 : 3000;
        network.run(network.random() * maxPauseMs);
      }
      network.runUntil(() => network.isRing(all), 20_000, `seed ${seed}: a ring of four`);
    }
  });

  it("is proposed only by a C member, which names only the nodes that it hears", () => {
    const network = new VirtualNetwork(1);
    network.cNodes = [2];
    network.add(1, [1, 2, 3]).start();
    network.add(2, [1, 2]).start();
    network.runUntil(() => network.isRing([1, 2]));
    const first = network.nodes.get(1)!;
    const second = network.nodes.get(2)!;
    const before = rings(first);
    network.add(3, [1, 2, 3]).start();
    network.run(60_000);
    expect(rings(first)).toBe(before);
    expect(warnings(first)).toEqual([
      "warning Node 3 reaches this node but not node 2. Check that node 3 is in the nodelist of node 2.",
    ]);
    second.memberIds = [1, 2, 3];
    network.runUntil(() => network.isRing([1, 2, 3]), 5000, "a ring of three");
  });

  it("disrupts a ring less when a member behaves like C and keeps retrying", { tags: "slow" }, () => {
    const network = new VirtualNetwork(1);
    network.cNodes = [1];
    network.add(1, [1, 2, 3]).start();
    network.add(2, [1, 2]).start();
    network.runUntil(() => network.isRing([1, 2]));
    network.add(3, [1, 2, 3]).start();
    // Each merge detect of node 3, every 200 ms, costs a join interval of 50 ms, except during its self-quarantine.
    expect(shareOfRing(network, [1, 2], 20_000)).toBeGreaterThan(0.85);
  });
});

describe("a running member that the others remove from their lists (spec totem 6.7)", () => {
  it.each([
    { trust: false, ms: 0 },
    { trust: true, ms: 7000 },
  ])(
    "with trustPortUnreachable: $trust, stays in the old ring for $ms ms after its exclusion",
    ({ trust, ms }) => {
      const network = new VirtualNetwork(1);
      const nodes = [1, 2, 3].map((id) => network.add(id, [1, 2, 3], { trustPortUnreachable: trust }));
      for (const node of nodes) node.start();
      network.runUntil(() => network.isRing([1, 2, 3]));
      for (const node of nodes.slice(0, 2)) node.memberIds = [1, 2];
      for (const node of nodes.slice(0, 2)) node.totem.memberListChanged();
      network.runUntil(() => network.isRing([1, 2]));
      const excludedMs = network.nowMs;
      network.runUntil(() => network.isRing([3]));
      expect(network.nowMs - excludedMs).toBeGreaterThanOrEqual(ms);
      expect(network.nowMs - excludedMs).toBeLessThan(1.2 * ms + 50);
    },
  );
});

/** The fraction of the time for which exactly these nodes form a ring. */
function shareOfRing(network: VirtualNetwork, ids: readonly number[], forMs: number): number {
  let togetherMs = 0;
  for (let ms = 0; ms < forMs; ms += 10) {
    network.run(10);
    if (network.isRing(ids)) togetherMs += 10;
  }
  return togetherMs / forMs;
}

/** A filter that loses the packets between two nodes, in both directions. */
function cutBetween(one: number, other: number): VirtualNetwork["filter"] {
  return ({ from, to }) => !(from === one && to === other) && !(from === other && to === one);
}

type Hears = (nodeId: number, sender: number) => boolean;

/** Forms a ring, then lets `hears` decide which nodes hear each other. */
function filteredNetwork(count: number, hears: Hears, likeC: readonly number[] = []): VirtualNetwork {
  const ids = Array.from({ length: count }, (_, i) => i + 1);
  const network = new VirtualNetwork(1);
  network.jitterMs = 0.3;
  network.cNodes = likeC;
  // Stagger the timeouts: the node whose timeout expires first decides for all.
  for (const id of ids) {
    const expiryRank = (id * 2) % 5;
    network.add(id, ids, { consensusMs: 6000 + 30 * expiryRank }).start();
  }
  network.runUntil(() => network.isRing(ids));
  network.filter = ({ from, to }) => hears(to, from);
  return network;
}

describe("a node behind one-way links (spec totem 6.7)", () => {
  it("causes one or two ring formations, is logged once, and rejoins when it receives again", {
    tags: "slow",
  }, () => {
    for (const oneWay of [1, 4]) {
      const network = filteredNetwork(4, (id) => id !== oneWay);
      const others = [1, 2, 3, 4].filter((id) => id !== oneWay);
      network.run(60_000);
      const other = network.nodes.get(others[0]!)!;
      expect(rings(other)).toBeLessThanOrEqual(4);
      expect(shareOfRing(network, others, 60_000)).toBe(1);
      const warning = `warning Node ${oneWay} reaches this node but does not receive our packets. Check that its UDP port is open there.`;
      expect(warnings(other)).toEqual([warning]);
      network.filter = () => true;
      network.runUntil(() => network.isRing([1, 2, 3, 4]), 2000, "a ring of all");
      expect(other.logs).toContain(`notice Node ${oneWay} receives our packets again.`);
    }
  });

  it("advises checking its own host if no node hears it", () => {
    const network = filteredNetwork(3, (to, from) => from !== 3 || to === 3);
    network.run(30_000);
    const advice = expect.stringContaining(
      "No other node is receiving this node's packets, so check this host first",
    );
    expect(warnings(network.nodes.get(3)!)).toEqual([advice, advice]);
  });

  it("rejoins at once if a member's message reaches it before any hello", () => {
    const network = filteredNetwork(3, (id) => id !== 3);
    network.run(30_000);
    network.filter = () => true;
    network.nodes.get(1)!.send("first");
    network.runUntil(() => network.isRing([1, 2, 3]), 500, "a ring of all");
  });

  it("does not delay other nodes that leave and join", () => {
    const network = filteredNetwork(5, (id) => id !== 5);
    network.run(30_000);
    const third = network.nodes.get(3)!;
    third.totem.leave();
    third.alive = false;
    network.runUntil(() => network.isRing([1, 2, 4]), 100, "a ring of three");
    network.add(3, [1, 2, 3, 4, 5], {}, third.storedSequence).start();
    network.runUntil(() => network.isRing([1, 2, 3, 4]), 1000, "a ring of four");
  });

  it("is marked failed immediately when a C member keeps proposing it", { tags: "slow" }, () => {
    const network = filteredNetwork(4, (id) => id !== 4, [1]);
    network.run(60_000);
    expect(shareOfRing(network, [1, 2, 3], 60_000)).toBeGreaterThan(0.8);
  });
});

describe("a node that the others exclude (spec totem 6.7)", () => {
  it("leaves their ring at once, although it does not hear one of them", () => {
    const network = new VirtualNetwork(1);
    // The timeout of node 1 expires first.
    for (const id of [1, 2, 3]) network.add(id, [1, 2, 3], { consensusMs: 4000 + 100 * id }).start();
    network.runUntil(() => network.isRing([1, 2, 3]));
    network.filter = cutBetween(1, 3);
    network.runUntil(() => network.isRing([1, 2]));
    expect(network.isRing([3])).toBe(true);
  });

  /** Node 2 has just been excluded because it does not reach node 3. It still hears node 1. */
  function afterExclusion(): VirtualNetwork {
    const network = cluster({ 1: [1, 2, 3], 2: [1, 2, 3], 3: [1, 2, 3] });
    network.runUntil(() => network.isRing([1, 2, 3]));
    network.filter = cutBetween(2, 3);
    network.runUntil(() => network.isRing([2]) && network.isRing([1, 3]));
    return network;
  }

  it("does not wait for the ring that ignores it, forms no new ring, and logs why", () => {
    const network = afterExclusion();
    const nodes = [...network.nodes.values()];
    const before = nodes.map(rings);
    expect(shareOfRing(network, [2], 30_000)).toBeGreaterThan(0.999);
    expect(nodes.map((node, i) => rings(node) - before[i]!)).toEqual([0, 0, 0]);
    expect(warnings(network.nodes.get(2)!)).toEqual([
      expect.stringContaining("Node 1 is keeping this node out of its ring"),
    ]);
  });

  it("merges with a node that it has itself excluded, once that is alone too", () => {
    const network = afterExclusion();
    network.nodes.get(3)!.crash();
    network.split([1], [2]);
    network.runUntil(() => network.isRing([1]));
    network.heal();
    network.run(1000);
    expect(network.isRing([1, 2])).toBe(true);
  });
});

describe("nodes that do not all hear each other (spec totem 6.7)", () => {
  it("wait for a late path after a complete partition, instead of splitting the rings", () => {
    const sideOf = (id: number) => (id < 3 ? "left" : "right");
    const network = filteredNetwork(4, (id, sender) => sideOf(id) === sideOf(sender));
    network.runUntil(() => network.isRing([1, 2]) && network.isRing([3, 4]));
    const nodes = [...network.nodes.values()];
    const before = nodes.map(rings);
    network.filter = cutBetween(2, 4);
    network.run(2000);
    network.filter = () => true;
    network.runUntil(() => network.isRing([1, 2, 3, 4]), 1000);
    expect(nodes.map(rings)).toEqual(before.map((count) => count + 1));
  });

  const pairs = (...cuts: readonly (readonly [one: number, other: number])[]): Hears => {
    return (id, sender) => !cuts.some((pair) => pair.includes(id) && pair.includes(sender));
  };
  it.each<{ name: string; hears: Hears; size: number }>([
    { name: "two of five", hears: pairs([1, 2]), size: 4 },
    { name: "the last two of five", hears: pairs([4, 5]), size: 4 },
    { name: "one that another does not hear", hears: (id, sender) => id !== 2 || sender !== 1, size: 4 },
    { name: "one that hears a single other", hears: (id, sender) => id !== 1 || sender === 3, size: 4 },
    { name: "two pairs", hears: pairs([1, 2], [3, 4]), size: 3 },
  ])(
    "agree on a stable ring of most of them, and merge again afterwards: $name",
    { tags: "slow" },
    ({ hears, size }) => {
      const network = filteredNetwork(5, hears);
      network.run(60_000);
      const ring = [...network.nodes.values()]
        .map(({ totem }) => totem.members)
        .find((members) => members.length === size);
      assert(ring !== undefined);
      expect(shareOfRing(network, ring, 60_000)).toBe(1);
      network.filter = () => true;
      network.runUntil(() => network.isRing([1, 2, 3, 4, 5]), 10_000, "a ring of all");
    },
  );
});

it("does not say that a node loses packets because it was on probation at an earlier return", {
  tags: "slow",
}, () => {
  const network = filteredNetwork(3, () => true);
  for (let returns = 0; returns < 3; returns++) {
    network.run(12_000);
    network.filter = ({ from, to }) => (from === 3) === (to === 3);
    network.runUntil(() => network.isRing([1, 2]), 20_000, "a ring without node 3");
    network.filter = () => true;
    network.runUntil(() => network.isRing([1, 2, 3]), 20_000, "a ring of all");
  }
  for (const { logs } of network.nodes.values()) expect(logs.join("\n")).not.toContain("is losing packets");
});
