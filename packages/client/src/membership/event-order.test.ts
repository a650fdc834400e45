import type { CpgEvent, CpgGroup } from "@corosync/cpg";
import type { QuorumEvent } from "@corosync/quorum";
import { CsError, type SubscriptionEvent } from "@corosync/service";
import type { VotequorumEvent } from "@corosync/votequorum";
import { describe, expect, it } from "vitest";
import type { Placed } from "./event-order.ts";
import { placedGroupEvents, placedQuorumEvents, placedVoteEvents } from "./event-order.ts";

const LOST = { type: "disconnected", error: new CsError("CS_ERR_LIBRARY", "test") } as const;
const BACK = { type: "reconnected" } as const;
const ringId = (sequence: number) => ({ representative: 1, sequence });

/** Shorthands for the group events in the table rows. */
const configuration = (ring: number): CpgEvent => ({
  type: "configuration",
  ringId: ringId(ring),
  members: [1],
});
const message: CpgEvent = { type: "message", nodeId: 1, pid: 1, data: new Uint8Array(0) };
const changed = (reason: "join" | "nodeUp" | "leave" | "nodeDown"): CpgEvent => {
  const change = [{ nodeId: 2, pid: 1, reason }];
  const came = reason === "join" || reason === "nodeUp";
  return { type: "membership", members: [], joined: came ? change : [], left: came ? [] : change };
};

const members = (ring: number): QuorumEvent & VotequorumEvent =>
  ({ type: "members", ringId: ringId(ring), members: [1], joined: [], left: [], reason: null }) as const;
const decided = (ring: number): QuorumEvent => ({
  type: "quorum",
  quorate: true,
  ringId: ringId(ring),
  view: [1],
});
const voted: VotequorumEvent = { type: "quorum", quorate: true, nodes: [] };
const expectedVotes: VotequorumEvent = { type: "expectedVotes", expectedVotes: 3 };

async function* arriving<E>(events: readonly E[]): AsyncGenerator<E, void, undefined> {
  yield* events;
}

/** Each event as `ring.step type`, or its type alone where it has no place. */
async function places(placed: AsyncIterable<Placed>): Promise<string[]> {
  const texts: string[] = [];
  for await (const { place, event } of placed) {
    const { type } = "event" in event ? event.event : event;
    texts.push(place === null ? type : `${place.ring}.${place.step} ${type}`);
  }
  return texts;
}

describe("the place of a group's event", () => {
  it.each<[string, CpgEvent[], string[]]>([
    [
      "the own join comes before its configuration",
      [changed("join"), configuration(4)],
      ["4.0 membership", "4.1 configuration"],
    ],
    [
      "what follows a configuration is in its ring",
      [configuration(4), message, changed("leave")],
      ["4.1 configuration", "4.6 message", "4.6 membership"],
    ],
    [
      "processes that go and come with nodes belong to the next ring",
      [configuration(4), changed("nodeDown"), changed("nodeUp"), configuration(8)],
      ["4.1 configuration", "8.0 membership", "8.0 membership", "8.1 configuration"],
    ],
    [
      "a change whose ring is not told any more ends the ring before",
      [configuration(4), changed("nodeDown"), LOST, BACK, changed("join"), configuration(12)],
      [
        "4.1 configuration",
        "4.6 membership",
        "disconnected",
        "reconnected",
        "12.0 membership",
        "12.1 configuration",
      ],
    ],
    [
      "a join whose ring is not told comes before all rings",
      [changed("join"), LOST, BACK, changed("join"), configuration(4)],
      ["0.6 membership", "disconnected", "reconnected", "4.0 membership", "4.1 configuration"],
    ],
    [
      "the last change of a group that is left is told too",
      [configuration(4), changed("nodeDown")],
      ["4.1 configuration", "4.6 membership"],
    ],
  ])("%s", async (_rule, events, expected) => {
    expect(await places(placedGroupEvents({} as CpgGroup, arriving(events)))).toEqual(expected);
  });

  it("is not to be found without a configuration", async () => {
    const events = Array.from({ length: 1025 }, () => message);
    await expect(places(placedGroupEvents({} as CpgGroup, arriving(events)))).rejects.toThrow("has no place");
  });
});

describe("the place of an event of quorum", () => {
  it.each<[string, boolean, SubscriptionEvent<QuorumEvent>[], string[]]>([
    [
      "the first decision for a ring is part of its change, a later one is not",
      true,
      [members(4), decided(4), decided(4)],
      ["4.2 members", "4.4 quorum", "4.6 quorum"],
    ],
    [
      "a decision of the ring before stands before that of the new ring",
      true,
      [members(8), decided(4), decided(8)],
      ["8.2 members", "8.2 quorum", "8.4 quorum"],
    ],
    [
      "where no decision has to follow, none is part of the change",
      false,
      [members(4), decided(0), members(8)],
      ["4.2 members", "4.6 quorum", "8.2 members"],
    ],
    [
      "after a loss it begins anew",
      true,
      [members(8), LOST, BACK, members(4), decided(4)],
      ["8.2 members", "disconnected", "reconnected", "4.2 members", "4.4 quorum"],
    ],
  ])("%s", async (_rule, decides, events, expected) => {
    expect(await places(placedQuorumEvents(arriving(events), decides))).toEqual(expected);
  });
});

describe("the place of an event of votequorum", () => {
  it.each<[string, SubscriptionEvent<VotequorumEvent>[], string[]]>([
    [
      "the first decision after the members is part of the change, a later one is not",
      [members(4), voted, voted],
      ["4.3 members", "4.5 quorum", "4.6 quorum"],
    ],
    [
      "expected votes belong to the change while it lasts",
      [members(4), expectedVotes, voted, expectedVotes],
      ["4.3 members", "4.3 expectedVotes", "4.5 quorum", "4.6 expectedVotes"],
    ],
    [
      "after a loss it begins anew",
      [members(8), LOST, BACK, members(4), voted],
      ["8.3 members", "disconnected", "reconnected", "4.3 members", "4.5 quorum"],
    ],
  ])("%s", async (_rule, events, expected) => {
    expect(await places(placedVoteEvents(arriving(events)))).toEqual(expected);
  });
});
