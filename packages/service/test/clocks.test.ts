import { describe, expect, it } from "vitest";
import { backUp } from "./backup-steps.ts";
import { command } from "./direct-calls.ts";
import { concatenate, ignoringCallers, JournalRing, journal } from "./journal-ring.ts";
import { KINDS } from "./recovery-steps.ts";

const MINUTE_MS = 60_000;
const HOUR_MS = 60 * MINUTE_MS;
const YEAR_MS = 365 * 24 * HOUR_MS;
const LEASE_MS = 20_000;

function step(ring: JournalRing, nodeIds: number[], stepMs: number): void {
  for (const nodeId of nodeIds) ring.node(nodeId).startedAtMs += stepMs;
}

const clockOf = (ring: JournalRing, nodeId: number) =>
  ring.node(nodeId).startedAtMs + ring.node(nodeId).nowMs;
const nowOn = async (ring: JournalRing, nodeId: number) => (await ring.on(nodeId).context()).now;

/** Restarts a node. Its clock keeps running, and is then stepped. */
function restart(ring: JournalRing, nodeId: number, stepMs = 0): void {
  ring.start(nodeId, { timeOfDayMs: clockOf(ring, nodeId) + stepMs });
}

async function ringWithLease(service = journal()): Promise<JournalRing> {
  const ring = JournalRing.formed(service);
  await ring.on(1).later({ line: "expired", ms: LEASE_MS });
  return ring;
}

async function expectExpiryIn(ring: JournalRing, remainingMs: number): Promise<void> {
  ring.run(remainingMs - 1);
  expect(await ring.on(1).all()).not.toContain("expired");
  ring.pass(1);
  expect(await ring.on(1).all()).toContain("expired");
}

describe.each(KINDS)("$kind", ({ service }) => {
  it.each([[[1, 2, 3]], [[2, 3]]])(
    "now follows a step of the nodes %j, but no timer does",
    async (nodeIds) => {
      const ring = await ringWithLease(service);
      step(ring, nodeIds, 6 * HOUR_MS);
      ring.run(1000);
      expect(await nowOn(ring, 1)).toBe(clockOf(ring, 2));
      for (const nodeId of ring.nodeIds) {
        restart(ring, nodeId);
        ring.form(1, 2, 3);
      }
      expect(await nowOn(ring, 1)).toBe(clockOf(ring, 2));
      await expectExpiryIn(ring, LEASE_MS - 1000);
    },
  );

  it("a step directly before a node restarts moves no timer", async () => {
    const ring = await ringWithLease(service);
    step(ring, ring.nodeIds, 6 * HOUR_MS);
    restart(ring, 1);
    ring.form(1, 2, 3);
    expect(await nowOn(ring, 1)).toBe(6 * HOUR_MS);
    await expectExpiryIn(ring, LEASE_MS);
  });

  it.each([1, 3])("the wrong clock of node %i moves nothing", async (nodeId) => {
    const ring = await ringWithLease(service);
    step(ring, [nodeId], YEAR_MS);
    ring.run(2000);
    restart(ring, nodeId);
    ring.form(nodeId);
    ring.form(1, 2, 3);
    ring.run(2000);
    expect([await nowOn(ring, nodeId), ring.status(nodeId, "problem")]).toEqual([4000, undefined]);
    await expectExpiryIn(ring, LEASE_MS - 4000);
  });

  it("an outage of all nodes counts for the timers, also after a step", async () => {
    const ring = await ringWithLease(service);
    step(ring, ring.nodeIds, HOUR_MS);
    ring.run(1000);
    for (const nodeId of ring.nodeIds) restart(ring, nodeId, 5000);
    ring.form(1, 2, 3);
    expect(await nowOn(ring, 1)).toBe(HOUR_MS + 6000);
    await expectExpiryIn(ring, LEASE_MS - 6000);
  });

  it("an idempotency key outlasts a step", async () => {
    const ring = JournalRing.formed(service);
    await ring.on(1).add("once", { idempotencyKey: "key" });
    step(ring, ring.nodeIds, YEAR_MS);
    ring.run(1000);
    expect(await ring.on(2).add("once", { idempotencyKey: "key" })).toBe(1);
  });

  describe("after all clocks have been a year ahead", () => {
    async function ringAhead(): Promise<JournalRing> {
      const ring = await ringWithLease(service);
      for (const stepMs of [YEAR_MS, -YEAR_MS]) {
        step(ring, ring.nodeIds, stepMs);
        ring.run(1000);
      }
      return ring;
    }

    it("now does not decrease, and all nodes report that, also after a restart", async () => {
      const ring = await ringAhead();
      for (let count = 0; count < 2; count++) {
        expect(await nowOn(ring, 1)).toBe(YEAR_MS + 2000);
        for (const nodeId of ring.nodeIds)
          expect(ring.status(nodeId, "problem")).toMatch(/365 days ahead .* reset-time journal$/);
        for (const nodeId of ring.nodeIds) restart(ring, nodeId);
        ring.form(1, 2, 3);
      }
    });

    it("an administrator sets now back for good, and timers and keys keep their time", async () => {
      const ring = await ringAhead();
      await ring.on(1).add("once", { idempotencyKey: "key" });
      expect(await ring.admin(2).resetTime({ isDryRun: true })).toEqual({ aheadMs: YEAR_MS });
      expect(await nowOn(ring, 1)).toBe(YEAR_MS + 2000);
      expect(await ring.admin(2).resetTime()).toEqual({ aheadMs: YEAR_MS });
      expect([await nowOn(ring, 1), ring.status(3, "problem")]).toEqual([2000, undefined]);
      for (const nodeId of ring.nodeIds) restart(ring, nodeId);
      ring.form(1, 2, 3);
      expect(await nowOn(ring, 3)).toBe(2000);
      expect(await ring.admin(1).resetTime()).toEqual({ aheadMs: 0 });
      expect(await ring.on(2).add("once", { idempotencyKey: "key" })).toBe(1);
      await expectExpiryIn(ring, LEASE_MS - 2000);
    });

    it("a node that has missed the reset does not undo it", async () => {
      const ring = await ringAhead();
      ring.form(3);
      ring.form(1, 2);
      await ring.admin(1).resetTime();
      command(ring, 3, "add", "apart");
      ring.form(1, 2, 3);
      expect(await nowOn(ring, 3)).toBe(2000);
    });

    it("a restore neither sets now back nor runs the backup's timers early", async () => {
      const backup = await backUp(await ringWithLease(service), 1);
      const ring = await ringAhead();
      await ring.admin(2).restore(backup, { replacesData: true });
      expect(await nowOn(ring, 1)).toBe(YEAR_MS + 2000);
      await expectExpiryIn(ring, LEASE_MS - 2000);
    });
  });

  it("the timers of a backup that was taken after a step count only the time since the backup", async () => {
    const ring = await ringWithLease(service);
    step(ring, ring.nodeIds, HOUR_MS);
    ring.run(1000);
    const backup = await backUp(ring, 1);
    ring.run(4000);
    await ring.admin(2).restore(backup, { replacesData: true });
    await expectExpiryIn(ring, LEASE_MS - 5000);
  });
});

describe("a command whose connection is lost", () => {
  async function interruptedCall(ring: JournalRing, meanwhile = () => {}) {
    ring.run(1000);
    ring.flows = false;
    const call = ring.on(1).add("once", { idempotencyKey: "key", signal: new AbortController().signal });
    await ring.requests(1);
    ring.node(1).sent.length = 0;
    ring.flows = true;
    meanwhile();
    await ring.disconnect(1);
    return await call;
  }

  function ringInYearOne(...members: number[]): JournalRing {
    const ring = new JournalRing();
    step(ring, ring.nodeIds, YEAR_MS);
    ring.form(1, 2, 3);
    ring.form(...members);
    return ring;
  }

  it("is repeated although now is ahead of the clocks", async () => {
    const ring = ringInYearOne(1, 2, 3);
    step(ring, ring.nodeIds, -YEAR_MS);
    expect(await interruptedCall(ring)).toBe(1);
  });

  it.each([HOUR_MS, -HOUR_MS])("is repeated although the only other member is %i ms off", async (offMs) => {
    const ring = ringInYearOne(1, 3);
    step(ring, [3], offMs);
    expect(await interruptedCall(ring)).toBe(1);
  });

  it("is not repeated if its own host's clock hides that its key may have expired", async () => {
    const ring = ringInYearOne(1, 3);
    const call = interruptedCall(ring, () => {
      step(ring, [1], -6 * MINUTE_MS);
      ring.run(1000);
      ring.flows = false;
    });
    // After the first attempt and the disconnection, the client repeats the command in time. The ring delivers it late.
    await ring.requests(3);
    const delayed = ring.node(1).sent.splice(0);
    ring.run(6 * MINUTE_MS);
    ring.flows = true;
    await ring.on(3).add("later");
    ring.node(1).sent.push(...delayed);
    ring.settle();
    await expect(call).rejects.toThrow("its idempotency key may have expired");
  });

  it("is not repeated if the correction of fast clocks hides that its key may have expired", async () => {
    const ring = ringInYearOne(1, 2, 3);
    const call = interruptedCall(ring, () => {
      step(ring, ring.nodeIds, -HOUR_MS);
      ring.run(6 * MINUTE_MS);
    });
    await expect(call).rejects.toThrow("not repeated, because its idempotency key may expire");
  });
});

it("a reset whose round ends first may be asked for again", async () => {
  const ring = JournalRing.formed();
  step(ring, ring.nodeIds, HOUR_MS);
  ring.run(1000);
  step(ring, ring.nodeIds, -HOUR_MS);
  ring.run(1000);
  ring.flows = false;
  const reset = ring.admin(1).resetTime();
  await ring.requests(1);
  ring.form(1, 2);
  await expect(reset).rejects.toMatchObject({ code: "CS_ERR_TRY_AGAIN" });
});

describe("a partition without requireQuorum", () => {
  const service = ignoringCallers(journal({ merge: concatenate }));

  it.each([true, false])(
    "follows its own clock, but does not pass it on (idle majority: %s)",
    async (isIdle) => {
      const ring = await ringWithLease(service);
      ring.form(3);
      ring.form(1, 2);
      step(ring, [3], YEAR_MS);
      ring.run(1000);
      expect(await nowOn(ring, 3)).toBe(YEAR_MS + 1000);
      if (!isIdle) await ring.on(1).add("line");
      step(ring, [3], -YEAR_MS);
      ring.form(1, 2, 3);
      expect(await nowOn(ring, 3)).toBe(1000);
      await expectExpiryIn(ring, LEASE_MS - 1000);
    },
  );

  it("does not pass its time on through a merge in which it outnumbers the other nodes", async () => {
    const ring = JournalRing.formed(service, [1, 2, 3, 4, 5]);
    await ring.on(1).add("before");
    for (const side of [[1, 2], [3], [4, 5]]) ring.form(...side);
    step(ring, [4, 5], YEAR_MS);
    ring.run(1000);
    await ring.on(4).add("apart");
    ring.form(3, 4, 5);
    ring.form(1, 2, 3, 4, 5);
    expect(await nowOn(ring, 1)).toBe(1000);
  });

  it("does not pass its time on if its clock has fallen behind since", async () => {
    const ring = new JournalRing(service);
    step(ring, ring.nodeIds, YEAR_MS);
    ring.form(1, 2, 3);
    await ring.on(1).add("before");
    for (const nodeId of ring.nodeIds) ring.form(nodeId);
    step(ring, [3], HOUR_MS);
    ring.run(1000);
    await ring.on(3).add("apart");
    step(ring, [3], -2 * HOUR_MS);
    ring.form(2, 3);
    ring.form(1, 2, 3);
    expect(await nowOn(ring, 1)).toBe(YEAR_MS + 1000);
  });

  it.each([HOUR_MS, -HOUR_MS])(
    "keeps its timers' remaining time if it has begun %i ms off",
    async (offMs) => {
      const ring = new JournalRing(service);
      step(ring, ring.nodeIds, YEAR_MS);
      step(ring, [3], offMs);
      ring.form(3);
      ring.form(1, 2);
      await ring.on(3).later({ line: "expired", ms: LEASE_MS });
      await ring.on(1).later({ line: "other", ms: LEASE_MS + 1 });
      ring.form(1, 2, 3);
      expect(await nowOn(ring, 3)).toBe(YEAR_MS);
      await expectExpiryIn(ring, LEASE_MS);
      expect(await ring.on(1).all()).toEqual(["expired"]);
    },
  );

  it.each([1, 3])(
    "does not pass on the timers that node %i has run by its wrong clock after an outage",
    async (wrongId) => {
      const ring = await ringWithLease(service);
      for (const nodeId of ring.nodeIds) restart(ring, nodeId, nodeId === wrongId ? HOUR_MS : 0);
      for (const nodeId of ring.nodeIds) ring.form(nodeId);
      ring.form(1, 2, 3);
      await expectExpiryIn(ring, LEASE_MS);
    },
  );

  it("keeps the longer copy of a round, although the other node's slow clock makes it look ahead", async () => {
    const ring = new JournalRing(service, [1, 2]);
    step(ring, ring.nodeIds, YEAR_MS);
    ring.form(1, 2);
    await ring.on(1).add("first");
    ring.run(2 * MINUTE_MS);
    ring.disk(2).stall();
    expect(command(ring, 1, "add", "second")()).toBe(2);
    restart(ring, 2, -HOUR_MS);
    ring.disk(2).resume();
    ring.form(1, 2);
    expect(ring.linesOf(2)).toEqual(["first", "second"]);
  });

  it("that has kept running keeps its timers, although a restarted node's clock is slow", async () => {
    const ring = new JournalRing(service);
    step(ring, ring.nodeIds, YEAR_MS);
    ring.form(1, 2, 3);
    await ring.on(1).later({ line: "expired", ms: 2 * MINUTE_MS + LEASE_MS });
    ring.pass(2 * MINUTE_MS);
    restart(ring, 2, -HOUR_MS);
    for (const nodeId of ring.nodeIds) ring.form(nodeId);
    ring.form(1, 2);
    ring.form(1, 2, 3);
    await expectExpiryIn(ring, LEASE_MS);
  });

  it("of one restarted node does not replace the other node's timers", async () => {
    const ring = JournalRing.formed(service, [1, 2]);
    await ring.on(1).later({ line: "expired", ms: LEASE_MS });
    restart(ring, 1, YEAR_MS);
    for (const nodeId of ring.nodeIds) ring.form(nodeId);
    ring.form(1, 2);
    expect(await nowOn(ring, 1)).toBe(0);
    await expectExpiryIn(ring, LEASE_MS);
  });
});
