import { describe, expect, it } from "vitest";
import { command, query } from "./direct-calls.ts";
import { ignoringCallers, JournalRing, journal } from "./journal-ring.ts";

function announcementOf(ring: JournalRing, nodeId: number) {
  return ring.messages(nodeId, "announcement").findLast(({ sender }) => sender === nodeId)!.message;
}

describe("an announcement has callers", () => {
  it.each([
    ["if one of the node's clients has sent a command", journal(), true],
    ["only if the service has callerLeft", ignoringCallers(journal()), false],
  ])("%s", (_, service, hasCallers) => {
    const ring = JournalRing.formed(service);
    query(ring, 1, "count");
    command(ring, 1, "add", "line");
    ring.form(1, 2, 3);
    expect(announcementOf(ring, 1)).toMatchObject({ hasCallers });
  });
});

it("a node that has read its files sends nothing before its first ring", () => {
  const ring = JournalRing.formed();
  ring.start(1);
  expect(ring.node(1).sent).toEqual([]);
});
