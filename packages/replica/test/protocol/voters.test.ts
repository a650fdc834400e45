import { describe, expect, it } from "vitest";
import type { GroupMember } from "../../src/protocol/host.ts";
import { ReplicaMembership } from "../../src/protocol/membership.ts";
import { firstVoters, holdsVote, isMajorityOfNodes, isQuorum } from "../../src/protocol/voters.ts";
import { member, term, voters } from "./samples.ts";

it.each([
  ["ab", voters("abc"), true],
  ["a", voters("abc"), false],
  ["ab", voters("abcd"), false],
  ["a", voters("aac"), true],
  ["a", voters("a--"), false],
  ["cde", voters("..cde", "abc"), false],
  ["abc", voters("..cde", "abc"), false],
  ["bcd", voters("..cde", "abc"), true],
])("a quorum is a majority of each list: %s of %j", (ids, all, expected) => {
  expect(isQuorum(all, (id) => ids.includes(id))).toBe(expected);
});

it("counts nodes whoever holds their votes, in both lists", () => {
  const isMajority = (nodes: number[]) =>
    isMajorityOfNodes(voters("..ccc", "aa-"), (id) => nodes.includes(id));
  expect(
    [
      [1, 2, 3],
      [3, 4, 5],
      [2, 3, 4],
    ].map(isMajority),
  ).toEqual([false, false, true]);
});

it("finds a holder in either list", () => {
  expect([..."abc"].map((id) => holdsVote(voters("a", "b"), id))).toEqual([true, true, false]);
});

it("gives the first vote of a node to its first candidate", () => {
  const candidates = [..."bax"].map((id) => ({ id, nodeId: id === "b" ? 2 : 1 }));
  expect(firstVoters([1, 2, 3], candidates)).toEqual(voters("ab-"));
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
    expect(groupOf(a, learner).silentNodes(term(1, { voters: voters("aaa") }))).toEqual([2, 3]);
  });

  it("has a successor in any other member that may keep a copy and stay", () => {
    const others = [b, { ...b, lastStatus: null }, member("b", 1, LEAVING), member("b", 1, { mode: null })];
    expect(others.map((other) => groupOf(a, other).hasSuccessor(term(1)))).toEqual([
      true,
      true,
      false,
      false,
    ]);
  });

  const listing = (id: string, nodes: number[]) => member(id, 1, { nodes });
  it.each<[string, GroupMember[], string | null]>([
    ["all holders answer", [a, b, x, c], null],
    ["a holder is absent, and its node has no other member", [a, b], null],
    ["a holder is absent", [a, b, x], "abx"],
    ["a holder is silent", [a, b, silent(c), x], "abx"],
    ["a holder runs on another node", [a, b, member("c", 1, { nodeId: 4 }), x], "abx"],
    ["a holder is catching up", [a, b, member("c"), x], null],
    ["the successor is not in sync", [a, b, { ...x, matchIndex: 0 }], null],
    ["the successor is a learner", [a, b, member("x", 1, { nodeId: 3, mode: null })], null],
    ["a holder leaves", [a, b, member("c", 1, LEAVING), x], "abx"],
    ["the last member of a node leaves", [a, b, member("c", 1, LEAVING)], "aba"],
    ["a minority lists other nodes", [listing("a", [1, 2]), b, c], null],
    ["no quorum lists the same nodes", [listing("a", [1, 2]), listing("b", [2]), x], "abx"],
    ["a quorum lists other nodes", [a, listing("b", [1, 2, 3, 4]), listing("c", [1, 2, 3, 4])], "abc-"],
    ["those in sync would be no majority", [a, listing("b", [3, 4, 5]), listing("c", [3, 4, 5])], null],
  ])("changes the voters, or does not, when %s", (_, members, next) => {
    expect(groupOf(...members).wantedVoters(term(1))).toEqual(next && voters(next, "abc"));
  });

  const [d, e] = [member("d", 1), member("e", 1)];
  it.each<[string, number[], GroupMember[], string | null]>([
    ["the added nodes are in sync", [1, 2, 3, 4, 5], [a, b, c, d, e], "abcde"],
    ["an added node is catching up", [1, 2, 3, 4, 5], [a, b, c, d, member("e")], null],
    ["an added node has no member yet", [1, 2, 3, 4, 5], [a, b, c, d], null],
    ["a vote needs another holder during the wait", [1, 2, 3, 4], [a, b, x], "abx"],
    ["a dead node is replaced", [1, 2, 4], [a, b, d], "ab.d"],
    ["a dead node stays", [1, 2, 3, 4], [a, b, d], "abcd"],
    ["a node is removed", [1, 2], [a, b], "ab"],
  ])("follows a request for other nodes, or waits, when %s", (_, nodes, members, next) => {
    const group = groupOf(...members);
    group.request = { termId: term(1).id, nodes, isForced: false };
    expect(group.wantedVoters(term(1))).toEqual(next && voters(next, "abc"));
  });

  it("leaves a joint consensus before any other change", () => {
    expect(groupOf(a, b, x).wantedVoters(term(1, { voters: voters("abc", "ab-") }))).toEqual(voters("abc"));
  });
});
