import { describe, expect, it } from "vitest";
import { MESSAGE } from "../src/defined/messages.ts";
import { concatenate, JournalRing, journal } from "./journal-ring.ts";

const mergingRing = () => JournalRing.formed(journal({ merge: concatenate }));

function slicesSent(ring: JournalRing): number {
  return ring.ringOf(1).log.filter(({ message }) => message.fn === MESSAGE.slice).length;
}

describe("when the members change", () => {
  it("a restarted node gets the state, and its initial state is not merged", async () => {
    const ring = mergingRing();
    const long = "😀".repeat(100_000);
    for (const line of [long, `x${long}`]) await ring.on(2).add(line);
    ring.start(1, { settings: new Map([["line", "initial"]]) });
    ring.form(1);
    ring.form(1, 2, 3);
    expect(await ring.on(1).all()).toEqual([long, `x${long}`]);
  });

  it("the state travels after the synchronization", async () => {
    const ring = JournalRing.formed();
    await ring.on(1).add("line");
    ring.start(3);
    for (const _ of ring.change(1, 2, 3)) expect(slicesSent(ring)).toBe(0);
    expect(slicesSent(ring)).toBeGreaterThan(0);
  });

  it("no state is sent if no node lacks it", async () => {
    const ring = JournalRing.formed();
    await ring.on(1).add("line");
    ring.form(1, 2);
    expect(slicesSent(ring)).toBe(0);
  });

  it.each<[which: string, isQuorate: JournalRing["isQuorate"], lines: string[]]>([
    ["the one that was quorate last", (members) => members.includes(1), ["alone", "pair"]],
    ["the larger one, if none was quorate", () => false, ["pair", "alone"]],
  ])("the first part of merge is %s", async (_, isQuorate, lines) => {
    const ring = mergingRing();
    ring.isQuorate = isQuorate;
    ring.form(1);
    ring.form(2, 3);
    await ring.on(1).add("alone");
    await ring.on(2).add("pair");
    ring.form(1, 2, 3);
    expect(await ring.on(1).all()).toEqual(lines);
  });

  it("a merge that throws stops only the nodes of the later parts, which keep their states", async () => {
    const merge: typeof concatenate = (parts) => {
      for (const { state } of parts) state.lines.pop();
      throw new Error("no rule");
    };
    const ring = JournalRing.formed(journal({ merge }));
    ring.form(1);
    ring.form(2, 3);
    await ring.on(1).add("alone");
    await ring.on(2).add("pair");
    ring.form(1, 2, 3);
    await expect(ring.on(1).all()).rejects.toThrow("The states cannot be merged: no rule.");
    expect(await ring.on(2).all()).toEqual(["pair"]);
    ring.form(1);
    expect(await ring.on(1).all()).toEqual(["alone"]);
  });

  it("another service with the same id is a problem, and the others go on", async () => {
    const ring = JournalRing.formed();
    ring.start(3, { service: journal({ name: "other" }) });
    ring.form(1, 2, 3);
    expect(ring.status(1, "problem")).toContain("Node 3 has the service other with the same id.");
    expect(await ring.on(1).add("line")).toBe(1);
  });
});

describe("a class instance in the state", () => {
  it("is a problem until it is removed", async () => {
    const ring = JournalRing.formed();
    await ring.on(1).addInstance();
    ring.pass(1000);
    expect(ring.status(2, "problem")).toContain("an instance of Seat would lose its class");
    await ring.on(1).removeLast();
    ring.pass(1000);
    expect(ring.status(2, "problem")).toBeUndefined();
  });

  it("stops the service only on a node that joins", async () => {
    const ring = JournalRing.formed();
    await ring.on(1).addInstance();
    ring.start(3);
    ring.form(1, 2, 3);
    await expect(ring.on(3).count()).rejects.toThrow(
      "has stopped on this node. Node 1 cannot send its state.",
    );
    expect(await ring.on(1).add("line")).toBe(2);
  });
});

it("a node that joins gets the state unchanged", async () => {
  const ring = JournalRing.formed();
  await ring.on(1).add(Object.assign([1], { total: 1 }));
  ring.start(3);
  ring.form(1, 2, 3);
  expect(await ring.on(3).all()).toHaveProperty("0.total", 1);
});

describe("the comparison of states", () => {
  it("reports a query that sorts in place, and gives its node the state of the others", async () => {
    const ring = JournalRing.formed();
    for (const line of ["b", "a"]) await ring.on(1).add(line);
    ring.pass(1000);
    await ring.on(1).sortInPlace();
    ring.pass(1000);
    expect(ring.status(3, "problem")).toContain("The state on node 1 differed from that on nodes 2, 3");
    expect(await ring.on(1).all()).toEqual(["b", "a"]);
  });

  it("publishes the size of the state", async () => {
    const ring = JournalRing.formed();
    await ring.on(1).add("x".repeat(50_000));
    ring.pass(1000);
    expect(ring.node(2).map.number("runtime.defined_services.journal.bytes", "u32")).toBeCloseTo(50_000, -3);
  });

  it("sends nothing while the service is not used", () => {
    const ring = JournalRing.formed();
    ring.pass(1000);
    const { log } = ring.ringOf(1);
    const before = log.length;
    ring.pass(60_000);
    expect(log).toHaveLength(before);
  });
});
