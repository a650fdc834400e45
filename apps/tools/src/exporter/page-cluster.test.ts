import type { NodeStatus } from "@corosync/client/internal";
import { describe, expect, it } from "vitest";
import { link, node, status, VOTES } from "../../test/node-status.ts";
import { isOneState, pageCluster, sampleBetween } from "./page-cluster.ts";

const SECOND = node(2, {}, ["10.0.0.2", "10.0.1.2"]);

function state(more: Partial<NodeStatus>): NodeStatus {
  const nodes = [
    node(1, { votes: { ...VOTES, totalVotes: 2 } }),
    SECOND,
    node(3, { isMember: false, votes: null }),
  ];
  return status({ ringId: { representative: 17, sequence: 0x2c }, nodes, ...more });
}

describe("what a page shows of a cluster", () => {
  it("has the local node's view of links and votes", () => {
    const shown = pageCluster(
      state({
        links: [link(2, { latencyMs: 0.25, lossPercent: 7 }), link(2, { link: 1, connected: false })],
      }),
    );
    expect(shown).toMatchObject({
      ringId: "11.2c",
      votes: { present: 2, expected: 3, needed: 2, device: null },
    });
    expect(shown.nodes.map(({ isMember, votes }) => [isMember, votes])).toEqual([
      [true, 1],
      [true, 1],
      [false, null],
    ]);
    expect(shown.nodes[0]!.links).toEqual([]);
    expect(shown.nodes[1]!.links).toEqual([
      { link: 0, address: "10.0.0.2", connected: true, latencyMs: 0.25, lossPercent: 7 },
      { link: 1, address: "10.0.1.2", connected: false, latencyMs: null, lossPercent: null },
    ]);
  });

  it("omits the state of unmonitored links, and names the quorum device", () => {
    const device = { ...VOTES.device, name: "QD", votes: 2, registered: true, castsVote: true };
    const own = node(1);
    const nodes = [{ ...own, votes: { ...own.votes!, device } }, SECOND];
    const shown = pageCluster(state({ transport: "udpu", nodes }));
    expect(shown.nodes[1]!.links.map(({ connected }) => connected)).toEqual([null, null]);
    expect(shown.votes!.device).toEqual({ name: "QD", votes: 2, casts: true });
  });

  it("charts the latest round trip, and the average only where the daemon has nothing else", () => {
    const links = [link(2, { latencyMs: 14, roundTripMs: 468 }), link(2, { link: 1, latencyMs: 9 })];
    const reading = { timeMs: 1000, state: state({ links }) };
    expect(sampleBetween(reading, reading).latencyMs).toEqual([468, 9]);
  });

  it("charts no latency for a link that is down", () => {
    const links = [link(2, { latencyMs: 0.3 }), link(2, { link: 1, connected: false, latencyMs: 9 })];
    const reading = { timeMs: 1000, state: state({ links }) };
    expect(sampleBetween(reading, reading).latencyMs).toEqual([0.3, null]);
  });

  it("charts a link under its number when link 0 has been removed", () => {
    const nodes = [node(1), { ...SECOND, addresses: SECOND.addresses.slice(1) }];
    const reading = { timeMs: 1000, state: state({ nodes, links: [link(2, { link: 1, latencyMs: 9 })] }) };
    expect(sampleBetween(reading, reading).latencyMs).toEqual([null, 9]);
  });

  it("has rates between two readings, except across a daemon restart", () => {
    const before = {
      timeMs: 1000,
      state: state({ statistics: { "srp.mcast_tx": 100, "srp.mcast_rx": 500, "srp.orf_token_rx": 10 } }),
    };
    const counters = { "srp.mcast_tx": 300, "srp.mcast_rx": 7, "srp.orf_token_rx": 18 };
    const links = [link(2, { latencyMs: 0.3 }), link(3, { latencyMs: 9 })];
    expect(sampleBetween(before, { timeMs: 3000, state: state({ statistics: counters, links }) })).toEqual({
      timeMs: 3000,
      nodeId: 1,
      sentPerSecond: 100,
      receivedPerSecond: null,
      resentPerSecond: null,
      tokensPerSecond: 4,
      latencyMs: [0.3, null],
    });
  });
});

describe("whether a status describes one moment", () => {
  const settled = state({ settings: { "quorum.provider": "corosync_votequorum" } });
  const quorum = { type: "quorum", quorate: true, ringId: settled.ringId!, view: [2, 1] } as const;
  const withOwn = (votes: typeof VOTES | null) => ({ nodes: settled.nodes.with(0, node(1, { votes })) });
  const device = { ...VOTES.device, votes: 1, registered: true, castsVote: true };

  it.each([
    [true, "all parts agree", {}, quorum],
    [true, "a device casts the third vote", withOwn({ ...VOTES, device }), quorum],
    [true, "there is no votequorum", { settings: {} }, { ...quorum, view: [] }],
    [true, "the votes agree, and there is no event to compare", {}, null],
    [false, "the quorum has changed", {}, { ...quorum, quorate: false }],
    [false, "a new ring has formed", {}, { ...quorum, ringId: { representative: 1, sequence: 48 } }],
    [false, "the members have changed before the quorum", {}, { ...quorum, view: [1, 2, 3] }],
    [false, "the votes are those of other members", withOwn(VOTES), quorum],
    [false, "votequorum has refused to answer", withOwn(null), quorum],
  ])("is %s if %s", (expected, _, more, event) => {
    expect(isOneState({ ...settled, ...more }, event)).toBe(expected);
  });
});
