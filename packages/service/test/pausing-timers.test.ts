import { describe, expect, it } from "vitest";
import { type BankOptions, BankRing, unite } from "./bank-ring.ts";

const LEASE_MS = 10_000;
const OUTAGE_MS = 60_000;

/** `custom` takes or renews a lease, and also sets an ordinary timer of the same length. */
const LEASES: BankOptions = {
  commands: {
    custom(_state, name: string, { timers }) {
      timers.set(name, LEASE_MS, "note", `${name} ended`, { pauseDuringOutage: true });
      timers.set(`ordinary ${name}`, LEASE_MS, "note", "ordinary");
    },
  },
};

const endedIn = async (ring: BankRing, nodeId = 1) =>
  (await ring.teller(nodeId).all()).filter((line) => line !== "ordinary");

it("runs on time while the service is serving, even if nobody calls", async () => {
  const ring = BankRing.of(LEASES);
  await ring.teller(2).custom("lease");
  ring.run(LEASE_MS - 1);
  expect(await endedIn(ring)).toEqual([]);
  ring.run(1);
  expect(await endedIn(ring)).toEqual(["lease ended"]);
  const applied = () => ring.node(1).engines[0]!.status!().applied;
  const before = applied();
  ring.run(5000);
  expect(applied()).toBe(before);
});

describe("keeps its remaining time, while an ordinary timer runs,", () => {
  const restartLater = (ring: BankRing) => {
    for (const nodeId of ring.nodeIds) ring.start(nodeId, { timeOfDayMs: OUTAGE_MS });
    ring.form(1, 2, 3);
  };

  it.each<[string, (ring: BankRing) => unknown, number]>([
    [
      "when quorum is lost",
      (ring) => {
        for (const nodeId of ring.nodeIds) ring.form(nodeId);
        ring.run(OUTAGE_MS);
        ring.form(1, 2, 3);
      },
      0,
    ],
    ["when all nodes crash", restartLater, 0],
    ["when all nodes stop", (ring) => ring.stop(1, 2, 3).then(() => restartLater(ring)), 0],
    ["when all nodes are frozen", (ring) => ring.pass(OUTAGE_MS), 3000],
  ])("%s", async (_, interrupt, countedMs) => {
    const ring = BankRing.of(LEASES);
    await ring.teller(2).custom("lease");
    ring.run(4000);
    await interrupt(ring);
    ring.run(LEASE_MS - 4000 - countedMs - 1);
    expect(await ring.teller(1).all()).toEqual(["ordinary"]);
    ring.run(1);
    expect(await endedIn(ring)).toEqual(["lease ended"]);
  });
});

it("still runs if the membership changes more often than the timer is long", async () => {
  const ring = BankRing.of(LEASES);
  await ring.teller(2).custom("lease");
  for (let change = 0; change < 4; change++) {
    ring.run(3000);
    ring.form(1, 2, 3);
  }
  expect(await endedIn(ring)).toEqual(["lease ended"]);
});

it("keeps its remaining time in a merge with a partition that has counted another time", async () => {
  const ring = BankRing.of({ ...LEASES, merge: unite });
  ring.form(1, 2);
  ring.form(3);
  await ring.teller(1).custom("first");
  ring.run(8000);
  await ring.teller(3).custom("second");
  ring.form(1, 2, 3);
  ring.run(LEASE_MS - 1);
  expect(await endedIn(ring)).toEqual(["first ended"]);
  ring.run(1);
  expect(await endedIn(ring)).toEqual(["first ended", "second ended"]);
});

it("refuses a misspelt option", async () => {
  const ring = BankRing.of({
    commands: {
      custom: (_state, _none, { timers }) => timers.set("a", 1, "note", 1, { pause: true } as never),
    },
  });
  await expect(ring.teller(1).custom()).rejects.toThrow("pauseDuringOutage");
});
