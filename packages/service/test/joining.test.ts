import { randomBytes } from "node:crypto";
import { describe, expect, it } from "vitest";
import { defineService } from "../src/index.ts";
import { BACKLOG_BYTES } from "../src/process/task-queue.ts";
import { command, MEGABYTE, query, resumeDisk, UNANSWERED } from "./direct-calls.ts";
import { concatenate, JournalRing, journal } from "./journal-ring.ts";

const ALL_SERVING = ["serving", "serving", "serving"];

/** Node 3 joins with an empty disk, and takes long to load the state. */
function joining(service = journal()): JournalRing {
  const ring = JournalRing.formed(service);
  command(ring, 1, "add", "before");
  ring.start(3, { hasLostDisk: true });
  ring.stall(3, "prepare");
  ring.form(1, 2, 3);
  return ring;
}

describe.each([
  ["with requireQuorum", journal()],
  ["without requireQuorum", journal({ merge: concatenate })],
])("while a node joins, %s", (_title, service) => {
  it("the other nodes serve, and the node catches up", () => {
    const ring = joining(service);
    expect(ring.states).toEqual(["serving", "serving", "joining"]);
    expect([1, 2].map((nodeId) => command(ring, nodeId, "add", nodeId)())).toEqual([2, 3]);
    ring.resume(3);
    expect(query(ring, 3, "all")()).toEqual(["before", 1, 2]);
    ring.run(2000);
    expect(ring.nodeIds.flatMap((nodeId) => ring.errors(nodeId))).toEqual([]);
  });

  it("its disk gets the state and the commands that it has held", () => {
    const ring = joining(service);
    command(ring, 2, "add", "held");
    ring.resume(3);
    ring.start(3);
    expect(ring.linesOf(3)).toEqual(["before", "held"]);
  });

  it("commands that are ordered between the pieces are applied once", () => {
    const ring = JournalRing.formed(service, [1, 2, 3, 4, 5]);
    const long = randomBytes(200_000).toString("base64");
    command(ring, 1, "add", long);
    ring.start(5, { hasLostDisk: true });
    ring.stall(5, "reset");
    ring.form(...ring.nodeIds);
    ring.node(1).room = 2;
    ring.resume(5);
    expect([command(ring, 2, "add", "between")(), ring.messages(1, "piece").length]).toEqual([2, 2]);
    ring.node(1).room = Number.POSITIVE_INFINITY;
    ring.settle();
    expect(query(ring, 5, "all")()).toEqual([long, "between"]);
  });

  it("a new ring makes the node miss nothing", () => {
    const ring = joining(service);
    command(ring, 1, "add", "first ring");
    ring.form(1, 2, 3);
    ring.resume(3);
    command(ring, 1, "add", "second ring");
    expect(query(ring, 3, "all")()).toEqual(["before", "first ring", "second ring"]);
  });
});

describe("a joining node", () => {
  it("counts towards the majority only when its disk has the state", () => {
    const ring = joining();
    for (const nodeId of [2, 3]) ring.disk(nodeId).stall();
    const added = command(ring, 1, "add", "line");
    ring.resume(3);
    expect(added()).toBe(UNANSWERED);
    resumeDisk(ring, 3);
    expect(added()).toBe(2);
  });

  it("answers its first query with every command that has been acknowledged", () => {
    const ring = joining();
    expect(command(ring, 1, "add", "held")()).toBe(2);
    ring.resume(3);
    expect(query(ring, 3, "count")()).toBe(2);
  });

  it("never makes the others wait, however many commands arrive", { tags: "slow" }, () => {
    const ring = joining();
    for (let count = 0; count <= BACKLOG_BYTES / MEGABYTE.length; count++)
      expect(command(ring, 1, "cancel", MEGABYTE)()).toBe(false);
    expect(command(ring, 1, "add", "after")()).toBe(2);
    ring.resume(3);
    expect([ring.states, query(ring, 3, "all")()]).toEqual([ALL_SERVING, ["before", "after"]]);
  });

  it("gets a snapshot if its code lacks a command of the journal", () => {
    const ring = JournalRing.formed();
    for (const line of ["kept", "removed"]) command(ring, 1, "add", line);
    command(ring, 1, "removeLast");
    const { removeLast: _, ...commands } = ring.service.definition.commands;
    ring.start(3, { service: defineService({ ...ring.service.definition, commands }), hasLostDisk: true });
    ring.form(1, 2, 3);
    expect([query(ring, 3, "all")(), ring.errors(3)]).toEqual([["kept"], []]);
  });

  it("gets the journal as it is otherwise, so that the sender's state machine does not pause", () => {
    const ring = JournalRing.formed();
    command(ring, 1, "add", "line");
    for (const nodeId of [1, 2]) ring.stall(nodeId, "write");
    ring.start(3, { hasLostDisk: true });
    ring.form(1, 2, 3);
    expect(query(ring, 3, "all")()).toEqual(["line"]);
  });
});

it("a restarted node is joining until a round has compared its files, and only synchronizes after that", async () => {
  const ring = JournalRing.formed();
  ring.start(3);
  ring.form(1, 2);
  await ring.on(1).add("missed");
  for (const state of ["joining", "synchronizing"]) {
    // The round cannot be planned until node 1 has announced its copy.
    ring.stall(1, "reset");
    ring.form(1, 2, 3);
    expect(ring.status(3, "state")).toBe(state);
    ring.resume(1);
    expect(await ring.on(3).all()).toEqual(["missed"]);
  }
});
