import { describe, expect, it } from "vitest";
import { PacketType } from "../../src/wire/header.ts";
import { INITIAL_ARU } from "../wire-layout.ts";
import { commitToken, join, mcast, orfToken } from "./scripted-packets.ts";
import {
  CONSENSUS_MS,
  HEARTBEAT_MS,
  HOLD_MS,
  PAUSE_TIMER_MS,
  RETRANSMIT_MS,
  ringIn,
  ScriptedRing,
  TOKEN_MS,
  TOLERATED_PAUSE_MS,
} from "./scripted-ring.ts";

/** Lets the token come round until it is held. */
function idle(ring: ScriptedRing): ScriptedRing {
  for (let i = 0; i < 40 && !ring.ring.tokenHeld; i++) ring.token();
  return ring.forget();
}

/** Node 1 or 2, just after it has agreed with the other on a ring of both. */
function agreeing(nodeId: number): ScriptedRing {
  const ring = ringIn("gather", { nodeId });
  const peer = nodeId === 1 ? 2 : 1;
  return ring
    .receive(join({ from: peer, processors: [1, 2], ringSequence: 1 }))
    .receive(join({ from: peer, processors: [1, 2], ringSequence: 1 }))
    .forget();
}

describe("the token loss timer (spec totem 5)", () => {
  it("is armed by every accepted ORF token", () => {
    const ring = ringIn("operational");
    ring.pass(3000);
    ring.token();
    ring.pass(TOKEN_MS - 1);
    expect(ring.ring.state).toBe("operational");
    ring.pass(1);
    expect(ring.gatherReasons).toEqual(["tokenLostInOperational"]);
  });

  it("is not armed by duplicates and tokens of other rings", () => {
    const ring = ringIn("operational");
    ring.pass(3000);
    ring.duplicateToken();
    ring.receive(orfToken({ ringId: { representative: 7, sequence: 3 }, tokenSeq: 99 }));
    ring.pass(650);
    expect(ring.gatherReasons).toEqual(["tokenLostInOperational"]);
  });

  it("is armed by entering COMMIT, and again by entering RECOVERY", () => {
    const ring = ringIn("commit").pass(3000);
    ring.filledCommitToken(3);
    ring.pass(TOKEN_MS - 1);
    expect(ring.ring.state).toBe("recovery");
    ring.pass(1);
    expect(ring.gatherReasons).toEqual(["tokenLostInRecovery"]);
  });

  it("is armed by the representative's initial token", () => {
    const ring = ringIn("commit").receive(commitToken({ ringId: { representative: 1, sequence: 5 } }));
    ring.pass(3000);
    ring.filledCommitToken(6);
    ring.pass(TOKEN_MS - 1);
    expect(ring.ring.state).toBe("recovery");
    ring.pass(1);
    expect(ring.gatherReasons).toEqual(["tokenLostInRecovery"]);
  });

  it("is armed by a consensus timeout with agreement", () => {
    const ring = agreeing(2).pass(CONSENSUS_MS + TOKEN_MS - 1);
    expect(ring.gatherReasons).toEqual([]);
    ring.pass(1);
    expect(ring.gatherReasons).toEqual(["consensusTimeout", "consensusTimeoutExpired"]);
  });

  it("is stopped by entering GATHER", () => {
    const ring = ringIn("operational").pass(3000);
    ring.ring.forceGather();
    ring.pass(4000);
    expect(ring.ring.counters.gather_token_lost).toBe(0);
  });
});

describe("the token warning timer (spec totem 5)", () => {
  const warnings = (ring: ScriptedRing): string[] =>
    ring.logs.filter((line) => /has not been received/.test(line));

  it("is armed together with token loss, logs, and re-arms itself", () => {
    const ring = ringIn("operational", { settings: { tokenWarningPercent: 30 } });
    ring.pass(1000);
    ring.token();
    ring.pass(1095);
    expect(warnings(ring)).toEqual(["notice Token has not been received in 1095 ms"]);
    ring.pass(1095);
    expect(warnings(ring)).toHaveLength(2);
  });

  it("is stopped together with token loss", () => {
    const ring = ringIn("operational").pass(2000);
    ring.ring.forceGather();
    ring.pass(2000);
    expect(warnings(ring)).toEqual([]);
  });

  it("is off at 0 percent", () => {
    const ring = ringIn("operational", { settings: { tokenWarningPercent: 0 } }).pass(TOKEN_MS - 1);
    expect(warnings(ring)).toEqual([]);
  });
});

describe("the token retransmit timer (spec totem 5)", () => {
  it("is armed by an accepted token, and after its own expiry", () => {
    const ring = ringIn("operational");
    ring.pass(800);
    ring.token();
    ring.forget();
    ring.pass(RETRANSMIT_MS - 1);
    expect(ring.tokens).toHaveLength(0);
    ring.pass(1);
    expect(ring.tokens).toHaveLength(1);
    ring.pass(RETRANSMIT_MS);
    expect(ring.tokens).toHaveLength(2);
  });

  it("is armed by sending a commit token, in COMMIT and in RECOVERY", () => {
    const ring = ringIn("commit").pass(800);
    ring.filledCommitToken(3);
    ring.forget();
    ring.pass(RETRANSMIT_MS - 1);
    expect(ring.trace).toEqual([]);
    ring.pass(1);
    expect(ring.trace).toEqual(["commit_token"]);
  });

  it("is armed by the initial token", () => {
    const ring = ringIn("recovery").pass(RETRANSMIT_MS);
    expect(ring.trace).toEqual(["orf_token"]);
  });

  it("is armed by a visit in RECOVERY", () => {
    const ring = ringIn("recovery");
    ring.pass(800);
    ring.token({ aru: INITIAL_ARU, aruAddr: 1 });
    ring.forget();
    ring.pass(RETRANSMIT_MS - 1);
    expect(ring.trace).toEqual([]);
    ring.pass(1);
    expect(ring.trace).toEqual(["orf_token"]);
  });

  it("is stopped by entering GATHER", () => {
    const ring = ringIn("operational").token();
    ring.ring.forceGather();
    ring.forget().pass(RETRANSMIT_MS);
    expect(ring.tokens).toEqual([]);
  });
});

describe("the hold retransmit timer (spec totem 5)", () => {
  it("is armed when the representative keeps an idle token", () => {
    const ring = idle(ringIn("operational"));
    ring.pass(HOLD_MS - 1);
    expect(ring.tokens).toHaveLength(0);
    ring.pass(1);
    expect(ring.tokens).toHaveLength(1);
  });

  it("is not armed at another node", () => {
    const ring = idle(ringIn("operational", { nodeId: 2 }));
    ring.pass(HOLD_MS);
    expect(ring.tokens).toHaveLength(0);
  });

  it("is stopped by a token with a new seq", () => {
    const ring = idle(ringIn("operational"));
    ring.receive(mcast(2, { representative: 1, sequence: 5 }, 1, "new"));
    ring.token({ seq: 1 });
    ring.forget();
    ring.pass(RETRANSMIT_MS - 1);
    expect(ring.tokens).toHaveLength(0);
  });
});

describe("the merge detect timer (spec totem 5)", () => {
  const merges = (ring: ScriptedRing): number => ring.ofType(PacketType.mergeDetect).length;

  it("is armed by a token whose seq equals the previous one's, unless it is armed already", () => {
    const ring = ringIn("operational");
    ring.pass(500);
    ring.forget();
    ring.token();
    ring.pass(100);
    ring.token();
    ring.pass(99);
    expect(merges(ring)).toBe(0);
    ring.pass(1);
    expect(merges(ring)).toBe(1);
    ring.pass(600);
    expect(merges(ring)).toBe(1);
  });

  it("is stopped by a token with a different seq", () => {
    const ring = ringIn("operational");
    ring.pass(500);
    ring.token();
    ring.forget();
    ring.receive(mcast(2, ring.ring.ringId, 1, "new"));
    ring.token({ seq: 1 });
    ring.pass(500);
    expect(merges(ring)).toBe(0);
  });

  it("is stopped by entering GATHER", () => {
    const ring = ringIn("operational");
    ring.pass(500);
    ring.token();
    ring.forget();
    ring.ring.forceGather();
    ring.pass(500);
    expect(merges(ring)).toBe(0);
  });
});

describe("the join timer (spec totem 5)", () => {
  const joins = (ring: ScriptedRing): number => ring.ofType(PacketType.join).length;

  it("is armed by entering GATHER, sends a join, and re-arms itself", () => {
    const ring = new ScriptedRing().start();
    expect(joins(ring)).toBe(1);
    ring.pass(49);
    expect(joins(ring)).toBe(1);
    ring.pass(1);
    expect(joins(ring)).toBe(2);
    ring.pass(50);
    expect(joins(ring)).toBe(3);
  });

  it("is stopped by entering COMMIT", () => {
    const ring = ringIn("commit").pass(1000);
    expect(joins(ring)).toBe(0);
  });
});

describe("the consensus timer (spec totem 5)", () => {
  it("is re-armed each time GATHER is entered", () => {
    const ring = ringIn("gather");
    ring.pass(4000);
    ring.receive(join({ from: 2, processors: [1, 2], ringSequence: 1 }));
    ring.forget();
    ring.pass(CONSENSUS_MS - 1);
    expect(ring.gatherReasons).toEqual([]);
    ring.pass(1);
    expect(ring.gatherReasons).toEqual(["consensusTimeout"]);
  });

  it("is stopped by entering COMMIT", () => {
    const ring = agreeing(1);
    expect(ring.ring.state).toBe("commit");
    // The token is lost meanwhile, but the consensus timer of that new GATHER is not yet due.
    ring.pass(CONSENSUS_MS - 1);
    expect(ring.ring.counters.consensus_timeouts).toBe(0);
  });
});

describe("the pause timer (spec totem 5)", () => {
  /** Advances the clock without running the timers, and then delivers a join. */
  const pauseAndJoin = (ring: ScriptedRing, pauseMs: number): void => {
    ring.nowMs += pauseMs;
    ring.receive(join({ from: 2, processors: [1, 2, 3], ringSequence: ring.ring.ringId.sequence }));
  };
  const beforeTimerMs = PAUSE_TIMER_MS - 1;

  it.each([
    { runMs: PAUSE_TIMER_MS, pauseMs: TOLERATED_PAUSE_MS, discarded: 0 },
    { runMs: PAUSE_TIMER_MS, pauseMs: TOLERATED_PAUSE_MS + 1, discarded: 1 },
    { runMs: beforeTimerMs, pauseMs: TOLERATED_PAUSE_MS + 1 - beforeTimerMs, discarded: 1 },
  ])(
    "remembers the time every fifth of the token timeout: a pause of $pauseMs ms after $runMs ms",
    ({ runMs, pauseMs, discarded }) => {
      const ring = ringIn("operational");
      ring.token();
      ring.pass(runMs);
      pauseAndJoin(ring, pauseMs);
      expect(ring.discarded).toBe(discarded);
    },
  );

  it.each([
    { pauseMs: TOLERATED_PAUSE_MS, discarded: 0 },
    { pauseMs: TOLERATED_PAUSE_MS + 1, discarded: 1 },
  ])("is re-armed by entering OPERATIONAL: a pause of $pauseMs ms", ({ pauseMs, discarded }) => {
    const ring = ringIn("recovery");
    ring.pass(700);
    ring.install();
    pauseAndJoin(ring, pauseMs);
    expect(ring.discarded).toBe(discarded);
  });
});

describe("the heartbeat timer (spec totem 5)", () => {
  const HEARTBEAT = { heartbeatFailuresAllowed: 2 };

  it("is armed at the end of each visit that forwards the token", () => {
    const ring = ringIn("operational", { settings: HEARTBEAT });
    ring.pass(1000);
    ring.token();
    ring.pass(HEARTBEAT_MS - 1);
    expect(ring.gatherReasons).toEqual([]);
    ring.pass(1);
    expect(ring.gatherReasons).toEqual(["tokenLostInOperational"]);
    expect(ring.logs.some((line) => line.includes("The heartbeat timed out"))).toBe(true);
  });

  it("is stopped by a visit that does not forward", () => {
    const ring = idle(ringIn("operational", { settings: HEARTBEAT }));
    ring.pass(TOKEN_MS - 1);
    expect(ring.gatherReasons).toEqual([]);
  });

  it("is off when it would not expire before the token timeout", () => {
    const ring = ringIn("operational", { settings: { heartbeatFailuresAllowed: 5 } }).pass(TOKEN_MS - 1);
    expect(ring.gatherReasons).toEqual([]);
  });
});
