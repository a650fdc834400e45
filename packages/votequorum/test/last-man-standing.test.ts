import { describe, expect, it } from "vitest";
import { VoteCluster } from "./vote-cluster.ts";

/** Four nodes that have not met yet. */
function four({ tieBreaker = false } = {}): VoteCluster {
  const cluster = new VoteCluster(4, { last_man_standing: 1, ...(tieBreaker && { auto_tie_breaker: 1 }) });
  cluster.boot(1, 2, 3, 4);
  return cluster;
}

/** Returns node 1's expected votes after any open window of last_man_standing has expired. */
function expectedAfterWindow(cluster: VoteCluster): number {
  const node = cluster.nodes.get(1)!;
  node.expireTimers();
  return node.client().info().expectedVotes;
}

describe("last_man_standing (spec services-quorum-cmap-cfg 3.7)", () => {
  it("lowers the expected votes when a node has left a ring that is still quorate", () => {
    const cluster = four();
    cluster.form([1, 2, 3, 4]);
    cluster.kill(4);
    cluster.form([1, 2, 3]);
    expect(expectedAfterWindow(cluster)).toBe(3);
  });

  it("begins its window again when another node leaves", () => {
    const cluster = new VoteCluster(5, { last_man_standing: 1 });
    cluster.boot(1, 2, 3, 4, 5);
    for (const count of [5, 4, 3]) cluster.form([1, 2, 3, 4, 5].slice(0, count));
    expect(cluster.nodes.get(1)!.timers).toHaveLength(1);
  });

  it("lowers nothing in a ring that no node has left", () => {
    const cluster = four();
    cluster.form([1, 2, 3]);
    expect(expectedAfterWindow(cluster)).toBe(4);
  });

  it("opens no window in a ring that has lost quorum", () => {
    const cluster = four();
    cluster.form([1, 2, 3, 4]);
    cluster.kill(4);
    cluster.kill(3);
    cluster.form([1, 2]);
    expect(cluster.nodes.get(1)!.timers).toEqual([]);
  });

  it("opens a window for the half with the tie breaker, not for the other one nor for all", () => {
    const cluster = four({ tieBreaker: true });
    const windows = () => [...cluster.nodes.values()].map(({ timers }) => timers.length);
    cluster.form([1, 2, 3, 4]);
    cluster.form([1, 2, 3, 4]);
    expect(windows()).toEqual([0, 0, 0, 0]);
    cluster.form([1, 2]);
    cluster.form([3, 4]);
    expect(windows()).toEqual([1, 1, 0, 0]);
  });
});
