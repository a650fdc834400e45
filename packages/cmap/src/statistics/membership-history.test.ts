import { textOf } from "@corosync/icmap/internal";
import type { ConfigurationChange, MembershipReason } from "@corosync/virtual-synchrony";
import { describe, expect, it } from "vitest";
import { MembershipHistory } from "./membership-history.ts";
import { count, StatisticsMap } from "./statistics-map.ts";

const DAY_MS = 24 * 60 * 60 * 1000;
const reason: MembershipReason = {
  cause: { kind: "forced", by: [], ms: 0, text: "somebody asked" },
  left: [],
  joined: [],
};
const change = (sequence: number): ConfigurationChange => {
  const ringId = { representative: 1, sequence };
  return { kind: "regular", members: [1, 2], left: [], joined: [], ringId, reason };
};

function keysOf(statistics: StatisticsMap, prefix = "stats.membership."): string[] {
  const keys: string[] = [];
  for (let key = statistics.nextKey(prefix, null); key !== undefined; key = statistics.nextKey(prefix, key))
    keys.push(key);
  return keys;
}

describe("the history of the membership in the statistics", () => {
  it("has a line of JSON for each ring, and clients can not change it", () => {
    const statistics = new StatisticsMap();
    new MembershipHistory(statistics, () => "2026-11-02T09:05:07.089Z").add(change(8));
    const [key] = keysOf(statistics);
    expect(key).toBe("stats.membership.00000001");
    expect(JSON.parse(textOf(statistics.get(key!)!))).toEqual({
      time: "2026-11-02T09:05:07.089Z",
      ringId: { representative: 1, sequence: 8 },
      members: [1, 2],
      reason,
    });
    expect([statistics.set(key!), statistics.delete(key!)]).toEqual(["CS_ERR_ACCESS", "CS_ERR_ACCESS"]);
  });

  it("adds the latest quarantine events to the current ring, and early ones to the first", () => {
    const statistics = new StatisticsMap();
    const history = new MembershipHistory(statistics, () => "noon");
    const event = { event: "began", kind: "quarantined", harm: "stalls", nodeIds: [3], ms: 0 } as const;
    history.addQuarantine(event);
    history.add(change(8));
    history.add(change(12));
    for (let ms = 1; ms <= 40; ms++) history.addQuarantine({ ...event, ms });
    const [first, second] = keysOf(statistics).map((key) => JSON.parse(textOf(statistics.get(key)!)));
    expect(first.quarantines).toEqual([{ time: "noon", ...event }]);
    expect(second.quarantines).toHaveLength(32);
    expect(second.quarantines.at(-1).ms).toBe(40);
  });

  it("is listed only if it is asked for by name, like the results of a survey", () => {
    const statistics = new StatisticsMap();
    const others = ["stats.knet.x", "stats.pg.x", "stats.srp.x"];
    for (const key of [...others, "stats.survey.number"])
      statistics.add(
        key,
        count("u8", () => 0),
      );
    new MembershipHistory(statistics, () => "").add(change(8));
    for (const prefix of ["", "stats."]) expect(keysOf(statistics, prefix)).toEqual(others);
    expect(keysOf(statistics, "stats.membership")).toEqual(["stats.membership.00000001"]);
    expect(keysOf(statistics, "stats.survey.")).toEqual(["stats.survey.number"]);
  });

  it("keeps a rare observation, however many pauses follow", () => {
    const history = new MembershipHistory(new StatisticsMap(), () => "noon");
    history.add(change(8), [{ kind: "quorumLost" }]);
    for (let ms = 1; ms <= 40; ms++) history.addObservations([{ kind: "paused", ms }]);
    const { observations } = JSON.parse(history.lines[0]!);
    expect(observations).toHaveLength(9);
    expect([observations[0].kind, observations.at(-1).ms]).toEqual(["quorumLost", 40]);
  });

  it("puts the records of earlier runs first, within its bounds", () => {
    const history = new MembershipHistory(new StatisticsMap(), () => "noon", { changes: 3, bytes: 1e6 });
    history.add(change(8));
    history.add(change(12));
    history.restore(['{"time":"first"}', '{"time":"second"}'], [{ kind: "previousExit", code: null }]);
    history.addObservations([{ kind: "quorumLost" }]);
    expect(history.lines.map((line) => JSON.parse(line))).toMatchObject([
      { time: "second" },
      { ringId: { sequence: 8 }, observations: [{ time: "noon", kind: "previousExit" }] },
      { ringId: { sequence: 12 }, observations: [{ kind: "quorumLost" }] },
    ]);
  });

  /** Has a node leave every 90 seconds for two days, and returns the records that are kept. */
  function afterTwoDays(nodeCount: number): string[] {
    const statistics = new StatisticsMap();
    let nowMs = 0;
    const history = new MembershipHistory(statistics, () => new Date(nowMs).toISOString());
    const members = Array.from({ length: nodeCount }, (_, index) => index + 2);
    const lost: MembershipReason = {
      cause: { kind: "tokenLost", by: [1], ms: 3000, text: "no token was received from node 1 for 3.0 s" },
      left: [{ kind: "silent", nodeIds: [1], by: [], ms: 6600, text: "not heard for 6.6 s" }],
      joined: [],
    };
    for (let sequence = 4; nowMs <= 2 * DAY_MS; nowMs += 90_000, sequence += 4)
      history.add({ ...change(sequence), members, reason: lost });
    return keysOf(statistics).map((key) => textOf(statistics.get(key)!));
  }

  it("covers a day in which a ring of 128 nodes changes every minute and a half", () => {
    const timesMs = afterTwoDays(128).map((record) => Date.parse(JSON.parse(record).time));
    expect(timesMs[0]).toBeLessThanOrEqual(DAY_MS);
    expect(timesMs.at(-1)).toBe(2 * DAY_MS);
    expect(timesMs).toHaveLength(1000);
  });

  it("takes at most 1 MiB when the records are long", () => {
    const { length } = afterTwoDays(384).join("");
    expect(length).toBeGreaterThan(1_000_000);
    expect(length).toBeLessThanOrEqual(1024 * 1024);
  });

  it.each([
    ["changes", { changes: 3, bytes: 1e6 }, 3],
    ["bytes", { changes: 100, bytes: 500 }, 2],
    ["bytes, but for the latest change", { changes: 100, bytes: 1 }, 1],
  ])("has a bound in %s: the oldest are forgotten", (_, bounds, kept) => {
    const statistics = new StatisticsMap();
    const history = new MembershipHistory(statistics, () => "", bounds);
    for (let sequence = 1; sequence <= 9; sequence++) history.add(change(sequence));
    expect(keysOf(statistics)).toEqual(
      [7, 8, 9].slice(-kept).map((number) => `stats.membership.0000000${number}`),
    );
  });
});

describe("the nodelist of the records", () => {
  const nodelist = { clusterName: "staging", nodes: [{ nodeId: 1, name: "alpha", address: "192.0.2.1" }] };
  const recorded = ({ lines }: MembershipHistory) => lines.map((line) => JSON.parse(line).nodelist);
  const ofTwo = () => new MembershipHistory(new StatisticsMap(), () => "", { changes: 2, bytes: 10_000 });

  it("passes to the next record when the oldest is dropped", () => {
    const history = ofTwo();
    history.add(change(4), [], nodelist);
    for (const sequence of [8, 12, 16]) history.add(change(sequence));
    expect(recorded(history)).toEqual([nodelist, undefined]);
  });
});
