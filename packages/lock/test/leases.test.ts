import { service } from "@corosync/lock";
import { beforeEach, describe, expect, it, vi } from "vitest";
import { REQUEST } from "../src/protocol.ts";
import { LEASE_MS, LockCluster, LockNode } from "./lock-cluster.ts";
import {
  cluster,
  exchange,
  expectGrantAfter,
  form,
  hanging,
  Program,
  pass,
  programs,
  STEP_MS,
  startWith,
  tryAcquire,
} from "./programs.ts";

const RENEWAL_MS = LEASE_MS / 5;

beforeEach(() => startWith(new LockCluster(3)));

/** The holder has just renewed its lease when this resolves. */
async function holderAndCandidate(): Promise<[Program, Program]> {
  const holder = new Program(1);
  await exchange();
  const candidate = new Program(2);
  await pass(LEASE_MS);
  expect([holder.held, candidate.held]).toEqual([["a"], []]);
  return [holder, candidate];
}

describe("a lease", () => {
  it("ends before the successor begins when the holder's engine hangs, however soon it is excluded", async () => {
    const [holder, candidate] = await holderAndCandidate();
    hanging.add(cluster.node(1));
    await form([2, 3]);
    await pass(0.9 * LEASE_MS - STEP_MS);
    expect(holder.held).toEqual(["a"]);
    await pass(STEP_MS);
    expect(holder.lock!.signal.reason).toMatchObject({
      code: "CS_ERR_TIMEOUT",
      message: expect.stringMatching(/^lock a.*The lock's lease of 13750 ms was not renewed/s),
    });
    await expectGrantAfter(candidate, 1250);
    expect(candidate.lock!.token).toBeGreaterThan(holder.lock!.token);
  });

  it("ends when the program hangs, which sees that as soon as it resumes", async () => {
    const [holder, candidate] = await holderAndCandidate();
    hanging.add(holder);
    await expectGrantAfter(candidate, LEASE_MS);
    expect([holder.lock!.held, holder.lock!.signal.aborted]).toEqual([false, false]);
    hanging.clear();
    holder.acquire("b");
    await exchange();
    expect([holder.lock!.signal.aborted, holder.held]).toEqual([true, ["b"]]);
  });

  it("lasts while the ring is stalled until another node is excluded", async () => {
    const [holder] = await holderAndCandidate();
    hanging.add(cluster.node(3));
    await pass(RENEWAL_MS + 8500);
    await form([1, 2]);
    await pass(LEASE_MS);
    expect(holder.held).toEqual(["a"]);
  });

  it("is not waited for after a release", async () => {
    const [holder, candidate] = await holderAndCandidate();
    await holder.lock!.release();
    await exchange();
    expect([holder.held, candidate.held]).toEqual([[], ["a"]]);
  });

  it("is not brought back by a renewal that the program sees after its end", async () => {
    const [holder] = await holderAndCandidate();
    holder.acquire("a");
    cluster.node(1).pass(RENEWAL_MS);
    holder.timers.nowMs += LEASE_MS;
    await exchange();
    expect(holder.lock!.signal.reason).toMatchObject({ code: "CS_ERR_TIMEOUT" });
    expect([holder.lock!.held, holder.errors]).toEqual([false, []]);
  });

  it("is over for the program at nine tenths of its length, even if no timer has run", async () => {
    const [holder] = await holderAndCandidate();
    holder.timers.nowMs += 0.9 * LEASE_MS - 1;
    expect(holder.held).toEqual(["a"]);
    holder.timers.nowMs += 1;
    expect(holder.held).toEqual([]);
  });

  it("that is over when the program sees the grant gives no lock", async () => {
    const program = new Program(1, []);
    await program.locks.status("a");
    hanging.add(cluster.node(3));
    program.acquire("a");
    await pass(LEASE_MS);
    hanging.clear();
    await exchange();
    expect([program.granted, program.errors]).toMatchObject([[], [{ code: "CS_ERR_INTERRUPT" }]]);
  });

  it("is the longest time for which a release waits for an engine that hangs", async () => {
    const [holder] = await holderAndCandidate();
    const { requests } = cluster.node(1).engine;
    vi.spyOn(requests[REQUEST.release.id]!, "handle").mockReturnValue("later");
    const released = vi.fn();
    void holder.lock!.release().then(released);
    await pass(LEASE_MS - STEP_MS);
    expect(released).not.toHaveBeenCalled();
    await pass(STEP_MS);
    expect(released).toHaveBeenCalled();
  });

  it("is not waited for when its holder has seen that the quorum was lost", async () => {
    const [holder, candidate] = await holderAndCandidate();
    const held = vi.fn();
    holder.lock!.signal.addEventListener("abort", () => held(holder.held));
    for (const isQuorate of [false, true]) {
      cluster.node(3).reportQuorum(isQuorate);
      await exchange();
    }
    expect([held.mock.calls, candidate.held]).toEqual([[[[]]], ["a"]]);
  });

  it("leaves no timer that would keep the process running after its connection has ended", async () => {
    const program = new Program(1, []);
    const wait = new AbortController();
    program.acquire("a", { waitMs: 60_000, signal: wait.signal });
    await pass(RENEWAL_MS);
    wait.abort();
    expect([program.held, program.timers.timers.length]).toEqual([["a"], 1]);
    await program.connector.close();
    await exchange();
    expect(program.timers.timers).toEqual([]);
  });

  it("must have a usable length", () => {
    for (const text of ["", "99", "099", "1e4", "3 s"])
      expect(() => service.createEngine(new Map([["lease_timeout", text]]))).toThrow(
        "lease_timeout must be between",
      );
  });
});

describe("a wait for a lock", () => {
  it("can be given up while the grant is on its way", async () => {
    const program = new Program(1, []);
    const wait = new AbortController();
    hanging.add(cluster.node(3));
    program.acquire("a", { signal: wait.signal });
    await exchange();
    hanging.clear();
    hanging.add(program);
    await exchange();
    wait.abort();
    await exchange();
    hanging.clear();
    await exchange();
    expect([program.granted, program.errors]).toEqual([[], [wait.signal.reason]]);
    expect(await tryAcquire(2, "a")).toBe(true);
  });

  it("has a limit up to the longest delay of a timer", async () => {
    const program = new Program(1, []);
    for (const waitMs of [2 ** 31 - 1, 2 ** 31]) program.acquire("a", { waitMs });
    expect(program.timers.timers).toMatchObject([{ ms: 2 ** 31 - 1 }]);
    await exchange();
  });
});

describe("a program with many locks", () => {
  const names = (count: number) => Array.from({ length: count }, (_, at) => `lock ${at}`);

  async function messagesDuring(ms: number): Promise<number> {
    const { log } = cluster.node(1).ring!;
    const before = log.length;
    await pass(ms);
    return log.length - before;
  }

  it("sends as few messages as with one, and none without a lock", async () => {
    const program = new Program(1);
    await exchange();
    // The renewal, and a confirmation from each member.
    expect(await messagesDuring(RENEWAL_MS)).toBe(4);
    for (const name of names(100)) program.acquire(name);
    await exchange();
    expect(await messagesDuring(2 * RENEWAL_MS)).toBe(8);
    expect(program.held).toHaveLength(101);
    await Promise.all(program.granted.map((lock) => lock.release()));
    await exchange();
    expect(await messagesDuring(RENEWAL_MS)).toBe(0);
  });

  it("gets them with one message each, and keeps them while another node pauses and returns", async () => {
    const program = new Program(1, names(100));
    expect(await messagesDuring(0)).toBeLessThan(120);
    hanging.add(cluster.node(3));
    await pass(RENEWAL_MS);
    await form([1, 2]);
    hanging.clear();
    await form([3]);
    await form([1, 2, 3]);
    await pass(LEASE_MS);
    expect(program.held).toHaveLength(100);
  });

  it("does not prolong the lease of a lock that it has lost by renewing that of others", async () => {
    const [holder, candidate] = await holderAndCandidate();
    await form([1], [2, 3]);
    await form([1, 2, 3]);
    holder.acquire("b");
    await expectGrantAfter(candidate, LEASE_MS);
    expect(holder.held).toEqual(["b"]);
  });
});

/** Lets a program on node 1 take the lock, which nodes 1 and 2 confirm, and then stops node 1. */
async function holderThatNode3DoesNotKnow(): Promise<Program> {
  await form([1, 2], [3]);
  const holder = new Program(1);
  await pass(LEASE_MS);
  hanging.add(cluster.node(1));
  expect(holder.held).toEqual(["a"]);
  return holder;
}

/** Adds nodes 4 and 5, which have run for a long time without a vote, and know no lease. */
async function addNewcomers(): Promise<void> {
  for (const nodeId of [4, 5]) cluster.add(new LockNode(nodeId, 3)).nowMs = LEASE_MS;
  setVoters(1, 2, 3);
  await form([4], [5]);
}

/** Sets the voters as embedded peers do, whose quorum does not follow from the nodelist. */
function setVoters(...voters: number[]): void {
  for (const node of cluster.nodes.values()) {
    node.voters = voters;
    node.map.setNumber("nodelist.open", "u32", 1);
  }
}

describe("a new ring", () => {
  it("passes on a lease, so that it is kept by voters of which none has confirmed it", async () => {
    await addNewcomers();
    await holderThatNode3DoesNotKnow();
    await form([2, 3, 4]);
    setVoters(3, 4, 5);
    await form([2], [4, 5]);
    await expectGrantAfter(new Program(5), LEASE_MS);
  });

  it("passes on the lease of a holder that is still a member", async () => {
    await addNewcomers();
    await holderThatNode3DoesNotKnow();
    // The engine takes part in the ring, but the program cannot renew in it.
    hanging.clear();
    for (const program of programs) hanging.add(program);
    await form([1, 2, 4, 5]);
    hanging.add(cluster.node(1));
    setVoters(3, 4, 5);
    await form([2], [4, 5]);
    await expectGrantAfter(new Program(5), LEASE_MS);
  });

  it("passes on that a member has restarted, and may have forgotten a lease", async () => {
    await addNewcomers();
    await holderThatNode3DoesNotKnow();
    cluster.restart(2);
    setVoters(1, 2, 3);
    await form([2, 3, 4]);
    setVoters(3, 4, 5);
    await form([2], [4, 5]);
    await expectGrantAfter(new Program(5), LEASE_MS);
  });

  it("grants the locks that no absent program holds at once", async () => {
    await holderThatNode3DoesNotKnow();
    await form([2, 3]);
    expect(await tryAcquire(3, "a")).toBeNull();
    expect(await tryAcquire(3, "b")).toBe(true);
  });
});

describe("after a restart", () => {
  it.each([[[1, 2, 3]], [[]]])(
    "of the only node that knew of a lease, its length is waited for with the nodelist %j",
    async (nodelist) => {
      await holderThatNode3DoesNotKnow();
      cluster.restart(2);
      for (const { map } of cluster.nodes.values()) {
        for (const at of [0, 1, 2]) map.delete(`nodelist.node.${at}.nodeid`);
        for (const nodeId of nodelist) map.setNumber(`nodelist.node.${nodeId - 1}.nodeid`, "u32", nodeId);
      }
      await form([2, 3]);
      await expectGrantAfter(new Program(3), LEASE_MS);
    },
  );

  it("of all voters, the lease of a node without a vote is waited for, although they do not list it", async () => {
    cluster.add(new LockNode(4, 3));
    await form([1, 2, 3, 4]);
    const holder = new Program(4);
    await pass(LEASE_MS);
    expect(holder.held).toEqual(["a"]);
    hanging.add(cluster.node(4));
    for (const nodeId of [1, 2, 3]) cluster.restart(nodeId).map.setNumber("nodelist.open", "u32", 1);
    await form([1, 2, 3]);
    await expectGrantAfter(new Program(1), LEASE_MS);
  });

  it("of a node that the others went on without, nothing is waited for", async () => {
    await form([1, 2]);
    cluster.restart(3);
    for (const { map } of cluster.nodes.values()) map.setNumber("nodelist.open", "u32", 1);
    await form([1, 2, 3]);
    expect(await tryAcquire(3, "a")).toBe(true);
  });
});

describe("nodes with different values of lease_timeout", () => {
  async function restartWith(...leasesMs: number[]): Promise<void> {
    for (const [at, leaseMs] of leasesMs.entries()) cluster.restart(at + 1, leaseMs);
    await form([1, 2, 3]);
  }

  it("let a program compute for longer if all have a long one", async () => {
    await restartWith(60_000, 60_000, 60_000);
    const holder = new Program(1);
    await exchange();
    hanging.add(holder);
    await pass(30_000);
    expect(holder.held).toEqual(["a"]);
  });

  it("confirm the shortest, which is all that they wait for after a restart", async () => {
    await restartWith(60_000, 2000, 2000);
    const holder = new Program(1);
    await pass(3000);
    expect(holder.held).toEqual(["a"]);
    hanging.add(cluster.node(1));
    for (const nodeId of [2, 3]) cluster.restart(nodeId, 2000);
    await form([2, 3]);
    await expectGrantAfter(new Program(2), 2000);
  });

  it("wait for the longest after one of them has restarted with a shorter one", async () => {
    await holderThatNode3DoesNotKnow();
    cluster.restart(2, 2000);
    await form([2, 3]);
    await expectGrantAfter(new Program(2), LEASE_MS);
  });
});
