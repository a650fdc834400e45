import { describe, expect, it } from "vitest";
import { SORT_QUEUE_SLOTS } from "../../src/ring/packet-store.ts";
import { ENCAPSULATED_AT } from "../../src/wire/header.ts";
import { encodeHoldCancel } from "../../src/wire/hold-cancel.ts";
import { Encapsulated, Mcast } from "../../src/wire/mcast.ts";
import { INITIAL_ARU } from "../wire-layout.ts";
import { join, mcast, mcastSeq, readToken } from "./scripted-packets.ts";
import { ringIn, ScriptedRing, type ScriptedRingOptions, TOKEN_MS } from "./scripted-ring.ts";

const OLD_RING = { representative: 1, sequence: 5 };

/**
 * Returns node 2 in RECOVERY after node 1 died, as the representative of a ring of 2 and 3. It has the old ring's
 * messages in `here`, while node 3 has everything up to `aruOf3`.
 */
function recovering(
  here: readonly number[],
  aruOf3: number,
  options: ScriptedRingOptions = {},
): ScriptedRing {
  const ring = ringIn("operational", { nodeId: 2, ...options });
  for (const seq of here) ring.receive(mcast(3, OLD_RING, seq, `m${seq}`));
  let ownAru = 0;
  while (here.includes(ownAru + 1)) ownAru++;
  const entry = (id: number) => ({ ringId: OLD_RING, aru: id === 3 ? aruOf3 : ownAru, received: false });
  return ring.agree([1, 2, 3], [1]).commit(entry).recover(entry);
}

const inner = (bytes: Uint8Array): number => mcastSeq(bytes.subarray(Mcast.payloadAt));

describe("entering RECOVERY (spec totem 8.1)", () => {
  it("forwards the commit token before anything else", () => {
    const ring = ringIn("commit", { nodeId: 2 });
    ring.filledCommitToken(4);
    expect(ring.trace).toEqual(["commit_token"]);
  });

  it("counts as transitional the members of the old ring that report the same old ring", () => {
    const ring = ringIn("operational");
    const cameAlong = (id: number) => ({ ringId: id === 3 ? { representative: 3, sequence: 9 } : OLD_RING });
    ring.agree([1, 2, 3]).commit(cameAlong).recover(cameAlong).install();
    expect(ring.changes.map(({ kind, members, left, joined }) => ({ kind, members, left, joined }))).toEqual([
      { kind: "transitional", members: [1, 2], left: [3], joined: [] },
      { kind: "regular", members: [1, 2, 3], left: [], joined: [3] },
    ]);
  });

  it("has nothing to originate when all have received everything", () => {
    const ring = ringIn("operational").receive(mcast(2, OLD_RING, 1, "m1"));
    const entry = () => ({ ringId: OLD_RING, aru: 1, received: true });
    ring.agree([1, 2, 3]).commit(entry).recover(entry);
    ring.forget();
    ring.install();
    expect(ring.mcasts).toEqual([]);
    expect(ring.ring.state).toBe("operational");
  });

  it("resends its messages from the lowest aru on, unchanged and encapsulated", () => {
    const ring = recovering([1, 2, 3, 5], 2);
    ring.forget();
    ring.token();
    expect(ring.mcasts.map(inner)).toEqual([3, 5]);
    expect(ring.mcasts.map(mcastSeq)).toEqual([1, 2]);
    const [first] = ring.mcasts;
    expect(Buffer.from(first!.subarray(Mcast.payloadAt))).toEqual(Buffer.from(mcast(3, OLD_RING, 3, "m3")));
    expect(first![ENCAPSULATED_AT]).toBe(Encapsulated.recovery);
    expect(new DataView(first!.buffer).getUint32(Mcast.systemFromAt, true)).toBe(2);
  });
});

describe("this node's multicasts", () => {
  it("are not safe when a new ring begins, whose members may still miss them, but are two tokens later", () => {
    const ring = ringIn("operational", { nodeId: 2 });
    ring.waiting.push("a");
    expect(ring.ring.multicastsSafe).toBe(true);
    ring.token();
    expect(ring.ring.multicastsSafe).toBe(false);
    const entry = () => ({ ringId: OLD_RING, aru: 1, received: true });
    ring.agree([1, 2, 3], [1]).commit(entry).recover(entry).install();
    expect(ring.ring.state).toBe("operational");
    expect(ring.ring.multicastsSafe).toBe(false);
    ring.token().token();
    expect(ring.ring.multicastsSafe).toBe(true);
  });
});

describe("the size of packets (spec totem 2.9)", () => {
  it("is 1455 bytes for a full mcast with the default netmtu, and 1500 when encapsulated in recovery", () => {
    const ring = ringIn("operational", { nodeId: 2 });
    expect(ring.ring.netMtuBytes).toBe(1410);
    ring.waiting.push("x".repeat(1410));
    ring.token();
    expect(ring.mcasts.map(({ length }) => length)).toEqual([1455]);
    const entry = () => ({ ringId: OLD_RING, received: false });
    ring.agree([1, 2, 3], [1]).commit(entry).recover(entry);
    ring.forget();
    ring.token();
    expect(ring.mcasts.map(({ length }) => length)).toEqual([1500]);
  });
});

describe("the initial ORF token (spec totem 8.2)", () => {
  it("sets retrans_flg if the representative has messages to send", () => {
    const withMessage = recovering([1], 0);
    expect(readToken(withMessage.tokens.at(-1)!)).toMatchObject({ retransFlg: 1, aru: INITIAL_ARU });
    const withoutMessages = recovering([], 0);
    expect(readToken(withoutMessages.tokens.at(-1)!)).toMatchObject({ retransFlg: 0, aru: INITIAL_ARU });
  });

  it("goes to the successor even in a ring of one", () => {
    const ring = new ScriptedRing();
    ring.start();
    ring.agree([1]).recover();
    expect(ring.sent.at(-1)!.to).toBe(1);
    expect(ring.tokens).toHaveLength(1);
  });
});

describe("token visits in RECOVERY (spec totem 8.3)", () => {
  it("become OPERATIONAL on the fourth visit when nothing is to be recovered", () => {
    for (const nodeId of [1, 2, 3]) {
      const ring = ringIn("recovery", { nodeId });
      for (let visit = 1; visit <= 3; visit++) {
        ring.token();
        expect(ring.ring.state).toBe("recovery");
      }
      ring.token();
      expect(ring.ring.state).toBe("operational");
    }
  });

  it("keep retrans_flg set while messages are queued, and then clear it", () => {
    const here = Array.from({ length: 40 }, (_, i) => i + 1);
    const ring = recovering(here, 0).forget();
    const flags: number[] = [];
    for (let i = 0; i < 3; i++) {
      ring.token({ retransFlg: 1 });
      flags.push(readToken(ring.tokens.at(-1)!).retransFlg);
    }
    // At 17 packets per visit, all 40 are sent after the third.
    expect(flags).toEqual([1, 1, 0]);
  });

  it("send nothing under a sequence that another packet has taken", () => {
    const ring = recovering([1], 0);
    ring.receive(mcast(3, ring.ring.ringId, 1, mcast(3, OLD_RING, 7, "m7"))).forget();
    ring.token({ seq: 0 });
    expect(ring.tokens).toHaveLength(1);
    expect(ring.mcasts).toEqual([]);
  });

  it("do not clear a retrans_flg that another node has set", () => {
    const other = ringIn("recovery", { nodeId: 2 }).token({ retransFlg: 1 });
    expect(readToken(other.tokens.at(-1)!).retransFlg).toBe(1);
  });

  it("set the flag where the representative had nothing to send", () => {
    const ring = recovering([1, 2], 0, { settings: { maxMessagesPackets: 1 } });
    ring.forget();
    ring.token({ retransFlg: 0 });
    expect(readToken(ring.tokens[0]!).retransFlg).toBe(1);
  });

  it("restart the rotation count after each rotation with the flag set", () => {
    const ring = ringIn("recovery");
    ring.token().token().token({ retransFlg: 1 });
    for (let visit = 1; visit <= 3; visit++) {
      ring.token();
      expect(ring.ring.state).toBe("recovery");
    }
    ring.token();
    expect(ring.ring.state).toBe("operational");
  });

  it("wait until the whole ring has received what was recovered", () => {
    const ring = ringIn("recovery");
    ring.receive(mcast(2, ring.ring.ringId, 1, mcast(2, { representative: 2, sequence: 3 }, 1, "x")));
    for (let visit = 1; visit <= 10; visit++) ring.token({ seq: 1, aru: 0, aruAddr: 3 });
    expect(ring.ring.state).toBe("recovery");
    ring.token({ seq: 1 }).token({ seq: 1 });
    expect(ring.ring.state).toBe("operational");
  });

  it("deliver messages after a hole for all transitional members, once this node has caught up", () => {
    const ring = ringIn("operational", { nodeId: 2 });
    ring.receive(mcast(3, OLD_RING, 2, "of 3")).receive(mcast(1, OLD_RING, 3, "of 1"));
    const entry = () => ({ ringId: OLD_RING, received: false });
    ring.agree([1, 2, 3], [1]).commit(entry).recover(entry).forget();
    for (let i = 0; i < 8 && ring.ring.state === "recovery"; i++) ring.token();
    expect(ring.trace.filter((line) => /deliver|transitional|regular/.test(line))).toEqual([
      "transitional 2,3",
      "deliver of 3 from 3",
      "regular 2,3",
    ]);
  });
});

describe("messages received in RECOVERY (spec totem 8.4)", () => {
  it("are not delivered before the ring is installed, and then before the transitional configuration", () => {
    const ring = recovering([2], 0).forget();
    ring.receive(mcast(3, ring.ring.ringId, 1, mcast(3, OLD_RING, 1, "m1")));
    expect(ring.trace).toEqual([]);
    for (let i = 0; i < 8 && ring.ring.state === "recovery"; i++) ring.token({ seq: i === 0 ? 1 : 2 });
    expect(ring.trace.filter((line) => /deliver|transitional/.test(line))).toEqual([
      "deliver m1 from 3",
      "deliver m2 from 3",
      "transitional 2,3",
    ]);
  });

  it("are never delivered as messages of the new ring", () => {
    const ring = recovering([], 0).forget();
    ring.receive(mcast(3, ring.ring.ringId, 1, mcast(3, { representative: 8, sequence: 3 }, 1, "not ours")));
    for (let i = 0; i < 8 && ring.ring.state === "recovery"; i++) ring.token({ seq: 1 });
    ring.receive(mcast(3, ring.ring.ringId, 2, "first of the new ring"));
    expect(ring.trace.filter((line) => line.startsWith("deliver"))).toEqual([
      "deliver first of the new ring from 3",
    ]);
  });
});

describe("token loss in RECOVERY (spec totem 8.5)", () => {
  it("discards recovered messages: the next attempt starts from the old ring", () => {
    const ring = recovering([1, 3], 3);
    ring.receive(mcast(3, ring.ring.ringId, 1, mcast(3, OLD_RING, 2, "m2"))).pass(TOKEN_MS);
    expect(ring.gatherReasons.at(-1)).toBe("tokenLostInRecovery");
    expect(ring.ring.counters.recovery_token_lost).toBe(1);
    ring.receive(join({ from: 3, processors: [1, 2, 3], failed: [1], ringSequence: 9 }));
    ring.receive(join({ from: 3, processors: [1, 2, 3], failed: [1], ringSequence: 9 }));
    expect(
      ring.logs.filter((line) => line.includes("Old ring restored: aru 1, highest received 3")),
    ).toHaveLength(1);
  });
});

const ONE_PER_VISIT = { settings: { maxMessagesPackets: 1 } };
const flagAfter = (ring: ScriptedRing, fields: Parameters<ScriptedRing["token"]>[0]) =>
  readToken(ring.token(fields).tokens.at(-1)!).retransFlg;

describe("the old messages to send (spec totem 8.1)", () => {
  const COMPLETE = { ringId: OLD_RING, aru: 3, received: true };
  const lagging = (aru: number) => ({ ringId: OLD_RING, aru, received: false });

  it.each([
    ["are those that any one member lacks", lagging(1), [2, 3]],
    [
      "do not depend on a node of another ring",
      { ...lagging(1), ringId: { representative: 2, sequence: 5 } },
      [],
    ],
    ["are none for an aru that no correct member has", lagging((3 - SORT_QUEUE_SLOTS) >>> 0), []],
  ])("%s", (_, entryOf2, expected) => {
    const ring = ringIn("operational");
    for (const seq of [1, 2, 3]) ring.receive(mcast(3, OLD_RING, seq, "m"));
    ring.agree([1, 2, 3]).recover((id) => (id === 2 ? entryOf2 : COMPLETE));
    expect(ring.token().mcasts.map(inner)).toEqual(expected);
  });

  it("do not include holes, which would count as backlog", () => {
    expect(readToken(recovering([1, 4], 0).token().tokens.at(-1)!).backlog).toBe(2);
  });

  it("are sent once, also when another member takes over some of them", () => {
    const ring = recovering([1, 2, 3], 0, ONE_PER_VISIT).token();
    ring.receive(mcast(3, ring.ring.ringId, 2, mcast(3, OLD_RING, 2, "")));
    expect(ring.token({ seq: 2 }).mcasts.map(inner)).toEqual([1, 3]);
    expect(ring.malformed).toEqual([]);
  });

  it("include one of which another member has sent only a part, which is reported", () => {
    const ring = recovering([1], 0);
    ring.receive(mcast(3, ring.ring.ringId, 1, mcast(3, OLD_RING, 1, "").subarray(0, -1)));
    expect(ring.token({ seq: 1 }).mcasts.map(inner)).toEqual([1]);
    expect(ring.malformed).toEqual([expect.stringContaining("too short")]);
  });

  it("include one that another member has sent under a sequence number that was taken", () => {
    const ring = recovering([1, 2], 0);
    for (const oldSeq of [1, 2]) ring.receive(mcast(3, ring.ring.ringId, 1, mcast(3, OLD_RING, oldSeq, "m")));
    expect(ring.token({ seq: 1 }).mcasts.map(inner)).toEqual([2]);
  });

  it("are not freed by the aru of the new ring", () => {
    const ring = recovering([1, 2, 3], 0).token().token().token();
    expect(ring.ring.state).toBe("recovery");
    expect(ring.ring.observe().freedTo).toBe(0);
    expect(ring.ring.safeSeq).toBe(0);
  });
});

describe("the retransmission flag (spec totem 8.3)", () => {
  /** Returns node 3, which has two packets for node 2 and has not seen the token yet. */
  function secondSender(): ScriptedRing {
    const ring = ringIn("operational", { nodeId: 3, ...ONE_PER_VISIT });
    for (const seq of [1, 2]) ring.receive(mcast(1, OLD_RING, seq, "m"));
    const entry = () => ({ ringId: OLD_RING, aru: 0, received: false });
    return ring.agree([1, 2, 3], [1]).commit(entry).recover(entry);
  }

  it("is cleared once by the member that has set it", () => {
    const ring = secondSender();
    expect([0, 1, 1].map((retransFlg) => flagAfter(ring, { retransFlg }))).toEqual([1, 0, 1]);
  });

  it("is not cleared by a sender that found it set", () => {
    const ring = secondSender();
    expect([1, 1].map((retransFlg) => flagAfter(ring, { retransFlg }))).toEqual([1, 1]);
  });

  it.each([
    ["is cleared after ten idle rotations, whoever has set it", {}, 0],
    ["stays while a member lacks a packet", { aru: 0, aruAddr: 3 }, 1],
    ["stays while a request waits for room in the window", { requests: [1], fcc: 50 }, 1],
  ])("%s", (_, fields, expected) => {
    const ring = ringIn("recovery", { nodeId: 2 });
    ring.receive(mcast(3, ring.ring.ringId, 1, mcast(3, OLD_RING, 1, "m")));
    const flags = Array.from({ length: 12 }, () => flagAfter(ring, { seq: 1, retransFlg: 1, ...fields }));
    expect(flags.slice(-2)).toEqual([1, expected]);
  });
});

describe("the end of RECOVERY (spec totem 8.3)", () => {
  it("waits until all have the recovered packets, in whatever order they arrive", () => {
    const ring = recovering([], 2);
    for (const seq of [2, 1]) ring.receive(mcast(3, ring.ring.ringId, seq, mcast(3, OLD_RING, seq, "m")));
    for (let i = 0; i < 6; i++) ring.token({ seq: 2, aru: 1, aruAddr: 3 });
    expect(ring.ring.state).toBe("recovery");
    expect(ring.token().token().ring.state).toBe("operational");
  });

  it("does not wait for the new messages of a member that has installed the ring", () => {
    const ring = ringIn("recovery", { nodeId: 2 }).token().token().token();
    expect(ring.token({ seq: 1 }).ring.state).toBe("operational");
  });

  it("is not brought forward by a request for the held token", () => {
    const ring = ringIn("recovery", { settings: { seqnoUnchangedConst: 2 } })
      .token()
      .token()
      .token();
    ring.waiting.push("m");
    expect(ring.receive(encodeHoldCancel(2, ring.ring.ringId)).ring.state).toBe("recovery");
  });

  it("is when a message that arrived during GATHER is delivered", () => {
    const ring = ringIn("operational").receive(mcast(3, OLD_RING, 1, "m1"));
    ring.ring.forceGather();
    ring
      .receive(mcast(3, OLD_RING, 2, "m2"))
      .agree([1, 2, 3])
      .recover()
      .token();
    expect(ring.trace).not.toContain("deliver m2 from 3");
    expect(ring.install().trace).toContain("deliver m2 from 3");
  });
});
