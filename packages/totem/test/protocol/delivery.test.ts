import { describe, expect, it } from "vitest";
import { encodeHoldCancel } from "../../src/wire/hold-cancel.ts";
import { FRAME_BYTES_MAX } from "../../src/wire/mcast.ts";
import { mcast, mcastSeq, readToken } from "./scripted-packets.ts";
import { ringIn } from "./scripted-ring.ts";

const RING = { representative: 1, sequence: 5 };

describe("reception of mcasts (spec totem 11.1)", () => {
  it("stores a copy of the datagram, so that reusing the buffer is safe", () => {
    const packet = mcast(2, RING, 1, "original");
    const ring = ringIn("operational").receive(packet);
    packet.fill(0);
    ring.token({ seq: 1, aru: 0, aruAddr: 3, requests: [1] });
    expect(Buffer.from(ring.mcasts[0]!)).toEqual(Buffer.from(mcast(2, RING, 1, "original")));
  });

  it("ignores duplicates regardless of their content", () => {
    const ring = ringIn("operational");
    ring.receive(mcast(2, RING, 1, "first"));
    ring.receive(mcast(2, RING, 1, "again"));
    expect(ring.trace).toEqual(["deliver first from 2"]);
  });

  it("rejects a packet that exceeds a frame", () => {
    const ring = ringIn("operational").receive(mcast(2, RING, 1, "x".repeat(FRAME_BYTES_MAX)));
    expect(ring.malformed).toEqual(["mcast: 65581 bytes exceeds the limit of 65536"]);
  });

  it("reports the originator, not the retransmitter", () => {
    const ring = ringIn("operational").receive(mcast(3, RING, 1, "by 2 for 3"));
    expect(ring.trace).toEqual(["deliver by 2 for 3 from 3"]);
  });
});

describe("own messages (spec totem 11.2)", () => {
  it("are delivered in the visit that sends them, if nothing is missing before them", () => {
    const ring = ringIn("operational");
    ring.waiting.push("own");
    ring.token();
    expect(ring.trace.at(-1)).toBe("deliver own from 1");
  });

  it("wait for missing earlier messages", () => {
    const ring = ringIn("operational");
    ring.waiting.push("own");
    ring.token({ seq: 1, aru: 0, aruAddr: 2 });
    expect(ring.trace).toEqual(["mcast", "orf_token"]);
    ring.receive(mcast(2, RING, 1, "before"));
    expect(ring.trace.slice(2)).toEqual(["deliver before from 2", "deliver own from 1"]);
  });

  it("are already stored when their copy loops back", () => {
    const ring = ringIn("operational");
    ring.waiting.push("own");
    ring.token();
    ring.forget().receive(mcast(1, RING, 1, "own"));
    expect(ring.trace).toEqual([]);
  });
});

describe("delivery (spec totem 11.3)", () => {
  it("follows the sequence, and stops at the first hole", () => {
    const ring = ringIn("operational");
    for (const seq of [3, 1, 4]) ring.receive(mcast(2, RING, seq, `m${seq}`));
    expect(ring.trace).toEqual(["deliver m1 from 2"]);
    ring.receive(mcast(3, RING, 2, "m2"));
    expect(ring.trace.slice(1)).toEqual(["deliver m2 from 3", "deliver m3 from 2", "deliver m4 from 2"]);
  });
});

describe("freeing (spec totem 11.4)", () => {
  /** Which of the messages 1 to 3 this node still has: it answers requests for them. */
  const kept = (visits: readonly { aru: number; aruAddr?: number }[], received = [1, 2, 3]): number[] => {
    const ring = ringIn("operational");
    for (const seq of received) ring.receive(mcast(2, RING, seq, "x"));
    for (const { aru, aruAddr = 3 } of visits) ring.token({ seq: 3, aru, aruAddr });
    // A token whose aru is 0 frees nothing more.
    ring.forget().token({ seq: 3, aru: 0, aruAddr: 3, requests: [1, 2, 3] });
    return ring.mcasts.map(mcastSeq);
  };

  it("needs two consecutive tokens that show that all members have a message", () => {
    expect(kept([])).toEqual([1, 2, 3]);
    expect(kept([{ aru: 2 }])).toEqual([1, 2, 3]);
    expect(kept([{ aru: 2 }, { aru: 2 }])).toEqual([3]);
    expect(kept([{ aru: 1 }, { aru: 3 }])).toEqual([2, 3]);
    expect(kept([{ aru: 3 }, { aru: 1 }])).toEqual([2, 3]);
  });

  it("keeps what was not delivered here", () => {
    expect(kept([{ aru: 3 }, { aru: 3 }], [1, 3])).toEqual([3]);
  });
});

it("a payload that the upper layer rejects is counted and reported (spec totem 11.3)", () => {
  const ring = ringIn("operational");
  ring.payloadFault = "no group";
  expect(ring.receive(mcast(2, RING, 1, "m")).malformed).toEqual(["no group"]);
  expect(ring.ring.counters.malformed_rx).toBe(1);
});

it("a multicast is safe only when two tokens in a row show that all have it (spec totem 11.4)", () => {
  const ring = ringIn("operational");
  ring.waiting.push("m");
  expect(ring.token().token().ring.multicastsSafe).toBe(false);
  expect(ring.token().ring.multicastsSafe).toBe(true);
});

describe("a packet that this node sends (spec totem 11.5)", () => {
  function sent() {
    const ring = ringIn("operational");
    ring.waiting.push("m");
    return ring.token();
  }

  it("is safe when the token first returns", () => {
    const ring = sent();
    expect(ring.ring.safeSeq).toBe(0);
    expect(ring.token().ring.safeSeq).toBe(1);
  });

  it("does not vouch for a later packet, which the members after this node may lack", () => {
    const ring = sent().receive(mcast(3, RING, 2, "later"));
    expect(ring.token({ seq: 2, aru: 2 }).ring.safeSeq).toBe(1);
  });

  it("is safe only one rotation after a member that lacked it has raised the aru", () => {
    const ring = sent();
    expect(ring.token({ aru: 0, aruAddr: 3 }).ring.safeSeq).toBe(0);
    expect(ring.token({ aru: 1, aruAddr: 0 }).ring.safeSeq).toBe(0);
    expect(ring.token().ring.safeSeq).toBe(1);
  });
});

it("a representative that has lowered the aru does not raise it at the end of its hold (spec totem 11.5)", () => {
  const ring = ringIn("operational");
  // Node 3 lacks packet 2. The token no longer shows that once this node has lowered the aru further.
  while (!ring.ring.tokenHeld) ring.token({ seq: 2, aru: 1, aruAddr: 3 });
  ring.receive(mcast(2, RING, 1, "late")).receive(mcast(2, RING, 2, "late too"));
  ring.waiting.push("news");
  ring.forget().receive(encodeHoldCancel(1, RING));
  expect(readToken(ring.tokens[0]!)).toMatchObject({ aru: 0, aruAddr: 1 });
});
