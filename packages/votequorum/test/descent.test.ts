import { encodeRequest } from "@corosync/service";
import { protocol } from "@corosync/votequorum/internal";
import { describe, expect, it } from "vitest";
import { VoteCluster } from "./vote-cluster.ts";
import { configuration, type QuorumKeys } from "./vote-node.ts";

/**
 * Starts nodes 1, 2, … with these votes in one ring, and plays a script of these steps:
 * - `123+`, `123-`: these nodes form a ring, which must be quorate, or must not be
 * - `123/2`: their ring breaks while it forms, and only node 2 learns the outcome
 * - `window:12`: the window of last_man_standing ends on these nodes
 * - `restart:1`
 * - `votes:1=3`: an administrator gives node 1 three votes
 */
function play(votes: readonly number[], quorum: QuorumKeys, script: string): VoteCluster {
  const cluster = new VoteCluster();
  const start = (id: number) => cluster.start(id, configuration(votes, quorum));
  cluster.form(votes.map((_, i) => start(i + 1).nodeId));
  for (const step of script.split(" ")) {
    const [ids = [], finished] = step.split("/").map((part) => (part.match(/\d/g) ?? []).map(Number));
    if (finished !== undefined) cluster.interrupt(ids, finished);
    else if (step.startsWith("window")) for (const id of ids) cluster.nodes.get(id)!.expireTimers();
    else if (step.startsWith("restart")) {
      cluster.kill(ids[0]!);
      start(ids[0]!);
    } else if (step.startsWith("votes")) {
      const fields = { nodeId: ids[0]!, votes: ids[1]! };
      const request = encodeRequest(protocol.REQUEST_ID.setVotes, protocol.setVotesRequest, fields);
      cluster.nodes.get(fields.nodeId)!.client().request(request);
      cluster.settle();
    } else {
      cluster.form(ids);
      expect(cluster.says(...ids), step).toEqual(ids.map(() => step.endsWith("+")));
    }
  }
  return cluster;
}

describe("within a ring, the members decide again", () => {
  it("when a node gets more votes", () => {
    expect(play([1, 1, 1, 1], {}, "12- votes:1=2").says(1, 2)).toEqual([true, true]);
  });

  it("when a node says that it leaves", () => {
    const cluster = play([1, 1, 1], { allow_downscale: 1 }, "12+");
    cluster.shutDown(2);
    expect(cluster.says(1)).toEqual([false]);
  });
});

it("a node takes the messages of an interrupted ring, as C does", () => {
  const { nodes } = play([1, 1, 1], {}, "23+ votes:3=2 13/ 12+");
  expect(nodes.get(1)!.client().info(3).votes).toBe(2);
});

describe("with last_man_standing, a ring", () => {
  it.each([
    ["needs more than half of the last quorate ring", 4, "12- 34- 234+"],
    ["goes by the latest ring that a member remembers", 5, "234+ window:234 125- 1235+"],
    ["does not count a member that has restarted", 3, "restart:1 12- 23+"],
    ["of restarted nodes waits for all", 3, "restart:1 restart:2 12- restart:3 123+"],
    ["needs a majority of an interrupted ring, too", 5, "123/12 window:12 12+ 345-"],
    ["continues with a majority of both", 5, "123/ 234+"],
    ["does not take a restarted member's word that it failed", 5, "123/1 restart:2 2345-"],
    [
      "stays quorate when as many restarted nodes join it",
      5,
      "123+ window:123 12+ window:12 restart:3 restart:4 1234+",
    ],
    ["ignores an interrupted half, which has no tie breaker", 4, "12/ 234+"],
    ["ignores any number of interrupted rings of one", 3, `${"3/ ".repeat(40)}13+`],
    [
      "does not count a member that has lost track of its interrupted rings",
      5,
      `123/12 window:12 12+ ${"34/ ".repeat(33)}345-`,
    ],
    ["forgets interrupted rings once it is quorate", 3, "12/ 12+ ".repeat(40).trim()],
    ["ignores an interrupted ring of a minority", 5, "12/ 134+"],
    ["stays quorate when a node returns from an interrupted ring", 5, "123+ window:123 12+ 345- 345/ 124+"],
    [
      "heeds an interrupted ring that looked hopeless to a member that had been away",
      7,
      "1457+ window:1457 147+ window:147 1237+ 123+ window:123 23456/3 356+ 124-",
    ],
  ])("%s", (_, size, script) => {
    play(new Array(size).fill(1), { last_man_standing: 1 }, script);
  });
});

describe("with auto_tie_breaker, wait_for_all and an odd number of votes, a ring", () => {
  it.each([
    ["continues with half of the last ring and its tie breaker", [1, 1, 1, 1, 1], "2345+ 145- 23+"],
    ["never continues with far less than half of all votes", [1, 1, 1, 1, 1], "123+ 12+ 1-"],
    ["heeds an interrupted ring of exactly half", [1, 1, 1, 1, 1], "1234+ 12/1 234-"],
    [
      "weighs an interrupted ring by votes that were raised at run time",
      [1, 1, 1, 1, 1],
      "votes:1=3 12/1 1+ 2345-",
    ],
    [
      "weighs an interrupted ring by votes that were lowered at run time",
      [1, 1, 1, 1, 1, 1, 3],
      "votes:7=1 1234/12 3456-",
    ],
    [
      "expects a restarted node to have its listed votes again",
      [1, 1, 3],
      "votes:3=1 restart:3 123/3 3+ 12-",
    ],
    ["weighs an interrupted ring by its votes", [3, 1, 1, 1, 1], "12/1 1+ 2345-"],
    [
      "knows the votes of a node that its members have not met since their restart",
      [1, 1, 1, 1, 3],
      "1234+ restart:1 1234+ restart:2 1234+ restart:3 1234+ 12345/45 45+ 123-",
    ],
  ])("%s", (_, votes, script) => {
    play(votes, { auto_tie_breaker: 1, wait_for_all: 1 }, script);
  });
});
