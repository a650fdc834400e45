import { describe, expect, it } from "vitest";
import type { GroupMember } from "../../src/protocol/host.ts";
import { ReplicaMembership } from "../../src/protocol/membership.ts";
import { firstVoters, holdsVote, isMajorityOfNodes, isQuorum } from "../../src/protocol/voters.ts";
import { ABC, type Holders, member, NOBODY, term, voters } from "./samples.ts";

it.each([
  [["a", "b"], voters(ABC), true],
  [["a"], voters(ABC), false],
  [["a", "b"], voters({ 1: "a", 2: "b", 3: "c", 4: "d" }), false],
  [["a"], voters({ 1: "a", 2: "a", 3: "c" }), true],
  [["a"], voters({ 1: "a", 2: NOBODY, 3: NOBODY }), false],
  [["c", "d", "e"], voters({ 3: "c", 4: "d", 5: "e" }, ABC), false],
  [["a", "b", "c"], voters({ 3: "c", 4: "d", 5: "e" }, ABC), false],
  [["b", "c", "d"], voters({ 3: "c", 4: "d", 5: "e" }, ABC), true],
])("a quorum is a majority of each list: %j of %j", (ids, all, expected) => {
  expect(isQuorum(all, (id) => ids.includes(id))).toBe(expected);
});

it("counts nodes whoever holds their votes, in both lists", () => {
  const isMajority = (nodes: number[]) =>
    isMajorityOfNodes(voters({ 3: "c", 4: "c", 5: "c" }, { 1: "a", 2: "a", 3: NOBODY }), (id) =>
      nodes.includes(id),
    );
  expect(isMajority([1, 2, 3])).toBe(false);
  expect(isMajority([3, 4, 5])).toBe(false);
  expect(isMajority([2, 3, 4])).toBe(true);
});

it("finds a holder in either list", () => {
  expect([..."abc"].map((id) => holdsVote(voters({ 1: "a" }, { 1: "b" }), id))).toEqual([true, true, false]);
});

it("gives the first vote of a node to its first candidate", () => {
  const candidates = [..."bax"].map((id) => ({ id, nodeId: id === "b" ? 2 : 1 }));
  expect(firstVoters([1, 2, 3], candidates)).toEqual(voters({ 1: "a", 2: "b", 3: NOBODY }));
});

describe("the group", () => {
  const LEAVING = { isLeaving: true };
  const silent = (each: GroupMember) => ({ ...each, heardMs: -2000 });
  const [a, b, c] = [member("a"), member("b", 1), member("c", 1)];
  const x = member("x", 1, { nodeId: 3 });

  function groupOf(...members: GroupMember[]): ReplicaMembership {
    const group = new ReplicaMembership({ nodeId: 1, pid: 1 }, () => 0);
    group.members = members;
    return group;
  }

  it("keeps what it knows of the processes that stay, by node and process id", () => {
    const group = groupOf(a, b);
    expect(new ReplicaMembership(a, () => 0).members).toEqual([]);
    group.update([{ nodeId: 1, pid: 2 }, { nodeId: 2, pid: 1 }, b]);
    expect(group.members.map(({ status }) => status?.id)).toEqual([undefined, undefined, "b"]);
    expect(group.reports).toEqual([b.status]);
  });

  it("forgets statuses and acknowledgements with a view", () => {
    const group = groupOf({ ...b });
    group.beginView();
    expect(group.members).toEqual([{ ...b, status: null, matchIndex: 0 }]);
  });

  it("counts a member as silent after two seconds, without the time in which this program was busy", () => {
    const group = groupOf({ ...a }, silent(b), { ...c, status: null });
    expect(group.members.map(group.isResponsive)).toEqual([true, false, false]);
    group.extendTimeouts(1);
    expect(group.members.map(group.isResponsive)).toEqual([true, true, false]);
    expect(group.self.heardMs).toBe(0);
  });

  it("names the nodes whose holder or copy does not answer", () => {
    expect(groupOf(a, silent(b), x).silentNodes(term(1))).toEqual([2, 3]);
    const learner = member("b", 1, { mode: null });
    expect(groupOf(a, learner).silentNodes(term(1, { voters: voters({ 1: "a", 2: "a", 3: "a" }) }))).toEqual([
      2, 3,
    ]);
  });

  it("has a successor in any other member that may keep a copy and stay", () => {
    const isSuccessor = (other: GroupMember) => groupOf(a, other).hasSuccessor(term(1));
    expect(isSuccessor(b)).toBe(true);
    expect(isSuccessor({ ...b, lastStatus: null })).toBe(true);
    expect(isSuccessor(member("b", 1, LEAVING))).toBe(false);
    expect(isSuccessor(member("b", 1, { mode: null }))).toBe(false);
  });

  const listing = (id: string, nodes: number[]) => member(id, 1, { nodes });
  it.each<[string, GroupMember[], Holders | null]>([
    ["all holders answer", [a, b, x, c], null],
    ["a holder is absent, and its node has no other member", [a, b], null],
    ["a holder is absent", [a, b, x], { 1: "a", 2: "b", 3: "x" }],
    ["a holder is silent", [a, b, silent(c), x], { 1: "a", 2: "b", 3: "x" }],
    ["a holder runs on another node", [a, b, member("c", 1, { nodeId: 4 }), x], { 1: "a", 2: "b", 3: "x" }],
    ["a holder is catching up", [a, b, member("c"), x], null],
    ["the successor is not in sync", [a, b, { ...x, matchIndex: 0 }], null],
    ["the successor is a learner", [a, b, member("x", 1, { nodeId: 3, mode: null })], null],
    ["a holder leaves", [a, b, member("c", 1, LEAVING), x], { 1: "a", 2: "b", 3: "x" }],
    ["the last member of a node leaves", [a, b, member("c", 1, LEAVING)], { 1: "a", 2: "b", 3: "a" }],
    ["a minority lists other nodes", [listing("a", [1, 2]), b, c], null],
    [
      "no quorum lists the same nodes",
      [listing("a", [1, 2]), listing("b", [2]), x],
      { 1: "a", 2: "b", 3: "x" },
    ],
    [
      "a quorum lists other nodes",
      [a, listing("b", [1, 2, 3, 4]), listing("c", [1, 2, 3, 4])],
      { 1: "a", 2: "b", 3: "c", 4: NOBODY },
    ],
    ["those in sync would be no majority", [a, listing("b", [3, 4, 5]), listing("c", [3, 4, 5])], null],
  ])("changes the voters, or does not, when %s", (_, members, next) => {
    expect(groupOf(...members).wantedVoters(term(1))).toEqual(next && voters(next, ABC));
  });

  const [d, e] = [member("d", 1), member("e", 1)];
  it.each<[string, number[], GroupMember[], Holders | null]>([
    [
      "the added nodes are in sync",
      [1, 2, 3, 4, 5],
      [a, b, c, d, e],
      { 1: "a", 2: "b", 3: "c", 4: "d", 5: "e" },
    ],
    ["an added node is catching up", [1, 2, 3, 4, 5], [a, b, c, d, member("e")], null],
    ["an added node has no member yet", [1, 2, 3, 4, 5], [a, b, c, d], null],
    ["a vote needs another holder during the wait", [1, 2, 3, 4], [a, b, x], { 1: "a", 2: "b", 3: "x" }],
    ["a dead node is replaced", [1, 2, 4], [a, b, d], { 1: "a", 2: "b", 4: "d" }],
    ["a dead node stays", [1, 2, 3, 4], [a, b, d], { 1: "a", 2: "b", 3: "c", 4: "d" }],
    ["a node is removed", [1, 2], [a, b], { 1: "a", 2: "b" }],
  ])("follows a request for other nodes, or waits, when %s", (_, nodes, members, next) => {
    const group = groupOf(...members);
    group.request = { termId: term(1).id, nodes, isForced: false };
    expect(group.wantedVoters(term(1))).toEqual(next && voters(next, ABC));
  });

  it("leaves a joint consensus before any other change", () => {
    expect(
      groupOf(a, b, x).wantedVoters(term(1, { voters: voters(ABC, { 1: "a", 2: "b", 3: NOBODY }) })),
    ).toEqual(voters(ABC));
  });
});
