import { describe, expect, it } from "vitest";
import { OutcomeUnknownError } from "../src/index.ts";
import { command, MEGABYTE, query, resumeDisk, UNANSWERED } from "./direct-calls.ts";
import { concatenate, ignoringCallers, JournalRing, journal } from "./journal-ring.ts";
import type { TestDisk } from "./test-disk.ts";

const STALLED_AFTER_MS = 15_000;
const WAITING_BYTES_MAX = 64 * 2 ** 20;
const FIRST_DELAY_MS = 250;
const LONGEST_DELAY_MS = 120_000;
const ALL_SERVING = ["serving", "serving", "serving"];

const stall = (disk: TestDisk) => disk.stall();

function fill(disk: TestDisk): void {
  disk.error = new Error("ENOSPC");
}

function repair(ring: JournalRing, nodeId: number): void {
  ring.disk(nodeId).error = null;
  resumeDisk(ring, nodeId);
  // One delay precedes the next write, and one precedes the return to the rounds.
  for (let count = 0; count < 2; count++) ring.pass(LONGEST_DELAY_MS);
}

describe.each([
  ["with requireQuorum", journal()],
  ["without requireQuorum", ignoringCallers(journal({ merge: concatenate }))],
])("%s", (_title, service) => {
  describe.each([
    ["a stalled disk", stall, "the disk has not answered for 15 s"],
    ["a full disk", fill, "ENOSPC"],
  ])("%s", (_fault, damage, cause) => {
    it.each([1, 3])("on node %i stops no other node, also in new rings, and the node rejoins", (nodeId) => {
      const ring = JournalRing.formed(service);
      const lines: unknown[] = [];
      const expectService = (line: string) => expect(command(ring, 2, "add", line)()).toBe(lines.push(line));
      damage(ring.disk(nodeId));
      expectService("at once");
      ring.form(1, 2, 3);
      expectService("in a new ring");
      ring.run(STALLED_AFTER_MS);
      expect(ring.status(nodeId, "state")).toBe("stopped");
      expect(ring.status(nodeId, "reason")).toContain(`cannot write to the state directory: ${cause}`);
      expectService("after the withdrawal");
      ring.form(1, 2, 3);
      ring.run(5000);
      expect(ring.messages(2, "announcement")).toHaveLength(2);
      expectService("in a later ring");
      repair(ring, nodeId);
      expect([ring.states, query(ring, nodeId, "all")()]).toEqual([ALL_SERVING, lines]);
      ring.start(nodeId);
      expect([ring.linesOf(nodeId), ring.errors(nodeId)]).toEqual([lines, []]);
    });

    it("on a joining node stops no other node", () => {
      const ring = JournalRing.formed(service);
      command(ring, 1, "add", "before");
      ring.start(3, { hasLostDisk: true });
      damage(ring.disk(3));
      ring.form(1, 2, 3);
      expect(command(ring, 1, "add", "at once")()).toBe(2);
      ring.run(STALLED_AFTER_MS);
      repair(ring, 3);
      expect(query(ring, 3, "all")()).toEqual(["before", "at once"]);
    });

    it("on the node that would send the state does not keep a node from joining", () => {
      const ring = JournalRing.formed(service, [1, 2, 3, 4, 5]);
      command(ring, 2, "add", "before");
      damage(ring.disk(1));
      ring.start(5, { hasLostDisk: true });
      ring.form(...ring.nodeIds);
      expect(command(ring, 2, "add", "at once")()).toBe(2);
      ring.run(STALLED_AFTER_MS);
      expect(query(ring, 5, "all")()).toEqual(["before", "at once"]);
    });

    it("on all nodes ends the open calls, and loses nothing", () => {
      const ring = JournalRing.formed(service);
      command(ring, 1, "add", "before");
      for (const nodeId of ring.nodeIds) damage(ring.disk(nodeId));
      const added = command(ring, 1, "add", "open");
      ring.run(STALLED_AFTER_MS);
      expect(added()).toBeInstanceOf(OutcomeUnknownError);
      expect(added()).toHaveProperty("message", expect.stringContaining(cause));
      for (const nodeId of ring.nodeIds) repair(ring, nodeId);
      expect([ring.states, query(ring, 3, "all")()]).toEqual([ALL_SERVING, ["before", "open"]]);
    });

    it("keeps its node out after the node's process has been killed", () => {
      const ring = JournalRing.formed(service);
      damage(ring.disk(3));
      command(ring, 1, "add", "first");
      ring.killProcess(3);
      ring.run(2 * STALLED_AFTER_MS);
      expect(command(ring, 1, "add", "second")()).toBe(2);
      expect(ring.status(3, "state")).not.toBe("serving");
      repair(ring, 3);
      expect(query(ring, 3, "all")()).toEqual(["first", "second"]);
    });
  });
});

it("a stalled disk on the node that would send the state does not pause a majority that needs the receiver", () => {
  const ring = JournalRing.formed();
  ring.form(1, 2);
  command(ring, 2, "add", "missed");
  ring.disk(1).stall();
  ring.form(1, 2, 3);
  ring.run(STALLED_AFTER_MS);
  expect(command(ring, 3, "add", "line")()).toBe(2);
});

it("a disk that answers within 15 s costs nothing but time", () => {
  const ring = JournalRing.formed(journal(), [1]);
  for (const count of [1, 2]) {
    ring.disk(1).stall();
    const added = command(ring, 1, "add", "line");
    ring.pass(STALLED_AFTER_MS - 1);
    expect(added()).toBe(UNANSWERED);
    resumeDisk(ring, 1);
    expect([added(), ring.errors(1)]).toEqual([count, []]);
  }
});

it("a node stops applying commands when 64 MiB are waiting for its disk", { tags: "slow" }, () => {
  const ring = JournalRing.formed();
  const limit = Math.ceil(WAITING_BYTES_MAX / MEGABYTE.length);
  ring.disk(3).stall();
  let count = 0;
  for (; count <= limit && ring.status(3, "state") === "serving"; count++)
    expect(command(ring, 1, "cancel", MEGABYTE)()).toBe(false);
  expect([count, ring.status(3, "reason")]).toEqual([limit, expect.stringContaining("more than 64 MiB")]);
  expect([command(ring, 1, "add", "line")(), ring.linesOf(3)]).toEqual([1, []]);
  resumeDisk(ring, 3);
  ring.pass(FIRST_DELAY_MS);
  expect(query(ring, 3, "all")()).toEqual(["line"]);
});
