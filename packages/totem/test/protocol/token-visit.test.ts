import { ByteSpan } from "@corosync/codec";
import { describe, expect, it } from "vitest";
import { SORT_QUEUE_SLOTS } from "../../src/ring/packet-store.ts";
import { TOTEM_BEHAVIOUR } from "../../src/totem-behaviour.ts";
import { decodeCommitToken } from "../../src/wire/commit-token.ts";
import { PacketType } from "../../src/wire/header.ts";
import { encodeHoldCancel } from "../../src/wire/hold-cancel.ts";
import { Mcast } from "../../src/wire/mcast.ts";
import { readRingId } from "../../src/wire/ring-id-field.ts";
import { INITIAL_ARU, NO_ARU_ADDR } from "../wire-layout.ts";
import { mcast, mcastSeq, orfToken, readToken } from "./scripted-packets.ts";
import {
  HEARTBEAT_MS,
  HOLD_MS,
  RETRANSMIT_MS,
  ringIn,
  type ScriptedRing,
  TOKEN_MS,
  WITH_C_NODES,
} from "./scripted-ring.ts";

const RING = { representative: 1, sequence: 5 };
const lastToken = (ring: ScriptedRing) => readToken(ring.tokens.at(-1)!);

function withWaiting(count: number, settings = {}): ScriptedRing {
  const ring = ringIn("operational", { settings });
  for (let i = 0; i < count; i++) ring.waiting.push(`m${i}`);
  return ring;
}

describe("a token visit (spec totem 10)", () => {
  it("retransmits, multicasts, passes the token, and delivers, in that order", () => {
    const ring = ringIn("operational");
    ring.receive(mcast(2, RING, 1, "old"));
    ring.receive(mcast(2, RING, 2, "newer"));
    ring.waiting.push("own");
    ring.forget().token({ seq: 2, aru: 1, aruAddr: 3, requests: [1] });
    expect(ring.trace).toEqual(["mcast", "mcast", "orf_token", "deliver own from 1"]);
    expect(ring.mcasts.map(mcastSeq)).toEqual([1, 3]);
  });

  it("passes the token with token_seq plus one and its own node id", () => {
    const ring = ringIn("operational", { nodeId: 2 }).token({ tokenSeq: 700 });
    expect(lastToken(ring)).toMatchObject({ tokenSeq: 701, sender: 2 });
  });

  it("runs token callbacks, newest first", () => {
    const ring = ringIn("operational");
    const ran: string[] = [];
    const cancel = ring.ring.onTokenSent(() => ran.push("first"));
    ring.ring.onTokenSent(() => ran.push("second"));
    ring.token();
    cancel();
    ring.token();
    expect(ran).toEqual(["second", "first", "second"]);
  });

  it("lets a token callback cancel itself and others, and runs the rest once", () => {
    const ring = ringIn("operational");
    const ran: string[] = [];
    ring.ring.onTokenSent(() => ran.push("first"));
    const cancelSecond = ring.ring.onTokenSent(() => ran.push("second"));
    const cancelThird = ring.ring.onTokenSent(() => {
      ran.push("third");
      cancelSecond();
      cancelThird();
    });
    const cancelFourth = ring.ring.onTokenSent(() => ran.push("fourth"));
    const cancelFifth = ring.ring.onTokenSent(() => {
      cancelFourth();
      cancelFifth();
    });
    ring.token();
    expect(ran).toEqual(["third", "first"]);
  });
});

describe("flow control (spec totem 10.1)", () => {
  it.each([
    { fcc: 0, allowed: 17 },
    { fcc: 45, allowed: 5 },
    { fcc: 50, allowed: 0 },
  ])("allows max_messages, and what is left of the window: fcc $fcc", ({ fcc, allowed }) => {
    const ring = withWaiting(40);
    ring.token({ fcc });
    expect(ring.mcasts).toHaveLength(allowed);
  });

  it("shares the window by the backlog of the last visit", () => {
    const ring = withWaiting(10, { windowSizePackets: 20, maxMessagesPackets: 5 }).token();
    for (let i = 0; i < 20; i++) ring.waiting.push("more");
    // This node's backlog has grown from 10 to 25, so that of the ring is 90 - 10 + 25 = 105.
    // Its share of the window follows from the earlier value: floor(20 x 10 / 105) = 1.
    ring.forget().token({ backlog: 90, fcc: 5 });
    expect(ring.mcasts).toHaveLength(1);
  });

  it("replaces its own share in the token's sums", () => {
    const ring = withWaiting(20).token({ backlog: 7, fcc: 3 });
    expect(lastToken(ring)).toMatchObject({ backlog: 27, fcc: 20 });
    ring.token({ backlog: 27, fcc: 20 });
    expect(lastToken(ring)).toMatchObject({ backlog: 10, fcc: 6 });
  });

  it("counts retransmissions against what is allowed", () => {
    const ring = withWaiting(20, { maxMessagesPackets: 3 });
    for (const seq of [1, 2]) ring.receive(mcast(2, RING, seq, "x"));
    ring.token({ seq: 2, aru: 0, aruAddr: 3, requests: [1, 2] });
    expect(ring.mcasts.map(mcastSeq)).toEqual([1, 2, 3]);
    expect(lastToken(ring).fcc).toBe(3);
  });

  it("sends nothing new when the ring is too far ahead of what is freed (step 11)", () => {
    const ring = withWaiting(1).token({ seq: SORT_QUEUE_SLOTS - 50, aru: 0, aruAddr: 3 });
    expect(ring.mcasts).toEqual([]);
  });
});

describe("hold and cancel (spec totem 10.2)", () => {
  const visitsUntilHeld = (nodeId: number): number => {
    const ring = ringIn("operational", { nodeId });
    ring.receive(mcast(3, RING, 1, "x")).token({ seq: 1 });
    for (let visits = 0; ; visits++) {
      if (ring.ring.tokenHeld) return visits;
      ring.token({ seq: 1 });
    }
  };

  it("begins after 30 idle rotations, and a rotation later at the representative", () => {
    expect(visitsUntilHeld(1)).toBe(31);
    expect(visitsUntilHeld(2)).toBe(30);
  });

  it("sends a held token with token_seq already incremented", () => {
    const ring = ringIn("operational");
    while (!ring.ring.tokenHeld) ring.token();
    ring.forget().pass(HOLD_MS);
    const { tokenSeq } = readToken(ring.tokens[0]!);
    // In a ring of three, the representative sends the multiples of 3.
    expect(tokenSeq % 3).toBe(0);
  });

  it("is cancelled once by a new message, with a hold cancel to all nodes including this one", () => {
    const ring = ringIn("operational", { nodeId: 2 });
    while (!ring.ring.tokenHeld) ring.token();
    ring.forget();
    ring.ring.wakeHeldToken();
    ring.ring.wakeHeldToken();
    expect(ring.trace).toEqual(["hold_cancel"]);
    expect(ring.looped).toHaveLength(1);
    expect(Buffer.from(ring.sent[0]!.bytes)).toEqual(Buffer.from(encodeHoldCancel(2, RING)));
  });

  it("sends no hold cancel when the token is not held", () => {
    const ring = ringIn("operational");
    ring.ring.wakeHeldToken();
    expect(ring.trace).toEqual([]);
  });

  it("from another node makes the representative send the saved token, whether or not it holds it", () => {
    const ring = ringIn("operational");
    ring.token();
    ring.forget();
    ring.receive(encodeHoldCancel(2, RING));
    expect(ring.trace).toEqual(["orf_token"]);
    ring.pass(RETRANSMIT_MS - 1);
    expect(ring.tokens).toHaveLength(1);
    ring.pass(1);
    expect(ring.tokens).toHaveLength(2);
  });

  it("ends for a retransmission if cancel_token_hold_on_retransmit is set", () => {
    for (const cancelTokenHoldOnRetransmit of [false, true]) {
      const ring = ringIn("operational", { settings: { cancelTokenHoldOnRetransmit } });
      ring.receive(mcast(2, RING, 1, "x"));
      while (!ring.ring.tokenHeld) ring.token({ seq: 1, aru: 0, aruAddr: 3 });
      ring.forget().token({ seq: 1, aru: 0, aruAddr: 3, requests: [1] });
      expect(ring.tokens).toHaveLength(cancelTokenHoldOnRetransmit ? 1 : 0);
      expect(ring.mcasts).toHaveLength(1);
    }
  });
});

describe("early hold in a ring without C nodes (spec totem 10.2)", () => {
  const ours = (nodeId: number) => ringIn("operational", { nodeId, behaviour: TOTEM_BEHAVIOUR });

  /** The token has brought a message of `sender`, which all members have. */
  const afterMessage = (nodeId: number, sender: number) =>
    ours(nodeId)
      .receive(mcast(sender, RING, 1, "x"))
      .token({ seq: 1 })
      .forget();

  it("begins after one whole rotation without a message, for at least 10 ms", () => {
    const ring = afterMessage(1, 3);
    ring.token().pass(9);
    expect(ring.tokens).toHaveLength(0);
    ring.pass(1);
    expect(ring.tokens).toHaveLength(1);
  });

  it("is expected by exactly the members that see that rotation", () => {
    expect(afterMessage(2, 1).ring.tokenHeld).toBe(false);
    expect(afterMessage(2, 2).ring.tokenHeld).toBe(true);
    expect(afterMessage(2, 3).ring.tokenHeld).toBe(true);
  });

  it("lasts for two intervals between messages, then doubles up to `hold`", () => {
    const ring = ours(1);
    for (let seq = 1; seq <= 30; seq++) {
      ring.nowMs += 20;
      ring.receive(encodeHoldCancel(3, RING));
      ring.receive(mcast(3, RING, seq, "x"));
      ring.token({ seq }).token();
    }
    const holdsMs: number[] = [];
    for (let hold = 0; hold < 6; hold++) {
      ring.forget();
      const startMs = ring.nowMs;
      while (ring.tokens.length === 0) ring.wakeNext();
      ring.token();
      holdsMs.push(Math.round(ring.nowMs - startMs));
    }
    expect(holdsMs).toEqual([40, 80, 160, 320, 640, 685]);
  });

  it("is skipped once when the hold cancel has overtaken the token", () => {
    const ring = afterMessage(1, 3).receive(encodeHoldCancel(2, RING));
    ring.token().token();
    expect(ring.tokens).toHaveLength(1);
  });

  it("is cancelled after each visit while work waits for the token, for 30 rotations", () => {
    const ring = afterMessage(2, 1);
    ring.ring.onTokenSent(() => undefined);
    for (let visit = 0; visit < 40; visit++) ring.token({ seq: 1 });
    expect(ring.ofType(PacketType.holdCancel)).toHaveLength(29);
  });

  it("does not postpone the token timeout of a representative that sends from the held token", () => {
    const ring = afterMessage(1, 3);
    ring.pass(800);
    ring.token();
    ring.pass(400);
    ring.waiting.push("news");
    ring.receive(encodeHoldCancel(1, RING));
    expect(ring.mcasts).toHaveLength(1);
    ring.pass(TOKEN_MS - 400);
    expect(ring.ring.state).toBe("gather");
  });

  it.each([{ aru: 0, aruAddr: 3 }, { fcc: 1 }, { backlog: 1 }])(
    "does not begin while the token says %o",
    (fields) => {
      const ring = ours(1).receive(mcast(3, RING, 1, "x"));
      for (let visit = 0; visit < 4; visit++) ring.token({ seq: 1, ...fields });
      expect(ring.tokens).toHaveLength(4);
    },
  );

  it("is ended by a hold cancel to the representative alone", () => {
    const other = ours(2);
    other.receive(mcast(3, RING, 1, "x"));
    other.token({ seq: 1 });
    other.token({ seq: 1 });
    other.forget();
    other.ring.wakeHeldToken();
    expect(other.sent.map(({ to }) => to)).toEqual([1]);
  });

  it("is ended by the representative when it has a message", () => {
    const representative = afterMessage(1, 3);
    representative.token();
    representative.forget();
    representative.waiting.push("news");
    representative.ring.wakeHeldToken();
    const [holdCancel] = representative.sent.splice(0);
    representative.receive(holdCancel!.bytes);
    expect(representative.trace.slice(1)).toEqual(["mcast", "orf_token", "deliver news from 1"]);
  });

  it("does not apply when the number of rotations is configured", () => {
    const ring = ringIn("operational", {
      behaviour: TOTEM_BEHAVIOUR,
      settings: { seqnoUnchangedConst: 10 },
    });
    ring.receive(mcast(3, RING, 1, "x"));
    for (let visit = 0; visit < 20; visit++) ring.token({ seq: 1 });
    expect(ring.tokens).toHaveLength(11);
  });

  it("does not resend a token that is in flight", () => {
    const ring = ours(1);
    ring.receive(mcast(3, RING, 1, "x"));
    ring.token({ seq: 1 });
    ring.forget();
    ring.receive(encodeHoldCancel(2, RING));
    expect(ring.trace).toEqual([]);
  });
});

describe("requests for retransmission (spec totem 10.3)", () => {
  it("are answered by whoever has the message, with the stored bytes, and removed", () => {
    const original = mcast(3, RING, 1, "of another");
    const ring = ringIn("operational");
    ring.receive(original);
    ring.token({ seq: 1, aru: 0, aruAddr: 2, requests: [1] });
    expect(ring.mcasts.map((bytes) => Buffer.from(bytes))).toEqual([Buffer.from(original)]);
    expect(lastToken(ring).requests).toEqual([]);
    expect(ring.ring.counters.mcast_retx).toBe(1);
  });

  it("stay in order when they cannot be answered, and are dropped if no node ever can, unlike in C", () => {
    const other = { ringId: { representative: 9, sequence: 1 }, seq: 2 };
    const ring = ringIn("operational").receive(mcast(3, RING, 2, "x"));
    ring.token({ seq: 3, aru: 0, aruAddr: 2, requests: [1, other, 2, 3, 4] });
    expect(ring.mcasts.map(mcastSeq)).toEqual([2]);
    expect(lastToken(ring).requests).toEqual([1, 3]);
  });

  it("are added at the fifth visit that sees the hole, and at every later one", () => {
    const ring = ringIn("operational");
    const requested: number[][] = [];
    for (let visit = 0; visit < 7; visit++) {
      ring.token({ seq: 1, aru: 0, aruAddr: 1 });
      requested.push(lastToken(ring).requests);
    }
    expect(requested).toEqual([[], [], [], [], [1], [1], [1]]);
  });

  it("are not added twice, nor beyond 30", () => {
    const ring = ringIn("operational", { settings: { missCountConst: 1 } });
    ring.token({ seq: 2, aru: 0, aruAddr: 1, requests: [2] });
    expect(lastToken(ring).requests).toEqual([2, 1]);
    ring.token({ seq: 40, aru: 0, aruAddr: 1 });
    expect(lastToken(ring).requests).toHaveLength(30);
  });

  it("restart the visit count of a hole once it is filled", () => {
    const ring = ringIn("operational");
    for (let i = 0; i < 4; i++) ring.token({ seq: 1, aru: 0, aruAddr: 1 });
    ring.receive(mcast(2, RING, 1, "x"));
    for (let i = 0; i < 4; i++) {
      ring.token({ seq: 2, aru: 0, aruAddr: 1 });
      expect(lastToken(ring).requests).toEqual([]);
    }
    ring.token({ seq: 2, aru: 0, aruAddr: 1 });
    expect(lastToken(ring).requests).toEqual([2]);
  });
});

describe("a message that no node retransmits", () => {
  const visits = (
    { fcc, seconds }: { fcc: number; seconds: number },
    ring = ringIn("operational"),
  ): ScriptedRing => {
    for (let i = 0; i < 10 * seconds && ring.ring.state === "operational"; i++) {
      ring.token({ seq: 1, aru: 0, aruAddr: 1, fcc, requests: [1] }).pass(100);
    }
    return ring;
  };

  it("ends the ring after a few rotations without traffic", () => {
    const ring = visits({ fcc: 0, seconds: 1 });
    expect(ring.ring.state).toBe("gather");
    expect(ring.logs).toContain(
      "error No member can retransmit the missing message 1, forming new configuration.",
    );
  });

  it("is awaited while others send, because a lossy path rarely passes long packets", () => {
    const beforeLimit = visits({ fcc: 1, seconds: 14 });
    expect(beforeLimit.ring.state).toBe("operational");
    const afterLimit = visits({ fcc: 1, seconds: 16 });
    expect(afterLimit.ring.state).toBe("gather");
  });

  it("is awaited for token plus consensus if that is longer (spec totem 13.2)", () => {
    const ring = ringIn("operational", { settings: { tokenTimeoutMs: 30_000, consensusMs: 36_000 } });
    visits({ fcc: 1, seconds: 65 }, ring);
    expect(ring.ring.state).toBe("operational");
    visits({ fcc: 1, seconds: 2 }, ring);
    expect(ring.logs).toContain(
      "error Message 1 is still missing after 66000 ms of retransmit requests, forming new configuration.",
    );
  });
});

describe("multicasting (spec totem 10.4)", () => {
  it("stamps seq, this_seqno and the ring, keeps the packet, and advances aru", () => {
    const ring = withWaiting(2).token();
    const views = ring.mcasts.map((bytes) => new DataView(bytes.buffer));
    expect(views.map((view) => view.getUint32(Mcast.seqAt, true))).toEqual([1, 2]);
    expect(views.map((view) => view.getInt32(Mcast.thisSeqnoAt, true))).toEqual([0, 1]);
    expect(views.map((view) => readRingId(view, Mcast.ringIdAt, "mcast"))).toEqual([RING, RING]);
    expect(lastToken(ring)).toMatchObject({ seq: 2, aru: 2, aruAddr: NO_ARU_ADDR });
    ring.forget().token({ requests: [2], aru: 1, aruAddr: 3 });
    expect(ring.mcasts.map(mcastSeq)).toEqual([2]);
  });

  it("never resets this_seqno", () => {
    const ring = withWaiting(2).token();
    ring.waiting.push("in the next ring");
    ring.agree([1, 2, 3]).recover().install();
    ring.forget();
    ring.token();
    expect(new DataView(ring.mcasts[0]!.buffer).getInt32(Mcast.thisSeqnoAt, true)).toBe(2);
  });
});

describe("the queue in use (spec totem 10.5)", () => {
  it("is the retransmit queue in RECOVERY, while application messages wait", () => {
    const ring = ringIn("recovery");
    ring.waiting.push("later");
    ring.token();
    expect(ring.mcasts).toEqual([]);
    expect(lastToken(ring).backlog).toBe(0);
  });
});

describe("the token's aru (spec totem 10.6)", () => {
  it("is lowered by a node with a lower aru, which records its id", () => {
    const ring = ringIn("operational").token({ seq: 5 });
    expect(lastToken(ring)).toMatchObject({ aru: 0, aruAddr: 1 });
  });

  it("is raised only by the node that lowered it, or by any node if none has", () => {
    const ring = ringIn("operational");
    for (const seq of [1, 2, 3]) ring.receive(mcast(2, RING, seq, "x"));
    ring.token({ seq: 4, aru: 1, aruAddr: 3 });
    expect(lastToken(ring)).toMatchObject({ aru: 1, aruAddr: 3 });
    ring.token({ seq: 4, aru: 1, aruAddr: 1 });
    expect(lastToken(ring)).toMatchObject({ aru: 3, aruAddr: 1 });
    ring.receive(mcast(2, RING, 4, "x"));
    ring.token({ seq: 4, aru: 1, aruAddr: NO_ARU_ADDR });
    expect(lastToken(ring)).toMatchObject({
      aru: 4,
      aruAddr: NO_ARU_ADDR,
    });
  });

  it("of the initial token is first set by the representative when the token returns", () => {
    const second = ringIn("recovery", { nodeId: 2 }).token({ aru: INITIAL_ARU, aruAddr: 1 });
    expect(lastToken(second)).toMatchObject({ aru: INITIAL_ARU, aruAddr: 1 });
    const representative = ringIn("recovery").token({ aru: INITIAL_ARU, aruAddr: 1 });
    expect(lastToken(representative)).toMatchObject({ aru: 0, aruAddr: NO_ARU_ADDR });
  });
});

describe("no token is passed (spec totem 10, step 17)", () => {
  it("by a representative that holds it, while others always pass theirs", () => {
    for (const nodeId of [1, 2]) {
      const ring = ringIn("operational", { nodeId });
      while (!ring.ring.tokenHeld) ring.token();
      ring.forget().token();
      expect(ring.ofType(PacketType.orfToken)).toHaveLength(nodeId === 1 ? 0 : 1);
    }
  });
});

it.each([
  ["is truncated", 0, -1, "orf_token"],
  ["would reuse sequence numbers", -1, undefined, "already forwarded"],
  ["is further ahead than a member can store", SORT_QUEUE_SLOTS + 1, undefined, "ahead of"],
])("a token is reported and dropped if it %s", (_, seq, end, words) => {
  const ring = ringIn("operational").receive(orfToken({ ringId: RING, tokenSeq: 100, seq }).subarray(0, end));
  expect(ring.malformed).toEqual([expect.stringContaining(words)]);
  expect(ring.tokens).toEqual([]);
});

describe("a held token (spec totem 10.2)", () => {
  /** Returns the representative, which will hold the next token. It has one message. */
  const almostIdle = (behaviour = WITH_C_NODES) =>
    ringIn("operational", {
      behaviour,
      settings: { seqnoUnchangedConst: 5, maxMessagesPackets: 1 },
    })
      .receive(mcast(2, RING, 1, "m"))
      .token({ seq: 1 })
      .token()
      .token()
      .token()
      .token()
      .token()
      .forget();

  it("allows no second visit to a node that has sent in the first", () => {
    const ring = almostIdle();
    ring.waiting.push("a", "b");
    expect(
      ring
        .token()
        .receive(encodeHoldCancel(2, RING))
        .trace.filter((line) => line === "mcast"),
    ).toHaveLength(1);
  });

  it("is released without a visit if nothing is queued", () => {
    const ring = almostIdle().token();
    ring.ring.onTokenSent(() => ring.trace.push("visit"));
    expect(ring.receive(encodeHoldCancel(2, RING)).trace).toEqual(["orf_token"]);
  });

  it("is released after a millisecond while a member lacks a message", () => {
    const ring = almostIdle({ ...WITH_C_NODES, measureRotation: true }).token({ aru: 0, aruAddr: 3 });
    expect(ring.tokens).toHaveLength(0);
    expect(ring.pass(1).tokens).toHaveLength(1);
  });

  it("is not held for an open request with cancel_token_hold_on_retransmit", () => {
    const ring = ringIn("operational", {
      settings: { seqnoUnchangedConst: 5, cancelTokenHoldOnRetransmit: true },
    });
    for (let i = 0; i < 7; i++) ring.token({ seq: 1, requests: [1], fcc: 1 });
    expect(ring.tokens).toHaveLength(7);
  });

  it("is held after as many rotations if, as in C, every token counts (spec totem Q11)", () => {
    const ring = ringIn("operational", {
      behaviour: { ...WITH_C_NODES, judgeAcceptedTokensOnly: false },
      settings: { seqnoUnchangedConst: 5 },
    });
    expect(ring.token().token().tokens).toHaveLength(1);
  });
});

it.each([
  ["does not restart the heartbeat", true, 30, [1, 1]],
  ["restarts the heartbeat in C", false, 30, [0, 1]],
  ["stops the heartbeat of an idle representative in C", false, 4, [0, 0]],
])(
  "a token of another ring %s (spec totem Q11)",
  (_, judgeAcceptedTokensOnly, seqnoUnchangedConst, losses) => {
    const ring = ringIn("operational", {
      behaviour: { ...WITH_C_NODES, judgeAcceptedTokensOnly },
      settings: { heartbeatFailuresAllowed: 2, seqnoUnchangedConst },
    });
    ring.pass(100).token({ ringId: { representative: 9, sequence: 9 } });
    expect([HEARTBEAT_MS - 100, 100].map((ms) => ring.pass(ms).ring.counters.operational_token_lost)).toEqual(
      losses,
    );
  },
);

describe("a missing message (spec totem 10.6, 13.2)", () => {
  it.each([
    ["makes the others check their links to the node after two rotations", 3, [1, 1, 1], [3]],
    ["causes no check while the aru advances", 3, [0, 1, 2], []],
    ["causes no check on the node that lacks it", 1, [2, 2, 2], []],
  ])("%s", (_, aruAddr, arus, expected) => {
    const checked: number[] = [];
    const ring = ringIn("operational", { environment: { checkLinks: (id) => checked.push(id) } })
      .receive(mcast(2, RING, 1, "a"))
      .receive(mcast(2, RING, 2, "b"));
    for (const aru of arus) ring.token({ seq: 3, aru, aruAddr });
    expect(checked).toEqual(expected);
  });

  it.each([
    ["operational", "failedToReceive"],
    ["recovery", "tokenLostInRecovery"],
  ] as const)("ends the state %s if no member has it", (state, reason) => {
    const ring = ringIn(state, { nodeId: 2 });
    for (let i = 0; i < 100; i++) ring.token({ seq: 1, aru: 0, aruAddr: 2, requests: [1] });
    expect(ring.gatherReasons).toEqual([reason]);
  });

  it("is no hole in the commit token if only the token has counted it", () => {
    const [sent] = ringIn("operational").token({ seq: 1 }).agree([1, 2, 3]).ofType(PacketType.commitToken);
    expect(decodeCommitToken(new ByteSpan(sent!.bytes)).entries[0]?.received).toBe(true);
  });
});

it("a wrong fcc is reset once the ring has been quiet for four rotations (spec totem 10.1)", () => {
  const ring = ringIn("operational");
  for (let i = 0; i < 4; i++) ring.token({ fcc: 50 });
  expect(ring.tokens.map((token) => readToken(token).fcc)).toEqual([50, 50, 50, 0]);
});

it("the time that a visit takes is counted as workload (spec totem 15.2)", () => {
  const ring = ringIn("operational");
  ring.ring.clearCounters();
  ring.waiting.push("m");
  ring.beginVisit = () => {
    ring.nowMs += 7;
  };
  expect(ring.token().pass(2000).ring.counters.avg_token_workload).toBe(7);
});

it("a released token has the whole retransmit timeout to come back (spec totem 10.2)", () => {
  const ring = ringIn("operational");
  while (!ring.ring.tokenHeld) ring.token();
  ring.pass(500).ring.wakeHeldToken();
  ring.loopBack().pass(0);
  const before = ring.ring.counters.token_retx;
  expect(ring.pass(RETRANSMIT_MS - 1).ring.counters.token_retx).toBe(before);
});
