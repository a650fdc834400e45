import { describe, expect, it } from "vitest";
import { Proposals } from "../../src/protocol/proposals.ts";
import { Reads } from "../../src/protocol/reads.ts";
import { ABC, proposal, VIOLATION, voters } from "./samples.ts";

describe("reads", () => {
  function begin(rounds: number) {
    const reads = new Reads();
    for (let i = 1; i <= rounds; i++) {
      expect(reads.request()).toEqual(i);
      expect(reads.request()).toEqual(i);
      expect(reads.next()).toEqual(i);
    }
    const served = (appliedIndex: number) => {
      reads.serve(voters(ABC), appliedIndex);
      return reads.served;
    };
    const confirm = (sequence: number, ...ids: string[]) => {
      for (const id of ids) reads.confirmed(sequence, id);
    };
    return { reads, served, confirm };
  }

  it("wait for their own message, and for the entries before it", () => {
    const { reads, served, confirm } = begin(2);
    confirm(2, "a", "b");
    expect(served(9)).toBe(0);
    reads.delivered(1, 5);
    expect(served(4)).toBe(0);
    expect(served(5)).toBe(1);
    expect(served(9)).toBe(1);
    expect(reads.isIdle).toBe(false);
    reads.delivered(2, 6);
    expect(served(6)).toBe(2);
    expect(reads.isIdle).toBe(true);
    expect(reads.next()).toBeNull();
  });

  it("wait for a quorum that confirms their round or a later one", () => {
    const { reads, served, confirm } = begin(3);
    for (const sequence of [1, 2, 3]) reads.delivered(sequence, 1);
    confirm(3, "a", "a", "x");
    expect(served(1)).toBe(0);
    confirm(2, "b");
    expect(served(1)).toBe(2);
  });

  it("have at most four rounds on their way", () => {
    const { reads } = begin(4);
    expect(reads.request()).toBe(5);
    expect(reads.next()).toBeNull();
  });

  it("begin again after the end of a term", () => {
    const { reads, served, confirm } = begin(1);
    reads.delivered(1, 1);
    confirm(1, "a");
    reads.endTerm();
    confirm(1, "a", "b");
    expect(served(1)).toBe(0);
    expect(reads.isIdle).toBe(false);
    expect(reads.next()).toBe(2);
    const idle = new Reads();
    idle.endTerm();
    expect(idle.isIdle).toBe(true);
  });
});

describe("proposals", () => {
  /** The first `sent` commands are on their way, each in a message of its own. */
  function begin(commands: string, sent: number) {
    const proposals = new Proposals();
    const all = [...commands].map((command) => proposal(command));
    for (const [i, each] of all.entries()) {
      proposals.queued.push(each);
      if (i < sent) expect(proposals.next()).toEqual({ sequence: i + 1, proposals: [each] });
    }
    const next = () =>
      proposals
        .next()
        ?.proposals.map(({ command }) => command)
        .join("");
    return { proposals, all, next, outcomes: () => all.map(({ outcomes }) => outcomes) };
  }

  it("share a message while four are on their way, and each gets its own result", () => {
    const { proposals, next, outcomes } = begin("abcdef", 4);
    expect(next()).toBeUndefined();
    proposals.delivered();
    expect(next()).toBe("ef");
    for (const sequence of [1, 2, 3, 4]) proposals.applied(sequence, [sequence]);
    expect(proposals.isIdle).toBe(false);
    proposals.applied(5, [5, 6]);
    expect(outcomes()).toEqual([1, 2, 3, 4, 5, 6].map((value) => [{ value }]));
    expect(proposals.isIdle).toBe(true);
  });

  it("fill a message up to 256 KiB", () => {
    const { proposals } = begin("", 0);
    proposals.queued.push(...[256 * 1024 - 1, 1, 1].map((length) => proposal("x".repeat(length))));
    expect(proposals.isIdle).toBe(false);
    expect([1, 2, 3].map(() => proposals.next()?.proposals.length)).toEqual([2, 1, undefined]);
  });

  it("are applied in their order", () => {
    expect(() => begin("ab", 2).proposals.applied(2, [])).toThrow(VIOLATION);
  });

  it("are sent again in a new term, in their order, unless they were applied", () => {
    const { proposals, next } = begin("abcde", 4);
    proposals.applied(1, []);
    proposals.beginTerm();
    expect(next()).toBe("bcde");
  });

  it("are neither sent again nor settled once they are cancelled", () => {
    const { proposals, all, next, outcomes } = begin("abcd", 2);
    expect(all.slice(0, 3).map((each) => proposals.cancel(each))).toEqual([false, false, true]);
    proposals.applied(1, []);
    proposals.beginTerm();
    expect(next()).toBe("d");
    expect(outcomes().flat()).toEqual([]);
  });

  it("have an unknown outcome after a snapshot, and only that", () => {
    const { proposals, next, outcomes } = begin("abc", 2);
    proposals.snapshotRestored();
    proposals.applied(1, []);
    proposals.beginTerm();
    expect(next()).toBe("c");
    proposals.applied(2, []);
    expect(outcomes()).toEqual([["unknown"], ["unknown"], []]);
  });
});
