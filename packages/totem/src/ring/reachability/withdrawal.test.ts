import { describe, expect, it } from "vitest";
import {
  FAILOVER_MS,
  type Facts,
  failTwice,
  joinOf,
  probe,
  QUARANTINE_MS,
  START_MS,
  situation,
} from "../../../test/situation.ts";
import { Blame } from "./blame.ts";
import type { Situation } from "./situation.ts";
import { Withdrawal } from "./withdrawal.ts";

const SPLIT_MS = 1.5 * FAILOVER_MS;

/** Node 1, of three unless the situation differs. */
class Node extends Withdrawal {
  constructor(
    readonly now: Situation = situation(),
    readonly blame = new Blame(1),
  ) {
    super(1, blame);
  }

  probe(count: number, silent: readonly number[] = []): this {
    probe(this.blame, count, silent, this.now);
    return this.stall(0);
  }

  /** Lets these nodes miss so many probes, with one answer in between. */
  lose(count: number, lossy: readonly number[]): this {
    return this.probe(1, lossy)
      .probe(1)
      .probe(count - 1, lossy);
  }

  stall(ms: number): this {
    this.review(ms, this.now);
    return this;
  }

  accuseItself(): this {
    failTwice(this.blame, 1, this.now);
    return this;
  }

  joinOfNode2(failed: readonly number[]): this {
    this.cJoinReceived(joinOf(2, { processors: [1, 2, 3], failed, unlisted: null }), this.now);
    return this;
  }

  reason(cNodes = this.now.peers) {
    return this.reasonForSilence(cNodes, this.now);
  }
}

describe("a split (spec totem 6.8)", () => {
  it("follows a stall of 1.5 failovers", () => {
    const node = new Node().lose(8, [2, 3]);
    expect(node.stall(SPLIT_MS - 1).splitFrom).toEqual([]);
    expect(node.stall(SPLIT_MS).splitFrom).toEqual([2, 3]);
  });

  describe("of two nodes", () => {
    const pair = () => new Node(situation({ peers: [2] }));
    const limitMs = (9 / 8) * FAILOVER_MS;

    it("follows a stall of 9/8 of a failover on a path that is lossy, or has missed all probes", () => {
      expect(
        pair()
          .lose(8, [2])
          .stall(limitMs - 1).splitFrom,
      ).toEqual([]);
      expect(pair().lose(8, [2]).stall(limitMs).splitFrom).toEqual([2]);
      expect(pair().probe(32, [2]).stall(limitMs).splitFrom).toEqual([2]);
      expect(new Node().probe(32, [2, 3]).stall(SPLIT_MS).splitFrom).toEqual([]);
    });

    it("needs a path that is still failing", () => {
      expect(pair().lose(4, [2]).probe(1).probe(4, [2]).probe(3).stall(limitMs).splitFrom).toEqual([2]);
      expect(pair().lose(4, [2]).probe(1).probe(4, [2]).probe(4).stall(limitMs).splitFrom).toEqual([]);
    });

    it("does not follow from an outage that is over", () => {
      const repaired = () => pair().probe(10, [2]).probe(3);
      expect(repaired().lose(7, [2]).stall(limitMs).splitFrom).toEqual([]);
      expect(repaired().probe(10, [2]).stall(limitMs).splitFrom).toEqual([]);
    });
  });

  it("is from the nodes that have missed at least 8 probes", () => {
    const node = new Node(situation({ peers: [2, 3, 4] })).lose(7, [2, 3, 4]).probe(1, [3, 4]);
    expect(node.stall(SPLIT_MS).splitFrom).toEqual([3, 4]);
  });

  it("needs a path that is lossy, and not merely cut or repaired", () => {
    const node = new Node().probe(2).probe(8, [2, 3]).probe(1, [3]);
    expect(node.stall(SPLIT_MS).splitFrom).toEqual([]);
    expect(node.probe(1, [2, 3]).stall(SPLIT_MS).splitFrom).toEqual([2, 3]);
  });

  it("also follows when all answers come late, as on a node that cannot read its packets fast enough", () => {
    const node = new Node().probe(8, [2, 3]);
    node.blame.answered(2, "late");
    expect(node.stall(SPLIT_MS).splitFrom).toEqual([2, 3]);
  });

  it("does not happen while the good paths make a majority", () => {
    expect(new Node().lose(8, [3]).stall(SPLIT_MS).splitFrom).toEqual([]);
  });

  it("ends when one of the nodes is no longer listed", () => {
    const node = new Node().lose(8, [2, 3]).stall(SPLIT_MS);
    node.review(0, situation({ peers: [2] }));
    expect(node.splitFrom).toEqual([]);
  });

  it("ends after the quarantine time", () => {
    const node = new Node().lose(8, [2, 3]).stall(SPLIT_MS);
    node.review(0, situation({ nowMs: START_MS + QUARANTINE_MS - 1 }));
    expect(node.splitFrom).toEqual([2, 3]);
    node.review(0, situation({ nowMs: START_MS + QUARANTINE_MS }));
    expect(node.splitFrom).toEqual([]);
  });

  it("ends when one node has answered ten probes in a row, and is not repeated for old misses", () => {
    const node = new Node().lose(8, [2, 3]).stall(SPLIT_MS);
    expect(node.probe(9, [3]).splitFrom).toEqual([2, 3]);
    expect(node.probe(1, [3]).splitFrom).toEqual([]);
    expect(node.stall(SPLIT_MS).splitFrom).toEqual([]);
  });
});

describe("a node that accuses itself (spec totem 6.8)", () => {
  it("withdraws from C nodes that are quorate by themselves", () => {
    expect(new Node().probe(10).reason()).toBeNull();
    expect(new Node().probe(10).accuseItself().reason()).toBe("failures");
  });

  it("stays if they need its vote", () => {
    expect(new Node(situation({ peers: [2, 3, 4] })).accuseItself().reason([2, 3])).toBeNull();
  });

  it("stays with a single C node, even if that would be quorate", () => {
    expect(new Node(situation({ wouldBeQuorate: () => true })).accuseItself().reason([2])).toBeNull();
  });

  it("returns when a join shows that they have lost a node that they need", () => {
    const node = new Node().accuseItself();
    expect(node.joinOfNode2([1]).reason()).toBe("failures");
    expect(node.joinOfNode2([3]).reason()).toBeNull();
  });

  it("returns when such a node misses all probes while another one answers", () => {
    const node = new Node().accuseItself();
    expect(node.probe(31, [3]).reason()).toBe("failures");
    expect(node.probe(1, [3]).reason()).toBeNull();
  });

  it("returns when they have formed further rings without it, once it reaches a majority", () => {
    const hearing = (ahead: number) => {
      const node = new Node().accuseItself();
      node.ringHeard(node.now.ringSequence + ahead);
      return node;
    };
    expect(hearing(0).probe(10).reason()).toBe("failures");
    expect(hearing(4).probe(9).reason()).toBe("failures");
    expect(hearing(4).probe(10, [3]).reason()).toBeNull();
  });

  it("stays away while none of them answers", () => {
    expect(new Node().accuseItself().probe(32, [2, 3]).reason()).toBe("failures");
  });
});

describe("a node that a quorate ring of C nodes has excluded (spec totem 6.8)", () => {
  const cutOff = (failed = [2]) => new Node(situation({ gather: { failed } })).joinOfNode2([1]).probe(5, [3]);

  it("withdraws while it does not reach one of them", () => {
    expect(cutOff().reason()).toBe("partition");
    expect(cutOff().probe(1).reason()).toBeNull();
  });

  it("stays while the candidates that it reaches would be quorate, because the join may be outdated or wrong", () => {
    expect(cutOff([]).reason()).toBeNull();
    expect(cutOff([3]).reason()).toBeNull();
  });

  it("returns when it is proposed", () => {
    expect(cutOff().joinOfNode2([]).reason()).toBeNull();
  });

  it("forgets the join when it may have missed a later one", () => {
    expect(cutOff().probe(5, [2, 3]).reason()).toBeNull();
  });
});

describe("a node whose broken path keeps its ring from merging with C nodes (spec totem 6.8)", () => {
  const obstructing = (facts: Facts = {}, failed = [1], down = [3]) =>
    new Node(situation({ peers: [2, 3, 4], members: [1, 4], ...facts })).probe(5, down).joinOfNode2(failed);

  it("withdraws for two failovers, or until the path works", () => {
    const node = obstructing();
    const after = (ms: number) => node.reasonForSilence([2, 3], { ...node.now, nowMs: START_MS + ms });
    expect(after(2 * FAILOVER_MS - 1)).toBe("partition");
    expect(after(2 * FAILOVER_MS)).toBeNull();
    expect(node.probe(1).reason()).toBeNull();
  });

  it("stays away when a later join shows no broken path", () => {
    const node = obstructing({ wouldBeQuorate: (ids) => ids.includes(2) && ids.includes(4) });
    expect(node.joinOfNode2([1, 3]).reason()).toBe("partition");
  });

  it("stays if it is proposed, or reaches them all", () => {
    expect(obstructing({ peers: [2, 3, 4, 5, 6] }, []).reason()).toBeNull();
    expect(obstructing({}, [1], [4]).reason()).toBeNull();
  });

  it("stays if its ring is quorate, or the others would not be", () => {
    expect(obstructing({ wouldBeQuorate: (ids) => ids.includes(4) }).reason()).toBeNull();
    expect(obstructing({ peers: [2, 3, 4, 5, 6] }).reason()).toBeNull();
  });
});
