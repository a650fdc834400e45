import { beforeEach, describe, expect, it } from "vitest";
import { ReplicaChecker, type ReplicaView } from "./replica-checker.ts";

const NODE_COUNT = 3;
const applied = (...order: number[]): ReplicaView => ({ pid: 1, epoch: 1, order });

describe("ReplicaChecker, after one acknowledged write", () => {
  let checker: ReplicaChecker;
  beforeEach(() => {
    checker = new ReplicaChecker("disk");
    for (const nodeId of [1, 2]) checker.runs(nodeId, true, 0);
    checker.began({ id: 1, key: "a", expected: undefined, value: 7 }, 0);
    checker.compare(applied(1), 0);
    checker.ended(1, true, 10, applied(1), NODE_COUNT);
  });

  it("accepts a final state that has the write", () => {
    expect(() => checker.finish(applied(1), new Map([["a", 7]]))).not.toThrow();
  });

  it("fails if the write is lost", () => {
    expect(() => checker.finish(applied(), new Map())).toThrow("write 1 was acknowledged and is lost");
  });

  it("fails if a member applies another write in its place", () => {
    expect(() => checker.compare(applied(2), 0)).toThrow("other members have write 1 there");
  });

  it("fails if a later read does not see it", () => {
    const endRead = checker.read();
    expect(() => endRead(applied())).toThrow("sees 0 of 1 acknowledged writes");
  });
});
