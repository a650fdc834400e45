import { describe, expect, it } from "vitest";
import { PacketType } from "../../src/wire/header.ts";
import { type JoinFields, join } from "./scripted-packets.ts";
import {
  HEARTBEAT_MS,
  PAUSE_TIMER_MS,
  ringIn,
  type ScriptedRing,
  TOKEN_MS,
  TOLERATED_PAUSE_MS,
} from "./scripted-ring.ts";

const joinsOf = (ring: ScriptedRing) => ring.ofType(PacketType.join).map(({ bytes }) => Buffer.from(bytes));
const encoded = (fields: JoinFields) => Buffer.from(join(fields));

describe("leave (spec totem 13.1)", () => {
  it("is one message: node id 0, the others as members, itself as the last that failed", () => {
    const ring = ringIn("operational", { nodeId: 2 });
    ring.ring.leave();
    expect(joinsOf(ring)).toEqual([
      encoded({ from: 2, processors: [1, 3], failed: [2], ringSequence: 5, leave: true }),
    ]);
    ring.pass(10_000).token();
    expect(ring.sent).toHaveLength(1);
  });

  it("makes the others agree without a timeout, excluding the leaving node", () => {
    const ring = ringIn("operational").receive(
      join({ from: 3, processors: [1, 2], failed: [3], ringSequence: 5, leave: true }),
    );
    expect(joinsOf(ring)).toEqual([
      encoded({ from: 1, processors: [1, 2, 3], failed: [3], ringSequence: 5 }),
    ]);
    ring.receive(join({ from: 2, processors: [1, 2, 3], failed: [3], ringSequence: 5 }));
    expect(ring.ring.state).toBe("commit");
  });
});

describe("a node that was restored from a snapshot (spec totem 13.2)", () => {
  it.each(["operational", "gather", "commit", "recovery"] as const)(
    "declares itself failed in %s, and forms a ring of one",
    (state) => {
      const ring = ringIn("operational", { nodeId: 3 });
      if (state !== "operational") ring.ring.requestRing();
      if (state === "commit" || state === "recovery") ring.agree([1, 2, 3]).commit();
      if (state === "recovery") ring.recover();
      expect(ring.ring.state).toBe(state);
      ring.forget().ring.restored();
      const lists = { processors: [1, 2, 3], failed: [3], ringSequence: ring.ring.ringId.sequence };
      expect(joinsOf(ring)).toEqual([encoded({ from: 3, ...lists })]);
      for (const from of [1, 2]) ring.receive(join({ from, ...lists }));
      ring.forget().agree([3]);
      ring.recover(() => ({ ringId: { representative: 1, sequence: 5 } })).install();
      expect(ring.changes[0]).toMatchObject({ members: [3], left: [1, 2] });
      expect(ring.reason).toMatchObject({ cause: { kind: "restored" }, left: [{ kind: "leftBehind" }] });
    },
  );

  it("does not wait for a timeout if it hears the others only after they have formed their ring", () => {
    const ring = ringIn("operational", { nodeId: 3 });
    ring.ring.restored();
    ring.pass(1000);
    for (const from of [1, 2])
      ring.receive(join({ from, processors: [1, 2, 3], failed: [3], ringSequence: 9 }));
    expect([ring.ring.state, ring.ring.ringId]).toEqual(["commit", { representative: 3, sequence: 13 }]);
  });
});

describe("failed to receive (spec totem 13.2)", () => {
  /** Returns node 3 after it has requested message 1 without success. */
  const stuck = (visits: number, aruAddr = 3): ScriptedRing => {
    const ring = ringIn("operational", { nodeId: 3, settings: { failRecvConst: 10 } });
    for (let i = 0; i < visits; i++) ring.token({ seq: 1, aru: 0, aruAddr });
    return ring;
  };

  it("is declared after more than fail_recv_const rotations with the same own aru", () => {
    expect(stuck(10).gatherReasons).toEqual([]);
    const ring = stuck(11);
    expect(ring.gatherReasons).toEqual(["failedToReceive"]);
    expect(ring.logs).toContain(
      "error This node has failed to receive a message within fail_recv_const token rotations, and is leaving the ring",
    );
    expect(joinsOf(ring)).toEqual([
      encoded({ from: 3, processors: [1, 2, 3], failed: [3], ringSequence: 5 }),
    ]);
    expect(ring.tokens).toHaveLength(10);
    expect(ring.proposal?.candidates).toEqual([3]);
  });

  it("is not declared for another node's aru", () => {
    expect(stuck(50, 1).gatherReasons).toEqual([]);
  });

  it("forms a ring of one after all members are informed", () => {
    const ring = stuck(11).forget();
    for (const id of [1, 2])
      ring.receive(join({ from: id, processors: [1, 2, 3], failed: [3], ringSequence: 5 }));
    expect(ring.ring.state).toBe("commit");
    expect(ring.ring.ringId).toEqual({ representative: 3, sequence: 9 });
    expect(ring.sent.at(-1)!.to).toBe(3);
  });

  it("makes the others form their ring without the node", () => {
    const ring = ringIn("operational").receive(
      join({ from: 3, processors: [1, 2, 3], failed: [3], ringSequence: 5 }),
    );
    expect(joinsOf(ring)).toEqual([
      encoded({ from: 1, processors: [1, 2, 3], failed: [3], ringSequence: 5 }),
    ]);
    ring.receive(join({ from: 2, processors: [1, 2, 3], failed: [3], ringSequence: 5 }));
    expect(ring.sent.at(-1)!.to).toBe(2);
    expect(ring.ring.state).toBe("commit");
  });
});

describe("a pause of the process (spec totem 13.3)", () => {
  /** Delivers a join after no timer has run for `pausedMs`. */
  const joinAfterPause = (pausedMs: number): ScriptedRing => {
    const ring = ringIn("operational");
    ring.token();
    ring.pass(PAUSE_TIMER_MS);
    ring.forget();
    ring.nowMs += pausedMs;
    return ring
      .receive(join({ from: 5, processors: [5], ringSequence: 1 }))
      .receive(join({ from: 4, processors: [4], ringSequence: 1 }));
  };

  it("of more than half a token timeout discards pending packets and the join that revealed it", () => {
    const ring = joinAfterPause(TOLERATED_PAUSE_MS + 1);
    expect(ring.discarded).toBe(1);
    expect(ring.logs[0]).toBe(
      "notice This process was paused for 1826 ms, and is discarding the join messages that arrived during the pause.",
    );
    expect(ring.ring.processors).toEqual([1, 2, 3, 4]);
  });

  it("that is shorter has no effect", () => {
    const ring = joinAfterPause(TOLERATED_PAUSE_MS);
    expect(ring.discarded).toBe(0);
    expect(ring.ring.processors).toEqual([1, 2, 3, 5, 4]);
  });
});

describe("the heartbeat (spec totem 13.4)", () => {
  it("acts as the token timeout of the state it expires in", () => {
    const ring = ringIn("operational", { settings: { heartbeatFailuresAllowed: 2 } }).token();
    ring.receive(join({ from: 2, processors: [1, 2, 3], ringSequence: 5 }));
    ring.receive(join({ from: 2, processors: [1, 2, 3], ringSequence: 5 }));
    ring.receive(join({ from: 3, processors: [1, 2, 3], ringSequence: 5 }));
    expect(ring.ring.state).toBe("commit");
    ring.pass(HEARTBEAT_MS);
    expect(ring.gatherReasons.at(-1)).toBe("tokenLostInCommit");
    expect(ring.ring.counters.commit_token_lost).toBe(1);
  });

  it("is off by default", () => {
    const ring = ringIn("operational").pass(TOKEN_MS - 1);
    expect(ring.gatherReasons).toEqual([]);
  });
});

describe("forced gather (spec totem 13.5)", () => {
  const forced = (state: "operational" | "gather" | "commit" | "recovery"): ScriptedRing => {
    const ring = ringIn(state);
    ring.ring.forceGather();
    return ring;
  };

  it.each([
    { state: "operational", reason: "tokenLostInOperational" },
    { state: "gather", reason: "consensusTimeoutExpired" },
    { state: "commit", reason: "tokenLostInCommit" },
    { state: "recovery", reason: "tokenLostInRecovery" },
  ] as const)("counts as a token timeout in $state", ({ state, reason }) => {
    const { gatherReasons, ring } = forced(state);
    expect(gatherReasons).toEqual([reason]);
    const noLosses = {
      operational_token_lost: 0,
      gather_token_lost: 0,
      commit_token_lost: 0,
      recovery_token_lost: 0,
    };
    expect(ring.counters).toMatchObject({ ...noLosses, [`${state}_token_lost`]: 1 });
  });

  it("is logged as a token timeout", () => {
    expect(forced("operational").logs).toContain(
      "notice A processor failed, forming new configuration: token timed out (3650ms), waiting 4380ms for consensus.",
    );
  });

  it("does nothing after shutdown", () => {
    const ring = ringIn("operational");
    ring.ring.stop();
    ring.ring.forceGather();
    expect(ring.trace).toEqual([]);
  });
});

describe("a request for a new ring", () => {
  it("ends a running ring, and names the request as the cause", () => {
    const ring = ringIn("operational");
    ring.ring.requestRing();
    expect(ring.gatherReasons).toEqual(["joinInOperational"]);
    ring.agree([1, 2, 3]).commit().recover().install();
    expect(ring.reason?.cause.kind).toBe("forced");
  });

  it.each(["gather", "commit", "recovery"] as const)(
    "does not disturb a ring that is forming, in %s",
    (state) => {
      const ring = ringIn(state);
      ring.ring.requestRing();
      expect(ring.ring.state).toBe(state);
      expect(ring.sent).toEqual([]);
    },
  );

  it("is ignored by a ring that has stopped", () => {
    const ring = ringIn("operational");
    ring.ring.stop();
    ring.ring.requestRing();
    expect(ring.ring.state).toBe("operational");
    expect(ring.sent).toEqual([]);
  });
});
