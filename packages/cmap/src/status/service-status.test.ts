import { answer } from "@corosync/engine/internal";
import { TestConnector, TestNode } from "@corosync/engine/testing";
import { expect, it, onTestFinished } from "vitest";
import { createCmapEngine } from "../engine/cmap-engine.ts";
import { REQUEST_ID } from "../protocol/message-ids.ts";
import { readServiceStatus } from "./service-status.ts";

const JOBS = {
  ...{
    name: "jobs",
    id: 20,
    state: "waiting",
    reason: "Start nöde 2.",
    waitingFor: [2],
    requireQuorum: true,
  },
  ...{ version: 1, declaredVersion: 2, members: [{ nodeId: 1, stored: null }], applied: null },
  ...{
    bytes: 3,
    limitBytes: 4,
    heapBytes: 8,
    heapLimitBytes: 9,
    journalBytes: 5,
    pendingTimers: 6,
    consumers: [
      { name: "mail", nodeId: 2, events: 7, bytes: 25, limitBytes: 100, oldestMs: null, missed: 1 },
    ],
    operations: [],
    unknownCalls: 7,
  },
  ...{ errors: 8, problem: "Lost.", problems: [{ kind: "loss", text: "Lost." }] },
  journalSyncs: { count: 1, sumMs: 0.5, buckets: [{ upToMs: 1, count: 1 }] },
};

/** Starts a node that is synchronizing, and has an engine for each status. */
function start(...statuses: object[]) {
  const node = new TestNode();
  const engine = node.start(createCmapEngine());
  for (const status of statuses) node.start({ start: () => undefined, status: () => status } as never);
  node.setSynchronizing(true);
  const connector = new TestConnector(engine);
  onTestFinished(() => connector.close());
  return { engine, read: () => readServiceStatus(connector) };
}

it("returns the status of all services, sorted by name", async () => {
  const mail = { ...JOBS, name: "mail" };
  expect(await start(mail, JOBS).read()).toEqual([JOBS, mail]);
  expect(await start().read()).toEqual([]);
});

it("returns null for a daemon that does not know the request (spec ipc 8.1)", async () => {
  const { engine, read } = start(JOBS);
  engine.requests[REQUEST_ID.serviceStatus]!.handle = (connection) =>
    answer(connection, 0, "CS_ERR_INVALID_PARAM");
  expect(await read()).toBeNull();
});

it("accepts the further fields, states and kinds of problems of a newer daemon", async () => {
  const problems = [{ kind: "new", text: "New." }];
  expect(await start({ ...JOBS, state: "new", problems, further: 1 }).read()).toEqual([
    { ...JOBS, problems },
  ]);
});

it("refuses a status that exceeds a message, and keeps the connection", async () => {
  const status = { ...JOBS, reason: "x".repeat(2 ** 20) };
  const { read } = start(status);
  await expect(read()).rejects.toThrow("CS_ERR_TOO_BIG");
  status.reason = JOBS.reason;
  expect(await read()).toEqual([JOBS]);
});
