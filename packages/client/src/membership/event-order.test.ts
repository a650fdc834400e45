import type { CpgEvent, CpgGroup } from "@corosync/cpg";
import { CsError, type SubscriptionEvent } from "@corosync/engine";
import type { QuorumEvent } from "@corosync/quorum/internal";
import type { VotequorumEvent } from "@corosync/votequorum/internal";
import { describe, expect, it } from "vitest";
import type { PositionedEvent } from "./event-order.ts";
import { positionGroupEvents, positionQuorumEvents, positionVoteEvents, STEP } from "./event-order.ts";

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

const stepName = (step: number) => Object.entries(STEP).find(([, value]) => value === step)?.[0];

/** Each event as `ring.step type`, or its type alone where it has no position. */
async function positions(positioned: AsyncIterable<PositionedEvent>): Promise<string[]> {
  const texts: string[] = [];
  for await (const { position, event } of positioned) {
    const { type } = "event" in event ? event.event : event;
    texts.push(position === null ? type : `${position.ring}.${stepName(position.step)} ${type}`);
  }
  return texts;
}

describe("the position of a group event", () => {
  it.each<[rule: string, events: CpgEvent[], expected: string[]]>([
    [
      "the process's own join precedes its configuration",
      [changed("join"), configuration(4)],
      ["4.processes membership", "4.configuration configuration"],
    ],
    [
      "what follows a configuration is in its ring",
      [configuration(4), message, changed("leave")],
      ["4.configuration configuration", "4.after message", "4.after membership"],
    ],
    [
      "processes that go and come with nodes belong to the next ring",
      [configuration(4), changed("nodeDown"), changed("nodeUp"), configuration(8)],
      [
        "4.configuration configuration",
        "8.processes membership",
        "8.processes membership",
        "8.configuration configuration",
      ],
    ],
    [
      "a change without a configuration goes at the end of the previous ring",
      [configuration(4), changed("nodeDown"), LOST, BACK, changed("join"), configuration(12)],
      [
        "4.configuration configuration",
        "4.after membership",
        "disconnected",
        "reconnected",
        "12.processes membership",
        "12.configuration configuration",
      ],
    ],
    [
      "a join without a configuration precedes all rings",
      [changed("join"), LOST, BACK, changed("join"), configuration(4)],
      [
        "0.after membership",
        "disconnected",
        "reconnected",
        "4.processes membership",
        "4.configuration configuration",
      ],
    ],
    [
      "the last change is yielded when the group is left",
      [configuration(4), changed("nodeDown")],
      ["4.configuration configuration", "4.after membership"],
    ],
  ])("%s", async (_rule, events, expected) => {
    const positioned = positionGroupEvents({} as CpgGroup, arriving(events));
    expect(await positions(positioned)).toEqual(expected);
  });

  it("cannot be determined without a configuration", async () => {
    const events = Array.from({ length: 1025 }, () => message);
    const positioned = positionGroupEvents({} as CpgGroup, arriving(events));
    await expect(positions(positioned)).rejects.toThrow("without its configuration");
  });
});

describe("the position of a quorum event", () => {
  it.each<[rule: string, decides: boolean, events: SubscriptionEvent<QuorumEvent>[], expected: string[]]>([
    [
      "the first decision for a ring is part of its change, a later one is not",
      true,
      [members(4), decided(4), decided(4)],
      ["4.members members", "4.decision quorum", "4.after quorum"],
    ],
    [
      "the previous ring's decision precedes that of the new ring",
      true,
      [members(8), decided(4), decided(8)],
      ["8.members members", "8.members quorum", "8.decision quorum"],
    ],
    [
      "where no decision has to follow, none is part of the change",
      false,
      [members(4), decided(0), members(8)],
      ["4.members members", "4.after quorum", "8.members members"],
    ],
    [
      "positions restart after a reconnect",
      true,
      [members(8), LOST, BACK, members(4), decided(4)],
      ["8.members members", "disconnected", "reconnected", "4.members members", "4.decision quorum"],
    ],
  ])("%s", async (_rule, decides, events, expected) => {
    const positioned = positionQuorumEvents(arriving(events), decides);
    expect(await positions(positioned)).toEqual(expected);
  });
});

describe("the position of a votequorum event", () => {
  it.each<[rule: string, events: SubscriptionEvent<VotequorumEvent>[], expected: string[]]>([
    [
      "the first decision after the members is part of the change, a later one is not",
      [members(4), voted, voted],
      ["4.voters members", "4.votes quorum", "4.after quorum"],
    ],
    [
      "expected votes belong to the change while it lasts",
      [members(4), expectedVotes, voted, expectedVotes],
      ["4.voters members", "4.voters expectedVotes", "4.votes quorum", "4.after expectedVotes"],
    ],
    [
      "positions restart after a reconnect",
      [members(8), LOST, BACK, members(4), voted],
      ["8.voters members", "disconnected", "reconnected", "4.voters members", "4.votes quorum"],
    ],
  ])("%s", async (_rule, events, expected) => {
    const positioned = positionVoteEvents(arriving(events));
    expect(await positions(positioned)).toEqual(expected);
  });
});
