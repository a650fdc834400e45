import { describe, expect, it } from "vitest";
import { LockChecker, type LockNode, type LockRequest } from "./lock-checker.ts";

/** Three nodes in one ring, unless the test moves them. */
function cluster() {
  const ring = (members: readonly number[], sequence: number) => ({
    state: "operational",
    members,
    ringId: { representative: members[0]!, sequence },
  });
  const nodes = [1, 2, 3].map((nodeId) => ({
    nodeId,
    alive: true,
    paused: false,
    executive: { synchronizing: false as boolean },
    totem: ring([1, 2, 3], 4),
  })) satisfies LockNode[];
  const checker = new LockChecker(() => nodes, nodes.length);
  /** A request of that node's only process. */
  const ask = (nodeId: number, order = 1): LockRequest => {
    const node = nodes[nodeId - 1]!;
    const request: LockRequest = { node, name: "a", order, process: nodeId, token: 0n, state: "waiting" };
    checker.asked(request);
    return request;
  };
  const grant = (request: LockRequest, token: bigint) => {
    request.token = token;
    checker.granted(request);
  };
  /** As the simulation does: a fault counts when it is still there a moment later. */
  const check = () => checker.check(checker.faults());
  return { nodes, ring, checker, ask, grant, check };
}

describe("LockChecker", () => {
  it("accepts consecutive holders", () => {
    const { checker, ask, grant, check } = cluster();
    const [first, second] = [ask(1), ask(2)];
    grant(first, 1n);
    check();
    checker.released(first);
    grant(second, 2n);
    check();
  });

  it("detects two holders in one ring", () => {
    const { ask, grant, check } = cluster();
    grant(ask(1), 1n);
    grant(ask(2), 2n);
    expect(check).toThrow(/a in ring 1\.4 is held by request 1 of process 1 .* and request 1 of process 2/);
  });

  it("detects a holder without a majority, except during a ring change", () => {
    const { nodes, ring, ask, grant, check } = cluster();
    grant(ask(1), 1n);
    nodes[0]!.totem = ring([1], 8);
    nodes[0]!.executive.synchronizing = true;
    check();
    nodes[0]!.executive.synchronizing = false;
    expect(check).toThrow("a is held without a majority by request 1 of process 1");
  });

  it("detects a repeated or decreasing token", () => {
    const { checker, ask, grant } = cluster();
    const first = ask(1);
    grant(first, 5n);
    checker.released(first);
    expect(() => grant(ask(2), 5n)).toThrow("5 is granted a second time");
    expect(() => grant(ask(3), 4n)).toThrow(/4 for request 1 of process 3 .* after 5/);
  });

  it("detects a request overtaken by a later one of the same process", () => {
    const { ask, grant } = cluster();
    ask(1, 1);
    expect(() => grant(ask(1, 2), 1n)).toThrow(/request 1 .* is overtaken by request 2/);
  });
});
