import { TestConnector } from "@corosync/engine/testing";
import { describe, expect, it, onTestFinished } from "vitest";
import { createDefinedClient } from "../src/internal.ts";
import { concatenate, JournalRing, journal } from "./journal-ring.ts";

const statusOn = (ring: JournalRing, nodeId: number) => ring.node(nodeId).engines[0]!.status!();
const operationOn = (ring: JournalRing, nodeId: number, name: string) =>
  statusOn(ring, nodeId).operations.find((operation) => operation.name === name);
const storedOn = (ring: JournalRing, nodeId: number) =>
  statusOn(ring, nodeId).members.map(({ stored }) => stored);

describe("the status of a service", () => {
  it("exists before the first ring", () => {
    expect(statusOn(new JournalRing(), 1)).toMatchObject({
      ...{ name: "journal", id: 20, requireQuorum: true, state: "joining", version: 0 },
      ...{ members: [], applied: null, journalBytes: 0, pendingTimers: 0, consumers: [], problems: [] },
    });
  });

  it("names the nodes for which the service is waiting, and then the loss", async () => {
    const ring = JournalRing.formed();
    await ring.on(1).add("line");
    ring.start(2, { hasLostDisk: true });
    ring.form(2, 3);
    expect(statusOn(ring, 3)).toMatchObject({
      state: "waiting",
      waitingFor: [1],
      applied: null,
      members: [
        { nodeId: 2, stored: null },
        { nodeId: 3, stored: null },
      ],
    });
    ring.node(3).map.setString("runtime.force_service.journal", "yes");
    ring.settle();
    expect(statusOn(ring, 3)).toMatchObject({
      state: "serving",
      waitingFor: [],
      problems: [{ kind: "loss" }],
    });
  });

  it("shows a member that is behind", async () => {
    const ring = JournalRing.formed();
    ring.stall(3, "command");
    await ring.on(1).add("line");
    expect([statusOn(ring, 1).applied, storedOn(ring, 1)]).toEqual([2, [2, 2, 1]]);
  });

  it("learns within a second how far the members are without requireQuorum", async () => {
    const ring = JournalRing.formed(journal({ merge: concatenate }));
    expect(storedOn(ring, 1)).toEqual([1, 1, 1]);
    await ring.on(1).add("line");
    expect(storedOn(ring, 1)).toEqual([2, 1, 1]);
    ring.pass(1000);
    expect(storedOn(ring, 1)).toEqual([2, 2, 2]);
  });

  it("counts the pending timers on every node, also after a restart", async () => {
    const ring = JournalRing.formed();
    const pending = () => ring.nodeIds.map((nodeId) => statusOn(ring, nodeId).pendingTimers);
    for (const ms of [100, 200]) await ring.on(1).later({ line: `${ms}`, ms });
    ring.start(3);
    ring.form(1, 2, 3);
    expect(pending()).toEqual([2, 2, 2]);
    ring.pass(200);
    expect(pending()).toEqual([0, 0, 0]);
  });

  it("has the size of the journal, and counts its syncs", async () => {
    const ring = JournalRing.formed();
    const before = statusOn(ring, 1);
    await ring.on(1).add("x".repeat(5000));
    const { journalBytes, journalSyncs } = statusOn(ring, 1);
    expect(journalBytes).toBeGreaterThan(before.journalBytes);
    expect(journalSyncs.count).toBe(before.journalSyncs.count + 1);
  });
});

describe("the statistics of calls", () => {
  it("count calls and errors by operation, on the caller's node", async () => {
    const ring = JournalRing.formed();
    const client = ring.on(1);
    await Promise.allSettled([client.add(1), client.add(2), client.count(), client.fail()]);
    await expect(client.addLength(7 as never)).rejects.toThrow();
    expect(["add", "count", "fail", "addLength"].map((name) => operationOn(ring, 1, name))).toMatchObject([
      { kind: "command", calls: 2, errors: 0 },
      { kind: "query", calls: 1, errors: 0 },
      { calls: 1, errors: 1 },
      { calls: 1, errors: 1 },
    ]);
    expect(operationOn(ring, 2, "add")).toMatchObject({ calls: 0 });
  });

  it("measure the time until the answer", async () => {
    const ring = JournalRing.formed();
    ring.stall(1, "command");
    const adding = ring.on(1).add("line");
    await ring.requests(1);
    ring.pass(25);
    ring.resume(1);
    await adding;
    const { sumMs, buckets } = operationOn(ring, 1, "add")!.latency;
    expect([sumMs, buckets.find(({ count }) => count === 1)?.upToMs, buckets.at(-1)?.count]).toEqual([
      25, 25, 1,
    ]);
  });

  it("count a call once although the client has to send it again", async () => {
    const ring = JournalRing.formed();
    ring.flows = false;
    const adding = ring.on(1).add("line");
    await ring.requests(1);
    ring.node(1).sent.length = 0;
    ring.flows = true;
    ring.form(1, 2, 3);
    await adding;
    expect(operationOn(ring, 1, "add")).toMatchObject({ calls: 1, errors: 0 });
  });

  it("count the calls that a stopped service refuses", async () => {
    const ring = JournalRing.formed(journal({ version: 2 }));
    await ring.on(2).add("line");
    ring.start(1, { service: journal() });
    ring.form(1, 2, 3);
    await expect(ring.on(1).count()).rejects.toThrow("has stopped");
    expect(operationOn(ring, 1, "count")).toMatchObject({ calls: 1, errors: 1 });
  });

  it("have no entry for a name that the service does not have", async () => {
    const ring = JournalRing.formed();
    const connector = new TestConnector(ring.node(1).engines[0]!, () => ring.settle());
    onTestFinished(() => connector.close());
    const definition = { ...ring.service.definition, queries: { invented: () => 0 } };
    await expect(createDefinedClient(definition, connector).invented()).rejects.toThrow("NOT_SUPPORTED");
    expect([operationOn(ring, 1, "invented"), statusOn(ring, 1).unknownCalls]).toEqual([undefined, 1]);
  });
});
