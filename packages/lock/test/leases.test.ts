import { setImmediate as nextTurn } from "node:timers/promises";
import { type Clock, type Lock, Locks, service } from "@corosync/lock";
import { TestConnector, TestNode } from "@corosync/service/testing";
import { beforeEach, expect, it } from "vitest";
import { LockCluster } from "./lock-cluster.ts";

/** The default without any timeouts in the map. */
const LEASE_MS = 13_750;
const STEP_MS = 250;

let cluster: LockCluster;
/** The engines and the programs that do nothing at present. */
let hanging: Set<object>;
let programs: Program[];

/** A program with a clock of its own. */
class Program implements Clock {
  readonly timers = new TestNode();
  readonly locks: Locks;
  lock: Lock | null = null;

  constructor(nodeId: number) {
    this.locks = new Locks(new TestConnector(cluster.node(nodeId).engine), this);
    programs.push(this);
    this.locks.acquire("a").then(
      (lock) => {
        this.lock = lock;
      },
      () => undefined,
    );
  }

  nowMs = () => this.timers.nowMs;

  setTimer(ms: number, expired: () => void): () => void {
    const timer = { ms, atMs: this.timers.nowMs + ms, expired };
    this.timers.timers.push(timer);
    return () => {
      this.timers.timers = this.timers.timers.filter((other) => other !== timer);
    };
  }
}

/** Lets time pass, and checks at each step that no two programs hold the lock. */
async function pass(ms: number): Promise<void> {
  for (let passed = 0; passed < ms; passed += STEP_MS) {
    const nodes = [...cluster.nodes.values()];
    for (const [part, timers] of [
      ...programs.map((p) => [p, p.timers] as const),
      ...nodes.map((n) => [n, n] as const),
    ])
      if (hanging.has(part)) timers.nowMs += STEP_MS;
      else timers.pass(STEP_MS);
    for (let round = 0; round < 10; round++) {
      await nextTurn();
      while (nodes.filter((node) => !hanging.has(node) && cluster.step(node)).length > 0);
    }
    expect(programs.filter(({ lock }) => lock?.held).length).toBeLessThan(2);
  }
}

beforeEach(() => {
  cluster = new LockCluster(3);
  hanging = new Set();
  programs = [];
  cluster.form([1, 2, 3]);
  cluster.settle();
});

async function holderAndCandidate(): Promise<[Program, Program]> {
  const holder = new Program(1);
  await pass(1000);
  const candidate = new Program(2);
  await pass(2 * LEASE_MS);
  expect([holder.lock?.held, candidate.lock]).toEqual([true, null]);
  return [holder, candidate];
}

it("ends the lease of a holder whose engine hangs before its successor begins, however soon it is excluded", async () => {
  const [holder, candidate] = await holderAndCandidate();
  hanging.add(cluster.node(1));
  cluster.form([2, 3]);
  await pass(LEASE_MS + 1000);
  expect(holder.lock!.signal.reason).toMatchObject({ code: "CS_ERR_TIMEOUT" });
  expect(candidate.lock?.held).toBe(true);
  expect(candidate.lock!.token).toBeGreaterThan(holder.lock!.token);
});

it.each([[[1, 2, 3]], [[]]])(
  "waits for the old lease after the only node that knew of it has restarted with the nodelist %j",
  async (nodelist) => {
    cluster.form([1, 2], [3]);
    const holder = new Program(1);
    await pass(2 * LEASE_MS);
    expect(holder.lock?.held).toBe(true);
    hanging.add(cluster.node(1));
    cluster.restart(2);
    const { map } = cluster.node(2);
    for (const at of [0, 1, 2]) map.delete(`nodelist.node.${at}.nodeid`);
    for (const nodeId of nodelist) map.setNumber(`nodelist.node.${nodeId - 1}.nodeid`, "u32", nodeId);
    cluster.form([2, 3]);
    await pass(STEP_MS);
    const candidate = new Program(3);
    await pass(LEASE_MS + 1000);
    expect(candidate.lock?.held).toBe(true);
  },
);

it("replaces a hanging holder, which detects the loss as soon as it resumes", async () => {
  const [holder, candidate] = await holderAndCandidate();
  hanging.add(holder);
  await pass(LEASE_MS + 1000);
  expect([holder.lock!.held, candidate.lock?.held]).toEqual([false, true]);
});

it("keeps a lock while the ring is stalled until another node is excluded", async () => {
  const [holder] = await holderAndCandidate();
  hanging.add(cluster.node(3));
  await pass(8500);
  cluster.form([1, 2]);
  await pass(2 * LEASE_MS);
  expect(holder.lock!.held).toBe(true);
});

it("passes on a released lock without waiting for its lease", async () => {
  const [holder, candidate] = await holderAndCandidate();
  await holder.lock!.release();
  await pass(2 * STEP_MS);
  expect(candidate.lock?.held).toBe(true);
});

it("refuses a lease_timeout that is not a usable number", () => {
  for (const text of ["", "99", "099", "1e4", "3 s"])
    expect(() => service.createEngine(new Map([["lease_timeout", text]]))).toThrow(
      "lease_timeout must be between",
    );
});
