import { describe, expect, it } from "vitest";
import { SORT_QUEUE_SLOTS } from "../../src/ring/packet-store.ts";
import { C_TOTEM_BEHAVIOUR, TOTEM_BEHAVIOUR, type TotemBehaviour } from "../../src/totem-behaviour.ts";
import { ENCAPSULATED_AT, HEADER_BYTES, PacketType, TARGET_NODE_ID_AT } from "../../src/wire/header.ts";
import { encodeHoldCancel } from "../../src/wire/hold-cancel.ts";
import { Mcast } from "../../src/wire/mcast.ts";
import { INITIAL_ARU, JoinLayout, RING_SEQUENCE_STEP } from "../wire-layout.ts";
import { join, mcast, mcastSeq, orfToken, readToken } from "./scripted-packets.ts";
import {
  HOLD_MS,
  ringIn,
  ScriptedRing,
  type ScriptedRingOptions,
  TOKEN_MS,
  WITH_C_NODES,
} from "./scripted-ring.ts";

/** Returns our behaviour, and a copy with one switch set as in C. */
function bothSettings(name: keyof TotemBehaviour): { ours: TotemBehaviour; c: TotemBehaviour } {
  return { ours: WITH_C_NODES, c: { ...WITH_C_NODES, [name]: false } };
}

/** Node 2 of a ring that lost node 1. `here` lists the old ring's messages that it has, all sent by node 3. */
function recoveringWith(here: readonly number[], options: ScriptedRingOptions = {}): ScriptedRing {
  const ring = ringIn("operational", { nodeId: 2, ...options });
  const oldRing = ring.ring.ringId;
  for (const seq of here) ring.receive(mcast(3, oldRing, seq, `m${seq}`));
  // Node 3 says that it has nothing.
  const entry = () => ({ ringId: oldRing, received: false });
  ring.agree([1, 2, 3], [1]).commit(entry).recover(entry);
  return ring.forget();
}

describe("the switches", () => {
  it("are all on for us, and all off for C", () => {
    expect(Object.values(TOTEM_BEHAVIOUR).every((value) => value === true)).toBe(true);
    expect(Object.values(C_TOTEM_BEHAVIOUR).every((value) => value === false)).toBe(true);
    expect(Object.keys(C_TOTEM_BEHAVIOUR)).toEqual(Object.keys(TOTEM_BEHAVIOUR));
  });

  it("skipRecoveredMessages (spec totem Q7): what another member has recovered is not sent again", () => {
    const { ours, c } = bothSettings("skipRecoveredMessages");
    const recovered = (behaviour: TotemBehaviour) => {
      const ring = recoveringWith([1, 2, 3], { behaviour });
      const { ringId } = ring.ring;
      const oldRing = { representative: 1, sequence: ringId.sequence - RING_SEQUENCE_STEP };
      ring.receive(mcast(3, ringId, 1, mcast(3, oldRing, 2, "m2")));
      // Same sequence, but of a ring this node has not been in.
      ring.receive(mcast(3, ringId, 2, mcast(3, { ...oldRing, representative: 9 }, 3, "x")));
      ring.token({ seq: 2, retransFlg: 1 });
      return ring;
    };
    const inner = (bytes: Uint8Array) => mcastSeq(bytes.subarray(Mcast.payloadAt));
    expect(recovered(ours).mcasts.map(inner)).toEqual([1, 3]);
    expect(recovered(c).mcasts.map(inner)).toEqual([1, 2, 3]);
  });

  it("skipRecoveredMessages (spec totem Q7): retrans_flg is cleared although nothing was sent", () => {
    const ring = recoveringWith([1]);
    const { ringId } = ring.ring;
    const oldRing = { representative: 1, sequence: ringId.sequence - RING_SEQUENCE_STEP };
    const original = mcast(3, oldRing, 1, "m1");
    ring.receive(mcast(3, ringId, 1, original));
    ring.token({ seq: 1, retransFlg: 1 });
    expect(ring.mcasts).toEqual([]);
    expect(ring.tokens.map((token) => readToken(token).retransFlg)).toEqual([0]);
  });

  it("judgeAcceptedTokensOnly (spec totem Q11): duplicates and foreign tokens do not count as idle rotations", () => {
    const { ours, c } = bothSettings("judgeAcceptedTokensOnly");
    const heldAfter31 = (behaviour: TotemBehaviour, nodeId: number) => {
      const ring = ringIn("operational", { behaviour, nodeId });
      for (let i = 0; i < 31; i++) {
        if (i % 2 === 0) ring.duplicateToken();
        else ring.receive(orfToken({ ringId: { representative: 7, sequence: 3 }, tokenSeq: 9 }));
      }
      return ring.ring.tokenHeld;
    };
    for (const nodeId of [1, 2]) {
      expect(heldAfter31(ours, nodeId)).toBe(false);
      expect(heldAfter31(c, nodeId)).toBe(true);
    }
  });

  it("sendFromHeldToken (spec totem 10.2): the representative sends before an idle token leaves", () => {
    const { ours, c } = bothSettings("sendFromHeldToken");
    const woken = (behaviour: TotemBehaviour, pauseMs = 0) => {
      const ring = ringIn("operational", { behaviour });
      while (!ring.ring.tokenHeld) ring.token();
      ring.pass(pauseMs);
      ring.waiting.push("news");
      ring.forget().receive(encodeHoldCancel(1, ring.ring.ringId));
      return { trace: ring.trace, token: readToken(ring.tokens[0]!) };
    };
    const first = woken(ours);
    const later = woken(c);
    expect(first.trace).toEqual(["mcast", "orf_token", "deliver news from 1"]);
    expect(later.trace).toEqual(["orf_token"]);
    expect(first.token).toEqual({ ...later.token, seq: 1, aru: 1, fcc: 1, backlog: 1 });
    // Once the hold timer has sent the token, it can only be repeated unchanged, so no message is sent.
    expect(woken(ours, HOLD_MS).trace).toEqual(["orf_token"]);
  });

  it("measureRotation (spec totem 10.2): a member does not ask for a token that another has asked for", () => {
    const requests = (measureRotation: boolean) => {
      const ring = ringIn("operational", { nodeId: 2, behaviour: { ...WITH_C_NODES, measureRotation } });
      while (!ring.ring.tokenHeld) ring.token();
      ring.forget().receive(encodeHoldCancel(3, ring.ring.ringId));
      ring.waiting.push("news");
      ring.ring.wakeHeldToken();
      return ring.trace;
    };
    expect(requests(true)).toEqual([]);
    expect(requests(false)).toEqual(["hold_cancel"]);
  });

  it("answerOnlyNews (spec totem 6.3): a join that brings nothing new is not answered", () => {
    const { ours, c } = bothSettings("answerOnlyNews");
    const answers = (behaviour: TotemBehaviour) => {
      const ring = ringIn("gather", { behaviour });
      // A non-member's failed list is not adopted, so its second join adds nothing.
      for (let i = 0; i < 3; i++)
        ring.receive(join({ from: 2, processors: [1, 2, 9], failed: [9], ringSequence: 1, isFromC: true }));
      return ring.gatherReasons;
    };
    expect(answers(ours)).toEqual(["mergeDuringJoin"]);
    expect(answers(c)).toEqual(["mergeDuringJoin", "mergeDuringJoin", "mergeDuringJoin"]);
  });

  it("dropOvertakenJoins: a join that its sender's next ring has overtaken is dropped, until a consensus timeout", () => {
    const { ours, c } = bothSettings("dropOvertakenJoins");
    const heard = (behaviour: TotemBehaviour) => {
      const ring = ringIn("operational", { nodeId: 2, behaviour });
      // Node 9 counted this node as failed and formed ring 108 alone. Its join arrives after a message of that ring.
      ring.receive(mcast(9, { representative: 9, sequence: 108 }, 1, "alone"));
      ring.receive(join({ from: 9, processors: [2, 9], failed: [2], ringSequence: 104 }));
      return ring;
    };
    expect(heard(ours).gatherReasons).toEqual(["foreignMessageInOperational"]);
    expect(heard(c).gatherReasons).toEqual(["foreignMessageInOperational", "mergeDuringJoin"]);
    const later = heard(ours);
    later.receive(join({ from: 9, processors: [2, 9], failed: [2], ringSequence: 108 }));
    expect(later.gatherReasons).toEqual(["foreignMessageInOperational", "mergeDuringJoin"]);
  });

  it("awaitInstallation: other rings are ignored until the token has come back (spec totem 6.6)", () => {
    const foreign = mcast(9, { representative: 9, sequence: 104 }, 1, "foreign");
    const afterForeignPackets = (awaitInstallation: boolean) => {
      const behaviour = { ...WITH_C_NODES, awaitInstallation };
      const ring = ringIn("operational", { behaviour });
      ring.receive(foreign);
      ring.receive(join({ from: 9, processors: [9], ringSequence: 104 }));
      return ring;
    };
    const ours = afterForeignPackets(true);
    const c = afterForeignPackets(false);
    expect(c.gatherReasons).toEqual(["foreignMessageInOperational"]);
    expect(ours.gatherReasons).toEqual([]);
    ours.receive(orfToken({ ringId: ours.ring.ringId, tokenSeq: 100 }));
    ours.receive(foreign);
    expect(ours.gatherReasons).toEqual(["foreignMessageInOperational"]);
  });
});

describe("quirks without a switch", () => {
  it("the sequence is stored before the commit token leaves (spec totem Q5)", () => {
    const ring = ringIn("gather").agree([1, 2, 3]);
    expect(ring.trace.slice(-2)).toEqual(["persist 5", "commit_token"]);
  });

  it("an abandoned recovery does not shorten the next one (spec totem Q8)", () => {
    const ring = ringIn("recovery").token({ aru: INITIAL_ARU, aruAddr: 1 }).token();
    ring.ring.forceGather();
    ring.agree([1, 2, 3]).commit().recover();
    expect(ring.token().token().token().ring.state).toBe("recovery");
    expect(ring.token().ring.state).toBe("operational");
  });

  it("a message of the new ring is never mistaken for one of the old (spec totem Q9)", () => {
    const ring = ringIn("operational", { nodeId: 2 });
    const oldRing = ring.ring.ringId;
    for (const seq of [1, 3]) ring.receive(mcast(3, oldRing, seq, `m${seq}`));
    const entry = () => ({ ringId: oldRing, received: false });
    ring.forget().agree([1, 2, 3], [1]).commit(entry);
    ring.receive(mcast(3, ring.ring.ringId, 2, "new"));
    ring.recover(entry);
    for (let i = 0; i < 10 && ring.ring.state === "recovery"; i++) ring.token();
    expect(ring.trace.filter((line) => /deliver|regular|transitional/.test(line))).toEqual([
      "transitional 2,3",
      "deliver m3 from 3",
      "regular 2,3",
    ]);
  });

  it("an overdrawn window lets nothing through (spec totem Q12)", () => {
    const ring = ringIn("operational");
    ring.waiting.push("too much");
    ring.token({ fcc: 51 });
    expect(ring.mcasts).toEqual([]);
  });

  it("encapsulated and target_nodeid may be garbage on receipt, and are written as 0 (spec totem Q2)", () => {
    const ring = ringIn("operational");
    const token = orfToken({ ringId: ring.ring.ringId, tokenSeq: 100 });
    token[ENCAPSULATED_AT] = 0xfc;
    token.set([1, 2, 3, 4], TARGET_NODE_ID_AT);
    ring.receive(token);
    const joinOf2 = join({
      from: 2,
      processors: [1, 2, 3],
      failed: [3],
      ringSequence: ring.ring.ringId.sequence,
    });
    joinOf2[ENCAPSULATED_AT] = 0xfc;
    joinOf2.set([1, 2, 3, 4], TARGET_NODE_ID_AT);
    ring.receive(joinOf2);
    expect(ring.malformed).toEqual([]);
    expect(ring.trace).toEqual(["orf_token", "join"]);
    for (const { bytes } of ring.sent) {
      expect(bytes[ENCAPSULATED_AT]).toBe(0);
      expect([...bytes.subarray(TARGET_NODE_ID_AT, HEADER_BYTES)]).toEqual([0, 0, 0, 0]);
    }
  });

  it("netmtu is that of C, headers of IP and UDP not subtracted (spec totem Q3)", () => {
    expect(new ScriptedRing().ring.netMtuBytes).toBe(1410);
    expect(new ScriptedRing({ settings: { netMtuBytes: 1472 } }).ring.netMtuBytes).toBe(1382);
  });

  it("a packet of a peer with a larger netmtu is accepted (spec totem Q3)", () => {
    // A full packet of a peer with a larger netmtu is stored and recovered all the same.
    const ring = ringIn("operational", { settings: { netMtuBytes: 1452 } });
    ring.receive(mcast(2, ring.ring.ringId, 1, "x".repeat(1410)));
    expect(ring.trace).toEqual([`deliver ${"x".repeat(1410)} from 2`]);
  });

  it("out-of-range sequences are dropped and change no state (spec totem Q4)", () => {
    const ring = ringIn("operational");
    const { ringId } = ring.ring;
    ring.receive(mcast(2, ringId, SORT_QUEUE_SLOTS, "far")).receive(mcast(2, ringId, 0xffffffff, "before"));
    expect(ring.trace).toEqual([]);
    ring.receive(mcast(2, ringId, 1, "next"));
    expect(ring.trace).toEqual(["deliver next from 2"]);
    ring.waiting.push("not now");
    ring.token({ seq: 0x7000_0000, aru: 1 });
    expect(ring.mcasts).toEqual([]);
    expect(ring.ring.state).toBe("operational");
  });

  it("a commit token whose next node is not configured is not sent, and this is logged (spec totem Q6)", () => {
    const ring = ringIn("gather", { configured: [1, 3] }).agree([1, 2, 3]);
    expect(ring.ring.state).toBe("commit");
    expect(ring.ofType(PacketType.commitToken)).toEqual([]);
    expect(ring.logs).toContain("warning Commit token not sent: node 2 is not a configured member");
    ring.pass(TOKEN_MS);
    expect(ring.gatherReasons).toContain("tokenLostInCommit");
  });

  it("no message is sent in the visit that installs the ring, nor before (spec totem Q9)", () => {
    const ring = ringIn("recovery");
    ring.waiting.push("early");
    for (let visit = 1; visit <= 4; visit++) {
      ring.token();
      expect(ring.mcasts).toEqual([]);
    }
    expect(ring.ring.state).toBe("operational");
    ring.token();
    expect(ring.mcasts.length).toBe(1);
  });

  it("messages of more than 70 transitional members are all delivered (spec totem Q15)", {
    tags: "slow",
  }, () => {
    const ids = Array.from({ length: 100 }, (_, i) => i + 1);
    const ring = new ScriptedRing({ nodeId: 2, nodeCount: 100 }).start();
    ring.agree(ids).commit().recover().install();
    const oldRing = ring.ring.ringId;
    // Sequence 1 is lost for good. Later messages are delivered only if their sender is in the new ring.
    for (const [i, from] of [1, 3, 99, 100].entries())
      ring.receive(mcast(from, oldRing, 2 + i, `of ${from}`));
    const entry = () => ({ ringId: oldRing, received: false });
    ring.agree(ids, [1]).commit(entry).recover(entry).forget();
    for (let i = 0; i < 10 && ring.ring.state === "recovery"; i++) ring.token();
    expect(ring.trace.filter((line) => line.startsWith("deliver"))).toEqual([
      "deliver of 3 from 3",
      "deliver of 99 from 99",
      "deliver of 100 from 100",
    ]);
  });

  it("a join that calls this node failed is ignored in OPERATIONAL even if it is new (spec totem Q16)", () => {
    const ring = ringIn("operational");
    ring.receive(
      join({ from: 2, processors: [1, 2, 3], failed: [1], ringSequence: ring.ring.ringId.sequence + 40 }),
    );
    expect(ring.trace).toEqual([]);
    expect(ring.ring.state).toBe("operational");
  });

  it("send_join delays a join, which is built when it leaves (spec totem Q18)", () => {
    const ring = new ScriptedRing({ settings: { sendJoinMs: 30 } }).start();
    expect(ring.trace).toEqual([]);
    ring.receive(join({ from: 2, processors: [1, 2], ringSequence: 1 }));
    ring.pass(29);
    const joins = ring.ofType(PacketType.join);
    expect(joins.length).toBe(1);
    const twoProcessorsBytes = 8;
    const emptyExtensionBytes = 4;
    expect(joins[0]!.bytes.length).toBe(JoinLayout.listsAt + twoProcessorsBytes + emptyExtensionBytes);
  });

  it("a delayed join is forgotten in COMMIT (spec totem Q18)", () => {
    const committing = new ScriptedRing({ nodeId: 2, settings: { sendJoinMs: 30 } }).start();
    committing.agree([1, 2]).commit();
    expect(committing.ring.state).toBe("commit");
    committing.pass(100);
    expect(committing.ofType(PacketType.join)).toEqual([]);
  });

  it("what is queued but not yet multicast is sent in the new ring (spec totem Q19)", () => {
    const ring = ringIn("operational");
    ring.waiting.push("queued");
    ring.agree([1, 2, 3], [3]).recover().install();
    expect(ring.mcasts).toEqual([]);
    ring.token();
    const payloads = ring.mcasts.map((bytes) => Buffer.from(bytes.subarray(Mcast.payloadAt)).toString());
    expect(payloads).toEqual(["queued"]);
  });

  it("a node that fails to receive marks itself failed (spec totem Q20)", () => {
    const ring = ringIn("operational", { settings: { failRecvConst: 3 } });
    for (let i = 0; i < 8 && ring.ring.state === "operational"; i++)
      ring.token({ seq: 1, aru: 0, aruAddr: 1 });
    expect(ring.gatherReasons).toEqual(["failedToReceive"]);
    expect(Buffer.from(ring.sent.at(-1)!.bytes)).toEqual(
      Buffer.from(join({ from: 1, processors: [1, 2, 3], failed: [1], ringSequence: 5 })),
    );
  });
});
