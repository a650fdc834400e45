import type { Cluster, MembershipReason, MembershipRecord, QuorumEvent } from "@corosync/client";
import { describe, expect, it } from "vitest";
import { RingWatch } from "./ring-watch.ts";

const ringId = (sequence: number) => ({ representative: 1, sequence });
const lost = { kind: "silent", by: [], ms: 1200, nodeIds: [3], text: "silent for 1.2 s" } as const;
const tokenLost = {
  kind: "tokenLost",
  by: [2],
  ms: 1000,
  text: "no token came from node 2 for 1.0 s",
} as const;
const REASON: MembershipReason = { cause: tokenLost, left: [lost], joined: [] };
const quorum = (sequence: number, quorate: boolean, view = [1, 2]): QuorumEvent => ({
  type: "quorum",
  ringId: ringId(sequence),
  quorate,
  view,
});

const NO_KEYS = { find: async () => null, keys: async function* () {} };

/** A daemon that reports the given history and events, and then dies. */
function daemon(
  history: () => readonly MembershipRecord[] | null,
  events: readonly QuorumEvent[],
  nodeId = 1,
) {
  async function* reported() {
    yield* events;
  }
  return {
    membershipHistory: async () => history(),
    cfg: { localNodeId: async () => nodeId },
    cmap: NO_KEYS,
    quorum: { track: async () => ({ events: reported }) },
  } as unknown as Cluster;
}

async function follow(watch: RingWatch, cluster: Cluster): Promise<RingWatch> {
  await watch.follow(cluster, AbortSignal.timeout(5000));
  await new Promise((resolve) => setImmediate(resolve));
  expect(watch.present).toBeNull();
  return watch;
}

const watched = (history: readonly MembershipRecord[] | null, events: readonly QuorumEvent[]) =>
  follow(
    new RingWatch(() => 5000),
    daemon(() => history, events),
  );

const record = (sequence: number, more: Partial<MembershipRecord> = {}): MembershipRecord => ({
  ...{ time: new Date(sequence), ringId: ringId(sequence), members: [1, 2], reason: REASON },
  ...more,
});

describe("the rings of a node", () => {
  it("have the names of the hosts that today's nodelist lacks", async () => {
    const nodelist = { clusterName: "staging", nodes: [{ nodeId: 3, name: "gamma", address: "192.0.2.3" }] };
    const before = { time: new Date(1000), ringId: ringId(16), members: [1, 2], reason: REASON, nodelist };
    const { rings } = await watched([before], [quorum(20, true)]);
    expect(rings.map(({ former }) => former)).toEqual([
      undefined,
      { names: { 3: "gamma (then at 192.0.2.3)" }, remark: ", in a cluster named staging" },
    ]);
  });

  it("include the daemon's history, with reasons, and later rings", async () => {
    const before = { time: new Date(1000), ringId: ringId(16), members: [1, 2], reason: REASON };
    const next = { ringId: ringId(20), members: [1], joined: [], left: [2], reason: REASON };
    const events: QuorumEvent[] = [quorum(16, true), { type: "members", ...next }, quorum(20, false, [1])];
    const { rings, isC } = await watched([before], events);
    const reported = {
      changes: [{ what: "left", nodeIds: [3], why: { ...lost, nodeIds: undefined } }],
      cause: tokenLost,
    };
    expect([isC, rings]).toEqual([
      false,
      [
        { timeMs: 5000, ringId: "1.14", members: [1], ...reported, quorate: false },
        { timeMs: 1000, ringId: "1.10", members: [1, 2], ...reported, observations: [], quorate: true },
      ],
    ]);
  });

  it("include the current one although a long history has later times", async () => {
    const history = Array.from({ length: 150 }, (_, index) => ({
      time: new Date(9000 + index),
      ringId: ringId(index),
      members: [1, 2],
      reason: REASON,
    }));
    const { rings } = await watched(history, [quorum(256, true)]);
    expect(rings).toHaveLength(100);
    expect(rings).toContainEqual(expect.objectContaining({ ringId: "1.100", quorate: true }));
  });

  it("get the reason of a ring that formed while the exporter connected, and the rings without events", async () => {
    const paused = { ...REASON, cause: { kind: "paused", by: [], ms: 25_000, text: "" } } as const;
    const observations = [{ kind: "paused", ms: 25_000, time: new Date(19) }] as const;
    let history = [record(16)];
    // A new subscription reports the latest ring without a reason.
    const latest = { ringId: ringId(24), members: [1, 2], joined: [], left: [], reason: null };
    const connected = Promise.withResolvers<void>();
    async function* events() {
      yield quorum(16, true);
      await connected.promise;
      yield* [{ type: "members", ...latest }, quorum(24, true)];
    }
    const cluster = {
      ...daemon(() => history, []),
      quorum: { track: async () => ({ events }) },
    } as unknown as Cluster;
    const watch = new RingWatch(() => 5000);
    await watch.follow(cluster, AbortSignal.timeout(5000));
    history = [record(16, { observations }), record(20, { reason: paused }), record(24)];
    connected.resolve();
    await new Promise((resolve) => setImmediate(resolve));
    await watch.readHistory(cluster, AbortSignal.timeout(5000));
    expect(watch.rings.map(({ ringId, cause, quorate }) => [ringId, cause?.kind, quorate])).toEqual([
      ["1.18", "tokenLost", true],
      ["1.14", "paused", null],
      ["1.10", "tokenLost", true],
    ]);
    expect(watch.rings[2]!.observations).toEqual([{ kind: "paused", ms: 25_000, timeMs: 19 }]);
  });

  it("keep a change of quorum within a ring when the history is read again", async () => {
    const watch = await watched([record(16)], [quorum(16, true), quorum(16, false)]);
    await follow(
      watch,
      daemon(() => [record(16)], [quorum(16, false)]),
    );
    expect(watch.rings.map(({ timeMs, quorate }) => [timeMs, quorate])).toEqual([
      [5000, false],
      [16, true],
    ]);
  });

  it("do not include those of the node that was followed before", async () => {
    const watch = await watched([record(16)], [quorum(16, true)]);
    await follow(
      watch,
      daemon(() => [record(20)], [quorum(20, true)], 2),
    );
    expect(watch.rings.map(({ ringId }) => ringId)).toEqual(["1.14"]);
  });

  it("are the observed ones with the C daemon, including changes of quorum alone", async () => {
    const next = { ringId: ringId(20), members: [1, 2, 3], joined: [3], left: [], reason: null };
    const events: QuorumEvent[] = [
      quorum(16, false),
      { type: "members", ...next },
      quorum(20, true),
      quorum(20, false),
    ];
    const { rings, isC } = await watched(null, events);
    expect(isC).toBe(true);
    expect(rings.map(({ ringId, changes, quorate }) => [ringId, changes, quorate])).toEqual([
      ["1.14", [], false],
      ["1.14", [{ what: "joined", nodeIds: [3], why: null }], true],
      ["1.10", [], false],
    ]);
  });
});
