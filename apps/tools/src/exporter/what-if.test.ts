import type { CmapValue, VoteInformation } from "@corosync/client";
import { numberValue, stringValue } from "@corosync/icmap/internal";
import type { VoteSituation } from "@corosync/votequorum";
import { describe, expect, it } from "vitest";
import { criticalVoters, forecast, readRings, WhatIfError } from "./what-if.ts";

interface Cluster {
  readonly nodes: number;
  readonly members?: readonly number[];
  readonly quorum?: Readonly<Record<string, number>>;
  readonly votes?: Readonly<Record<number, number>>;
  readonly now?: Partial<VoteInformation>;
  readonly waits?: boolean;
}

/** Builds the vote situation that a daemon in the given cluster would report. */
function situation({
  nodes,
  members,
  quorum = {},
  votes = {},
  now = {},
  waits = false,
}: Cluster): VoteSituation {
  const ids = Array.from({ length: nodes }, (_, index) => index + 1);
  const number = (type: "u8" | "u32", value: number): CmapValue => ({
    ...numberValue(type, value),
    type,
    value,
  });
  const configuration = new Map<string, CmapValue>([
    ["quorum.provider", { ...stringValue("corosync_votequorum"), type: "str", value: "corosync_votequorum" }],
    ...Object.entries(quorum).map(([key, value]) => [`quorum.${key}`, number("u8", value)] as const),
    ...ids.map((id, position) => [`nodelist.node.${position}.nodeid`, number("u32", id)] as const),
  ]);
  const device = { registered: false, castsVote: false };
  const present = (members ?? ids).map((nodeId) => {
    const information: unknown = {
      nodeId,
      votes: votes[nodeId] ?? 1,
      expectedVotes: nodes,
      quorate: true,
      device,
      ...now,
    };
    return information as VoteInformation;
  });
  return { configuration, members: present, waits };
}

/** Returns the nodes that would be quorate in each ring. */
const quorate = (cluster: Cluster, ...rings: readonly (readonly number[])[]) =>
  forecast(situation(cluster), rings, false)?.map((ring) => ring.quorate) ?? null;

describe("what if the members formed other rings", () => {
  it("keeps the majority quorate", () => {
    expect(forecast(situation({ nodes: 3 }), [[1, 2], [3]], false)).toEqual([
      { members: [1, 2], quorate: [1, 2], withDevice: [1, 2], votes: 2, needed: 2 },
      { members: [3], quorate: [], withDevice: [], votes: 1, needed: 2 },
    ]);
    expect(quorate({ nodes: 4 }, [1, 2], [3, 4])).toEqual([[], []]);
    expect(quorate({ nodes: 3 })).toEqual([]);
  });

  it("follows the configured two_node, tie breaker and last_man_standing", () => {
    expect(quorate({ nodes: 2, quorum: { two_node: 1 } }, [2])).toEqual([[2]]);
    expect(quorate({ nodes: 4, quorum: { auto_tie_breaker: 1 } }, [1, 2], [3, 4])).toEqual([[1, 2], []]);
    const shrunk = { nodes: 5, members: [1, 2, 3], quorum: { last_man_standing: 1 } };
    expect(quorate({ ...shrunk, now: { lastManStanding: true, expectedVotes: 3 } }, [1, 2])).toEqual([
      [1, 2],
    ]);
    expect(quorate({ ...shrunk, now: { lastManStanding: true } }, [1, 2])).toEqual([[]]);
  });

  it("predicts that both halves can be quorate with C daemons", () => {
    const heavy = { nodes: 4, votes: { 3: 4 }, quorum: { auto_tie_breaker: 1 }, now: { expectedVotes: 7 } };
    const quorateWith = (isC: boolean) =>
      forecast(situation(heavy), [[1, 2, 4], [3]], isC)!.map((ring) => ring.quorate);
    // To break a tie C counts the nodes that are gone, not their votes.
    expect(quorateWith(true)).toEqual([[1, 2, 4], [3]]);
    expect(quorateWith(false)).toEqual([[], [3]]);
  });

  it("uses votes that were changed at run time", () => {
    const heavy = { nodes: 3, votes: { 1: 3 }, now: { expectedVotes: 5 } };
    expect(quorate(heavy, [1], [2, 3])).toEqual([[1], []]);
    expect(quorate({ nodes: 5, members: [1, 2, 3], now: { expectedVotes: 3 } }, [1, 2])).toEqual([[1, 2]]);
  });

  it("says which part would need the votes of a quorum device", () => {
    const two = situation({
      nodes: 2,
      members: [1],
      quorum: { "device.votes": 1 },
      now: { expectedVotes: 3, device: { registered: true, castsVote: true } as VoteInformation["device"] },
    });
    const model: CmapValue = { ...stringValue("net"), type: "str", value: "net" };
    const configuration = new Map([...two.configuration, ["quorum.device.model", model] as const]);
    // One node of two is quorate now, with the device.
    expect(forecast({ ...two, configuration }, [[1]], false)).toEqual([
      { members: [1], quorate: [], withDevice: [1], votes: 1, needed: 2 },
    ]);
  });

  it("takes a pending wait_for_all into account", () => {
    const waiting = { nodes: 3, members: [1, 2], quorum: { wait_for_all: 1 }, waits: true };
    expect(quorate({ ...waiting, now: { quorate: false } }, [1, 2])).toEqual([[]]);
  });

  it("gives no forecast when it cannot reproduce the current state", () => {
    expect(quorate({ nodes: 3, now: { quorate: false } }, [1, 2])).toBeNull();
  });

  it("rejects non-members and nodes that are in two rings", () => {
    const three = situation({ nodes: 3 });
    expect(readRings(three, ["2,1", "3"])).toEqual([[1, 2], [3]]);
    for (const rings of [["1,4"], ["1,2", "2"], ["1,1"], [""], ["x"], ["1,,2"]])
      expect(() => readRings(three, rings)).toThrow(WhatIfError);
  });
});

describe("the voters whose failure would cost the quorum", () => {
  const withDevice = (castsVote: boolean, members = [1, 2]): VoteSituation => {
    const device = { registered: true, castsVote } as VoteInformation["device"];
    const pair = situation({ nodes: 2, members, now: { expectedVotes: 3, device } });
    const configuration = new Map(pair.configuration)
      .set("quorum.device.model", stringValue("net"))
      .set("quorum.device.votes", numberValue("u32", 1));
    return { ...pair, configuration };
  };

  it.each<[string, Cluster, number[] | undefined]>([
    ["three of three nodes", { nodes: 3 }, undefined],
    ["two of three nodes", { nodes: 3, members: [1, 2] }, [1, 2]],
    ["a ring without quorum", { nodes: 3, members: [1], now: { quorate: false } }, undefined],
    ["two_node", { nodes: 2, quorum: { two_node: 1 } }, undefined],
    ["a tie breaker", { nodes: 2, quorum: { auto_tie_breaker: 1 } }, [1]],
    ["unequal votes", { nodes: 3, votes: { 3: 3 }, now: { expectedVotes: 5 } }, [3]],
  ])("are found for %s", (_what, cluster, nodeIds) => {
    expect(criticalVoters(situation(cluster), false)?.nodeIds).toEqual(nodeIds);
  });

  it("depend on whether the quorum device votes", () => {
    expect(criticalVoters(withDevice(true), false)).toBeNull();
    expect(criticalVoters(withDevice(false), false)).toEqual({ nodeIds: [1, 2], device: false });
  });

  it("include the quorum device", () => {
    expect(criticalVoters(withDevice(true, [1]), false)).toEqual({ nodeIds: [1], device: true });
  });
});

describe("with node 3 in quarantine", () => {
  const report = { kind: "quarantined", harm: "stalls", nodeIds: [3], ms: 5000 };
  const pair = situation({ nodes: 3, members: [1, 2] });

  it("only one of the rings that need it admits it", () => {
    expect(forecast(pair, [[1], [2]], false, [report])).toMatchObject([
      { quorate: [1, 3], votes: 2, needsQuarantined: true },
      { quorate: [] },
    ]);
  });

  it("a ring that is quorate without it does not admit it", () => {
    expect(forecast(pair, [[1, 2]], false, [report])).toEqual(forecast(pair, [[1, 2]], false));
  });

  it("it makes up for a failed member", () => {
    expect(criticalVoters(pair, false, [report])).toEqual({
      nodeIds: [1, 2],
      device: false,
      needsQuarantined: true,
    });
  });

  it("it does not make up for a member with more votes", () => {
    const heavy = situation({ nodes: 3, members: [1, 2], votes: { 1: 2 }, now: { expectedVotes: 4 } });
    expect(criticalVoters(heavy, false, [report])).toEqual({ nodeIds: [1], device: false });
  });

  it("it does not count if it is cut off", () => {
    expect(criticalVoters(pair, false, [{ ...report, harm: "partition" }])).toEqual(
      criticalVoters(pair, false),
    );
  });
});
