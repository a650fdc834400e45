import { describe, expect, it } from "vitest";
import { PLAIN_QUORUM, type QuorumSettings } from "../node/quorum-settings.ts";
import { VoteChecker } from "./vote-checker.ts";

const FOUR = [1, 2, 3, 4];

/** Rings and what their members say: `[ring, members that are quorate]`. */
type Rings = readonly (readonly [ids: readonly number[], quorate: readonly number[]])[];

/** A cluster whose reports the test dictates. */
class HandMade {
  readonly #checker: VoteChecker;

  constructor(settings: Partial<QuorumSettings> = {}, ids: readonly number[] = FOUR) {
    this.#checker = new VoteChecker({ ...PLAIN_QUORUM, ...settings }, ids);
    for (const id of ids) this.#checker.begin(id);
  }

  fileWritten(file: Parameters<VoteChecker["fileWritten"]>[0]): void {
    this.#checker.fileWritten(file);
  }

  restart(id: number): void {
    this.#checker.begin(id);
  }

  settle(...rings: Rings): void {
    for (const [ids, quorate] of rings)
      for (const id of ids) this.#checker.reported(id, ids, quorate.includes(id));
    const nodes = rings.flatMap(([ids, quorate]) =>
      ids.map((nodeId) => ({
        nodeId,
        executive: { quorum: { view: ids, quorate: quorate.includes(nodeId) } },
      })),
    );
    this.#checker.settled(
      nodes,
      rings.map(([ids]) => ids),
    );
  }
}

const whole: Rings[number] = [FOUR, FOUR];

describe("VoteChecker", () => {
  it("accepts majorities and the whole cluster", () => {
    const cluster = new HandMade();
    cluster.settle(whole);
    cluster.settle(
      [
        [1, 2, 3],
        [1, 2, 3],
      ],
      [[4], []],
    );
    cluster.settle([[1, 2], []], [[3, 4], []]);
  });

  it("V1: detects members of a ring that disagree", () => {
    const settings = { votes: new Map([[1, 0]]) };
    expect(() => new HandMade(settings).settle([FOUR, [1, 2, 3]])).toThrow(/^V1: members .* disagree/);
  });

  it("V1: detects a view that differs from the ring", () => {
    const checker = new VoteChecker(PLAIN_QUORUM, FOUR);
    const node = { nodeId: 1, executive: { quorum: { view: [1, 2], quorate: false } } };
    expect(() => checker.settled([node], [[1]])).toThrow("V1: the view of node 1 is 1,2 in a ring of 1");
  });

  it("V2: detects two quorate partitions", () => {
    const settings = { switches: new Set(["auto_tie_breaker"] as const), tieBreakerNode: "lowest" };
    const cluster = new HandMade(settings);
    cluster.settle(whole);
    expect(() =>
      cluster.settle(
        [
          [1, 2],
          [1, 2],
        ],
        [
          [3, 4],
          [3, 4],
        ],
      ),
    ).toThrow(/^V2: /);
  });

  it("V2: relaxes the check for a tie breaker when nodes come from different rings", () => {
    const settings = { switches: new Set(["auto_tie_breaker"] as const), tieBreakerNode: "lowest" };
    const cluster = new HandMade(settings);
    cluster.settle(whole);
    cluster.settle(
      [
        [2, 3, 4],
        [2, 3, 4],
      ],
      [[1], []],
    );
    cluster.settle(
      [[1, 3], [1]],
      [
        [2, 4],
        [2, 4],
      ],
    );
  });

  it("V3: detects an inquorate majority and a quorate minority", () => {
    expect(() => new HandMade().settle([[1, 2, 3], []], [[4], []])).toThrow(/^V3: the ring 1,2,3 has 3 of 4/);
    expect(() =>
      new HandMade().settle([
        [1, 2],
        [1, 2],
      ]),
    ).toThrow(/^V3: the ring 1,2 has 2 of 4/);
    const heavy = { votes: new Map([[4, 4]]) };
    new HandMade(heavy).settle([[1, 2, 3], []], [[4], [4]]);
  });

  it("V3: requires the whole cluster to be quorate with any settings", () => {
    const settings = { switches: new Set(["last_man_standing", "wait_for_all"] as const) };
    expect(() => new HandMade(settings).settle([FOUR, []])).toThrow(/^V3: .* which are all/);
    // Three remaining nodes make three expected votes, but only two votes exist.
    const few = { ...settings, votes: new Map([1, 2].map((nodeId) => [nodeId, 0])) };
    new HandMade(few).settle([FOUR, []]);
  });

  it("V3: detects a quorum that no configuration file allows, during reloads", () => {
    const cluster = new HandMade();
    const quorum = { ...PLAIN_QUORUM, votes: new Map([[4, 2]]) };
    for (const written of [PLAIN_QUORUM, quorum]) cluster.fileWritten({ quorum: written, nodeIds: FOUR });
    cluster.settle(
      [
        [1, 4],
        [1, 4],
      ],
      [[2, 3], []],
    );
    expect(() =>
      cluster.settle([
        [2, 3],
        [2, 3],
      ]),
    ).toThrow(/^V3: node 2 is quorate with 2,3, which no configuration file/);
  });

  it("V4: detects a node that does not wait for all, at first or after losing quorum", () => {
    const settings = { switches: new Set(["wait_for_all"] as const) };
    expect(() =>
      new HandMade(settings).settle([
        [1, 2, 3],
        [1, 2, 3],
      ]),
    ).toThrow(/^V4: node 1 /);
    const cluster = new HandMade(settings);
    cluster.settle(whole);
    cluster.settle([[1, 2], []], [[3, 4], []]);
    expect(() =>
      cluster.settle([
        [1, 2, 3],
        [1, 2, 3],
      ]),
    ).toThrow(/^V4: node 1 /);
  });

  it("V4: uses expected_votes, unless expected votes are tracked", () => {
    const expectedVotes = 5;
    const waits = { expectedVotes, switches: new Set(["wait_for_all"] as const) };
    expect(() => new HandMade(waits).settle(whole)).toThrow(/^V4: node 1 /);
    const tracks = { expectedVotes, switches: new Set(["wait_for_all", "expected_votes_tracking"] as const) };
    new HandMade(tracks).settle(whole);
  });

  it("V4: lets a new node stop waiting when it meets a quorate one", () => {
    const cluster = new HandMade({ switches: new Set(["wait_for_all"] as const) });
    cluster.settle(whole);
    cluster.settle([
      [1, 2, 3],
      [1, 2, 3],
    ]);
    cluster.restart(4);
    cluster.restart(3);
    cluster.settle([[1, 2, 3, 4], FOUR]);
  });

  it("V4: also if that node has since reported losing quorum in their ring", () => {
    const settings = { switches: new Set(["wait_for_all", "auto_tie_breaker"] as const) };
    const cluster = new HandMade(settings);
    cluster.settle(whole);
    cluster.settle(
      [[1], []],
      [
        [2, 3, 4],
        [2, 3, 4],
      ],
    );
    cluster.settle([[4, 1], [1]], [[2, 3], []]);
  });

  it("V5: skips two nodes that have been waiting for a third vote since the start", () => {
    const cluster = new HandMade({ switches: new Set(["two_node"] as const), expectedVotes: 3 }, [1, 2]);
    cluster.settle([[1, 2], []]);
    cluster.settle([[1], []], [[2], []]);
  });

  it("V5: detects that the wrong half, or neither, stays quorate", () => {
    for (const [tieBreakerNode, winner, loser] of [
      ["lowest", [1, 2], [3, 4]],
      ["highest", [3, 4], [1, 2]],
    ] as const) {
      const settings = { switches: new Set(["auto_tie_breaker"] as const), tieBreakerNode };
      const parts = (quorate: Rings[number], other: Rings[number]) => () => {
        const cluster = new HandMade(settings);
        cluster.settle(whole);
        cluster.settle(quorate, other);
      };
      expect(parts([winner, winner], [loser, []])).not.toThrow();
      expect(parts([winner, []], [loser, loser])).toThrow(/^V5: the tie is broken for node/);
      expect(parts([winner, []], [loser, []])).toThrow(/^V5: the tie is broken for node/);
    }
  });

  it("V5: requires both nodes of two_node to stay quorate", () => {
    const parts = (quorate: number[]) => () => {
      const cluster = new HandMade({ switches: new Set(["two_node"] as const) }, [1, 2]);
      cluster.settle([
        [1, 2],
        [1, 2],
      ]);
      cluster.settle([[1], quorate.filter((id) => id === 1)], [[2], quorate.filter((id) => id === 2)]);
    };
    expect(parts([1, 2])).not.toThrow();
    expect(parts([1])).toThrow(/^V5: two_node/);
  });
});
