import { ByteSpan } from "@corosync/codec";
import { describe, expect, it } from "vitest";
import { TOTEM_BEHAVIOUR } from "../../src/totem-behaviour.ts";
import { decodeCommitToken } from "../../src/wire/commit-token.ts";
import { NODE_ID_AT, PacketType } from "../../src/wire/header.ts";
import { NO_RING } from "../../src/wire/ring-id-field.ts";
import { commitToken, join, mcast } from "./scripted-packets.ts";
import { ringIn, type ScriptedRing, TOKEN_MS } from "./scripted-ring.ts";

const lastCommitToken = (ring: ScriptedRing) =>
  decodeCommitToken(new ByteSpan(ring.ofType(PacketType.commitToken).at(-1)!.bytes));

const NO_FAILURE_TIMEOUT = 0;
const OLD_RING = { representative: 1, sequence: 5 };

describe("the creation of a commit token (spec totem 7.1)", () => {
  it("by the lowest id: members ascending, the highest known sequence plus four, entries empty", () => {
    const ring = ringIn("gather", { nodeId: 2 });
    ring.receive(join({ from: 9, processors: [9, 5], ringSequence: 77 }));
    ring.receive(join({ from: 5, processors: [2, 9, 5], ringSequence: 1 }));
    ring.receive(join({ from: 9, processors: [2, 9, 5], ringSequence: 1 }));
    const token = lastCommitToken(ring);
    expect(token.ringId).toEqual({ representative: 2, sequence: 81 });
    expect(token.members).toEqual([2, 5, 9]);
    expect(token.memberIndex).toBe(1);
    expect(token.tokenSeq).toBe(1);
    const none = { ringId: NO_RING, aru: 0, highDelivered: 0, received: false };
    expect(token.entries.slice(1)).toEqual([none, none]);
  });
});

describe("entering COMMIT (spec totem 7.2)", () => {
  it("fills in the old ring, its aru, and the highest delivered sequence", () => {
    const ring = ringIn("operational");
    for (const seq of [1, 2, 4]) ring.receive(mcast(2, OLD_RING, seq, "x"));
    ring.agree([1, 2, 3]);
    expect(lastCommitToken(ring).entries[0]).toEqual({
      ringId: OLD_RING,
      aru: 2,
      highDelivered: 2,
      received: false,
    });
  });

  it("clears the received flag of members of the same old ring that are behind the highest aru", () => {
    const ring = ringIn("operational", { nodeId: 2 });
    for (const seq of [1, 2]) ring.receive(mcast(3, OLD_RING, seq, "x"));
    ring.agree([1, 2, 3]).commit(() => ({ ringId: OLD_RING, aru: 1, received: true }));
    expect(lastCommitToken(ring).entries.map(({ received }) => received)).toEqual([false, true, false]);
    const behind = ringIn("operational", { nodeId: 2 }).receive(mcast(3, OLD_RING, 1, "x"));
    behind.agree([1, 2, 3]).commit(() => ({ ringId: OLD_RING, aru: 4, received: true }));
    expect(lastCommitToken(behind).entries.map(({ received }) => received)).toEqual([true, false, false]);
  });

  it("leaves the entries of other old rings alone", () => {
    const ring = ringIn("operational", { nodeId: 2 }).receive(mcast(3, OLD_RING, 1, "x"));
    const other = { representative: 9, sequence: 5 };
    ring.agree([1, 2, 3]).commit(() => ({ ringId: other, aru: 0, received: true }));
    expect(lastCommitToken(ring).entries.map(({ received }) => received)).toEqual([true, true, false]);
  });

  it("keeps the first snapshot of the old ring through failed attempts", () => {
    const ring = ringIn("operational");
    ring.agree([1, 2, 3]).pass(TOKEN_MS);
    expect(ring.gatherReasons.at(-1)).toBe("tokenLostInCommit");
    ring.agree([1, 2, 3]);
    expect(lastCommitToken(ring).ringId.sequence).toBe(13);
    expect(lastCommitToken(ring).entries[0]!.ringId).toEqual(OLD_RING);
  });

  it("sends the token to the next member, wrapping from the last to the first", () => {
    const last = ringIn("gather", { nodeId: 3 }).agree([1, 2, 3]).commit();
    expect(last.sent.at(-1)!.to).toBe(1);
    const first = ringIn("gather").agree([1, 2, 3]);
    expect(first.sent.at(-1)!.to).toBe(2);
  });

  it("forwards it with token_seq plus one and its own node id", () => {
    const ring = ringIn("gather", { nodeId: 2 }).agree([1, 2, 3]).commit();
    const { bytes } = ring.sent.at(-1)!;
    expect(lastCommitToken(ring).tokenSeq).toBe(2);
    expect(new DataView(bytes.buffer).getUint32(NODE_ID_AT, true)).toBe(2);
  });

  it("stores the sequence of the new ring", () => {
    const ring = ringIn("gather").agree([1, 2, 3]);
    expect(ring.trace).toContain("persist 5");
  });
});

describe("a received commit token (spec totem 7.3)", () => {
  it("goes round twice, and its third arrival at the representative starts the ring", () => {
    const ring = ringIn("gather").agree([1, 2, 3]);
    expect(ring.ring.state).toBe("commit");
    ring.filledCommitToken(3);
    expect(ring.ring.state).toBe("recovery");
    expect(lastCommitToken(ring).tokenSeq).toBe(4);
    expect(ring.tokens).toEqual([]);
    ring.filledCommitToken(6);
    expect(ring.tokens).toHaveLength(1);
  });
});

describe("COMMIT while a member still gathers (spec totem 10.7, 13.6)", () => {
  const stateAfter = (ms: number, processors: number[], failureTimeoutMs = 800) => {
    const ring = ringIn("commit", { behaviour: TOTEM_BEHAVIOUR, settings: { failureTimeoutMs } });
    ring.nowMs += ms;
    ring.receive(join({ from: 2, processors, ringSequence: 1 }));
    return ring.ring.state;
  };

  it("ends after a quarter of the failure timeout if the member wants another ring", () => {
    expect(stateAfter(199, [1, 2, 3, 4])).toEqual("commit");
    expect(stateAfter(200, [1, 2, 3, 4])).toEqual("gather");
  });

  it("ends after token_retransmit without a failure timeout", () => {
    expect(stateAfter(868, [1, 2, 3, 4], NO_FAILURE_TIMEOUT)).toEqual("commit");
    expect(stateAfter(870, [1, 2, 3, 4], NO_FAILURE_TIMEOUT)).toEqual("gather");
  });

  it("goes on without a failure timeout if the join is outdated, however long it has been queued", () => {
    expect(stateAfter(1500, [1, 2], NO_FAILURE_TIMEOUT)).toBe("commit");
  });

  it("goes on while the member waits for the commit token", () => {
    expect(stateAfter(700, [1, 2, 3])).toBe("commit");
    expect(stateAfter(1500, [1, 2, 3], NO_FAILURE_TIMEOUT)).toBe("commit");
  });
});

describe("the commit token (spec totem 7.2, 7.3)", () => {
  it("is not sent if the ring sequence cannot be stored", () => {
    const ring = ringIn("gather", { nodeId: 2 }).agree([1, 2, 3]).forget();
    ring.isDiskBroken = true;
    expect(ring.commit().trace).toEqual(["persist 5"]);
  });

  it("causes no warning if its receiver is configured", () => {
    expect(ringIn("gather").agree([1, 2, 3]).logs.join()).not.toContain("warning");
  });

  it("starts the ring after its second rotation, which a copy from the first is not taken for", () => {
    const ring = ringIn("commit", { behaviour: TOTEM_BEHAVIOUR });
    const token = (tokenSeq: number) =>
      commitToken({ ringId: ring.ring.ringId, members: [1, 2, 3], memberIndex: 3, tokenSeq });
    expect(ring.receive(token(3)).receive(token(3)).tokens).toHaveLength(0);
    expect(ring.receive(token(6)).tokens).toHaveLength(1);
  });
});
