import { describe, expect, it } from "vitest";
import { Progress } from "../../src/protocol/commit.ts";
import { ABC, copyOf, member, OWN, term, VIOLATION, voters, write } from "./samples.ts";

/** Member "a" in a term that begins at index 2. Entry 3 is its own, and "b" has proposed 4 and 5. */
function begin({ all = voters(ABC), hasDisk = false, certain = 5 } = {}) {
  const { log } = copyOf([term(1), term(2, { voters: all }), write(1, { session: OWN }), write(1), write(2)]);
  log.certainTo(certain);
  const self = member("a");
  const progress = new Progress(log.lastTerm!, log, self, OWN, hasDisk);
  const group = (indexes: Record<string, number>) => [
    self,
    ...Object.entries(indexes).map(([id, index]) => member(id, index)),
  ];
  const commit = (indexes: Record<string, number>) => progress.commitIndex(group(indexes));
  return { log, self, progress, group, commit };
}

describe("the commit index", () => {
  it("is the highest that a quorum has, and does not fall", () => {
    const { log, commit } = begin();
    expect(commit({})).toBe(0);
    expect(commit({ b: 4, c: 3 })).toBe(4);
    expect(commit({ b: 3, c: 4, d: 5 })).toBe(4);
    log.commitTo(4);
    expect(commit({ b: 3 })).toBe(4);
  });

  it("stays at the certain index, and before the term until a quorum has its first entry", () => {
    expect(begin({ certain: 3 }).commit({ b: 5, c: 5 })).toBe(3);
    const { progress, commit } = begin();
    expect(commit({ b: 1, c: 1 })).toBe(0);
    expect(progress.isEstablished).toBe(false);
    expect(commit({ b: 2 })).toBe(2);
    expect(progress.isEstablished).toBe(true);
    expect(commit({})).toBe(0);
    expect(progress.isEstablished).toBe(true);
  });

  it("counts this member only as far as its disk has the log", () => {
    const { log, commit } = begin({ hasDisk: true });
    expect(commit({ b: 5 })).toBe(0);
    expect(commit({ b: 5, c: 4 })).toBe(4);
    log.durableIndex = 3;
    expect(commit({ b: 5 })).toBe(3);
  });

  it("needs both lists while the voters change", () => {
    const { commit } = begin({ all: voters({ 1: "a", 4: "d", 5: "e" }, ABC) });
    expect(commit({ d: 5, e: 5 })).toBe(0);
    expect(commit({ b: 5, c: 5 })).toBe(0);
    expect(commit({ b: 3, d: 5 })).toBe(3);
  });

  it("needs the holders of the votes, and copies on a majority of the nodes", () => {
    const other = (changes = {}) => member("x", 5, { nodeId: 2, ...changes });
    const plain = begin();
    expect(plain.progress.commitIndex([plain.self, other()])).toBe(0);
    const { progress, self } = begin({ all: voters({ 1: "a", 2: "a", 3: "c" }) });
    const others = [other(), other({ nodeId: 1 }), other({ mode: null }), { ...other(), status: null }];
    expect(others.map((each) => progress.commitIndex([self, each]))).toEqual([5, 0, 0, 0]);
  });
});

describe("an acknowledgement", () => {
  it("covers what is durable, from the first entry of the term on, and is never taken back", () => {
    const { log, progress } = begin({ hasDisk: true });
    log.durableIndex = 1;
    expect(progress.pendingAck).toBe("none");
    expect(progress.takeAck(false)).toBe(0);
    log.durableIndex = 2;
    expect(progress.pendingAck).toBe("urgent");
    expect(progress.takeAck(false)).toBe(2);
    expect(progress.pendingAck).toBe("none");
    log.durableIndex = 1;
    expect(() => progress.takeAck(false)).toThrow(VIOLATION);
  });

  it.each([
    ["its own entry that nobody has acknowledged", 3, 2, ABC, "canWait"],
    ["its own entry that another has acknowledged", 3, 3, ABC, "urgent"],
    ["the entry of another", 4, 2, ABC, "urgent"],
    ["the only voter", 3, 2, { 1: "a" }, "urgent"],
  ])("can wait, or not, for %s", (_, durable, certain, holders, expected) => {
    const { log, progress } = begin({ hasDisk: true, certain, all: voters(holders) });
    log.durableIndex = durable;
    expect(progress.pendingAck).toBe(expected);
  });

  it.each([
    ["the proposer and another had the entry first", 4, { b: 0, c: 4 }, "canWait"],
    ["it was needed", 4, { b: 0, c: 3 }, "urgent"],
    ["it was for its own entry", 3, { b: 3, c: 3 }, "urgent"],
    ["it was for the term", 2, { b: 2, c: 2 }, "urgent"],
    ["it was for nothing", 0, { b: 2, c: 2 }, "urgent"],
  ])("can wait, or not, if at the last one %s", (_, index, indexes, expected) => {
    const { self, progress, group } = begin();
    self.matchIndex = 5;
    progress.ownAckDelivered(index, [...group(indexes), { ...member("d"), status: null }]);
    expect(progress.pendingAck).toBe(expected);
  });

  it("is urgent again once the member proposes", () => {
    const { log, progress, group } = begin();
    progress.ownAckDelivered(4, group({ b: 4, c: 4 }));
    const pending = [false, true].map((withCommands) => {
      progress.takeAck(withCommands);
      log.append(write(log.lastIndex));
      return progress.pendingAck;
    });
    expect(pending).toEqual(["canWait", "urgent"]);
  });
});
