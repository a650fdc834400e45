import { describe, expect, it } from "vitest";
import { concatenate, ignoringCallers, JournalRing, journal } from "./journal-ring.ts";

const recordOf = (ring: JournalRing, nodeId: number) => ring.node(nodeId).storage("journal").load();

describe("while a member has not accepted the state", () => {
  /** Node 3 joins, and takes no further step once node 1 has begun to send the state. */
  async function joining() {
    const ring = JournalRing.formed();
    await ring.on(1).add("line");
    ring.start(3);
    const before = ring.nodeIds.map((nodeId) => recordOf(ring, nodeId));
    ring.stall(3, "prepare");
    ring.form(1, 2, 3);
    return { ring, before };
  }

  it("no member records the epoch, and none serves", async () => {
    const { ring, before } = await joining();
    expect(ring.nodeIds.map((nodeId) => recordOf(ring, nodeId))).toEqual(before);
    expect(ring.states).toEqual(["synchronizing", "synchronizing", "joining"]);
    ring.resume(3);
    expect(ring.states).toEqual(["serving", "serving", "serving"]);
    for (const nodeId of ring.nodeIds) expect(recordOf(ring, nodeId)).not.toBe(before[nodeId - 1]);
  });

  it("a crash of one that has accepted it does not make the others wait", async () => {
    const ring = JournalRing.formed();
    await ring.on(1).add("line");
    ring.stall(3, "prepare");
    ring.form(1, 2, 3);
    ring.start(1);
    ring.form(1, 3);
    ring.resume(3);
    expect(ring.status(1, "state")).toBe("serving");
    expect(await ring.on(1).all()).toEqual(["line"]);
  });
});

it("no member serves until all have recorded the epoch", () => {
  const ring = JournalRing.formed();
  const real = ring.node(3).storage("journal");
  const writes: (() => void)[] = [];
  ring.node(3).storage = () => ({ ...real, save: (text, done) => writes.push(() => real.save(text, done)) });
  ring.start(3);
  ring.form(1, 2, 3);
  expect(ring.states).not.toContain("serving");
  for (const write of writes) write();
  ring.settle();
  expect(ring.states).toEqual(["serving", "serving", "serving"]);
});

it("a part in which a command was interrupted does not displace one that has acknowledged it", async () => {
  const ring = JournalRing.formed(ignoringCallers(journal({ merge: concatenate })));
  for (const nodeId of [1, 2]) ring.interruptsAt.set(nodeId, "slow");
  ring.flows = false;
  const answer = ring.on(3).add("slow");
  await ring.requests(1);
  for (const command of ring.node(3).sent.splice(0))
    for (const node of ring.nodes.values()) node.deliver(3, command);
  ring.flows = true;
  ring.install([3]);
  ring.form(1, 2);
  ring.form(3);
  expect(await answer).toBe(1);
  ring.form(1, 2, 3);
  expect(await ring.on(1).all()).toEqual(["slow"]);
});
