import { describe, expect, it } from "vitest";
import { memberList, requireDistinctAddresses } from "../src/member-list.ts";
import { VirtualNetwork } from "../src/testing/virtual-network.ts";

function cluster(ids: readonly number[], listed: readonly number[]): VirtualNetwork {
  const network = new VirtualNetwork(1);
  for (const id of ids) network.add(id, listed).start();
  return network;
}

function setMemberList(network: VirtualNetwork, ids: readonly number[], at: readonly number[] = ids): void {
  for (const id of at) network.nodes.get(id)!.memberIds = ids;
}

describe("a member list that changes under a live ring (spec totem 15.5)", () => {
  it("continues in total order without a removed node", () => {
    const network = cluster([1, 2, 3], [1, 2, 3]);
    network.runUntil(() => network.isRing([1, 2, 3]));
    for (let i = 0; i < 100; i++) for (const node of network.nodes.values()) node.send(`${node.nodeId}:${i}`);
    network.run(1);
    setMemberList(network, [1, 2]);
    network.runUntil(() => network.isRing([1, 2]), 20_000, "a ring of two");
    network.runUntil(() => network.isRing([3]), 20_000, "a ring of one");
    const one = network.nodes.get(1)!;
    const two = network.nodes.get(2)!;
    one.send("after");
    network.runUntil(() => two.messages.at(-1) === "after");
    expect(one.messages).toEqual(two.messages);
    expect(one.messages.filter((text) => !text.startsWith("3:")).length).toBe(201);
    const { length } = one.changes;
    network.run(60_000);
    expect(one.changes.length).toBe(length);
  });

  it("excludes a removed node within one token timeout and one consensus timeout", () => {
    const network = cluster([1, 2, 3], [1, 2, 3]);
    network.runUntil(() => network.isRing([1, 2, 3]));
    setMemberList(network, [1, 2]);
    const since = network.nowMs;
    network.runUntil(() => network.isRing([1, 2]), 20_000);
    const { tokenTimeoutMs, consensusMs } = network.nodes.get(1)!.config;
    expect(network.nowMs - since).toBeLessThan(tokenTimeoutMs + consensusMs + 1000);
  });

  it("converges when the nodes learn of the removal one after another", () => {
    const network = cluster([1, 2, 3, 4], [1, 2, 3, 4]);
    network.runUntil(() => network.isRing([1, 2, 3, 4]));
    for (const id of [3, 1, 2]) {
      setMemberList(network, [1, 2, 3], [id]);
      network.run(1700);
    }
    network.runUntil(() => network.isRing([1, 2, 3]), 60_000, "a ring of three");
  });

  it("adds a new node, and adds it again after its removal", () => {
    const network = cluster([1, 2, 3], [1, 2]);
    network.nodes.get(3)!.memberIds = [1, 2, 3];
    network.runUntil(() => network.isRing([1, 2]));
    network.run(5000);
    expect(network.isRing([1, 2])).toBe(true);
    setMemberList(network, [1, 2, 3]);
    network.runUntil(() => network.isRing([1, 2, 3]), 20_000, "a ring of three");
    setMemberList(network, [1, 2], [1, 2]);
    network.runUntil(() => network.isRing([1, 2]), 20_000, "a ring of two");
    setMemberList(network, [1, 2, 3]);
    network.runUntil(() => network.isRing([1, 2, 3]), 20_000, "a ring of three again");
    network.nodes.get(3)!.send("back");
    network.runUntil(() => [1, 2, 3].every((id) => network.nodes.get(id)!.messages.includes("back")));
  });

  it("stays consistent with messages constantly in flight", { tags: "slow" }, () => {
    const network = cluster([1, 2, 3], [1, 2, 3]);
    network.runUntil(() => network.isRing([1, 2, 3]));
    let sent = 0;
    const flood = (): void => {
      for (let i = 0; i < 20; i++) {
        const isQueued = network.nodes.get(1)!.send(`m${sent}`);
        if (isQueued) sent++;
      }
      network.run(10);
    };
    for (let round = 0; round < 4; round++) {
      const listed = round % 2 === 0 ? [1, 2] : [1, 2, 3];
      setMemberList(network, listed, [1, 2]);
      const end = network.nowMs + 15_000;
      while (network.nowMs < end) flood();
      expect(network.isRing(listed), `round ${round}`).toBe(true);
    }
    network.run(1000);
    const expected = Array.from({ length: sent }, (_, i) => `m${i}`);
    expect(network.nodes.get(1)!.messages).toEqual(expected);
    expect(network.nodes.get(2)!.messages).toEqual(expected);
  });
});

describe("member lists", () => {
  const members = [
    { nodeId: 1, addresses: ["FD00:0::0001"] },
    { nodeId: 2, addresses: ["fe80:0::2%eth0"] },
    { nodeId: 3, addresses: ["192.0.2.3"] },
  ];

  it("normalize addresses to the kernel's format", () => {
    expect(memberList(1, members).map(({ addresses }) => addresses[0])).toEqual([
      "fd00::1",
      "fe80::2%eth0",
      "192.0.2.3",
    ]);
  });

  it.each([
    { nodeId: 4, more: [], text: "nodeId: 4 is not in the member list" },
    { nodeId: 1, more: [{ nodeId: 1, addresses: ["::2"] }], text: "members: node ids must be unique" },
    {
      nodeId: 1,
      more: [{ nodeId: 0, addresses: ["::2"] }],
      text: "members: node id must be an integer between 1 and 4294967295, but is 0",
    },
    {
      nodeId: 1,
      more: [{ nodeId: 1.5, addresses: ["::2"] }],
      text: "members: node id must be an integer between 1 and 4294967295, but is 1.5",
    },
  ])("are rejected when invalid: %#", ({ nodeId, more, text }) => {
    expect(() => memberList(nodeId, [...members, ...more])).toThrow(text);
  });

  it("have at most 384 nodes, as the join message can name (spec totem 2.6)", () => {
    const list = (count: number) =>
      Array.from({ length: count }, (_, i) => ({ nodeId: i + 1, addresses: [""] }));
    expect(memberList(1, list(384))).toHaveLength(384);
    expect(() => memberList(1, list(385))).toThrow(
      "members: a ring supports at most 384 nodes, but 385 are listed",
    );
  });

  it.each([
    { one: "192.0.2.1", other: "192.0.2.1", address: "192.0.2.1" },
    { one: "::1", other: "0:0:0:0:0:0:0:1", address: "::1" },
    { one: "fe80::1%eth0", other: "FE80:0::1%eth0", address: "fe80::1%eth0" },
  ])("reject duplicate addresses: $one and $other", ({ one, other, address }) => {
    const list = [one, "192.0.2.9", other].map((text, i) => ({ nodeId: i + 1, addresses: [text] }));
    expect(() => requireDistinctAddresses(list)).toThrow(
      `members: nodes 1 and 3 both have the address ${address}`,
    );
    requireDistinctAddresses(list.slice(0, 2));
  });
});
