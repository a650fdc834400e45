import { expect } from "vitest";
import { PacketType } from "../../src/wire/header.ts";
import { encodeHoldCancel } from "../../src/wire/hold-cancel.ts";
import { encodeMergeDetect } from "../../src/wire/merge-detect.ts";
import { eventTable } from "./event-table.ts";
import { commitToken, join, mcast, orfToken } from "./scripted-packets.ts";
import type { ScriptedRing } from "./scripted-ring.ts";
import { CONSENSUS_MS, TOKEN_MS } from "./scripted-ring.ts";

const FOREIGN = { representative: 7, sequence: 99 };
const A_RING = { representative: 1, sequence: 9 };

/** Forms a ring of 1, 2 and 3, and returns to GATHER as if its token were lost. */
function loseToken(ring: ScriptedRing): void {
  ring.agree([1, 2, 3]).commit().recover().install();
  ring.ring.forceGather();
  ring.forget();
}

function commitAfterJoin(ring: ScriptedRing, members: number[], memberIndex: number): void {
  ring.receive(join({ from: 1, processors: [1, 2], ringSequence: 1 })).forget();
  ring.receive(commitToken({ ringId: A_RING, members, memberIndex, tokenSeq: 1 }));
}

eventTable("12.2", "gather", [
  {
    event: "ORF token",
    ignored: true,
    when: (ring) => {
      loseToken(ring);
      ring.token();
      ring.receive(orfToken({ ringId: FOREIGN, tokenSeq: 1000 }));
    },
  },
  {
    event: "mcast, ring id == my_ring_id",
    action: "stored, aru advanced, not delivered",
    when: (ring) => {
      loseToken(ring);
      ring.receive(mcast(2, ring.ring.ringId, 1, "late"));
      expect(ring.trace).toEqual([]);
    },
    expected: (ring) => {
      // Its aru is in the commit token, and it is delivered before the transitional configuration.
      const entry = () => ({ ringId: { representative: 1, sequence: 5 }, received: true, aru: 1 });
      ring.agree([1, 2, 3]).commit(entry).recover(entry).install();
      expect(ring.logs).toContain("debug Old ring saved: aru 1, highest received 1");
      expect(ring.trace.filter((line) => /deliver|transitional/.test(line))).toEqual([
        "deliver late from 2",
        "transitional 1,2,3",
      ]);
    },
  },
  {
    event: "mcast, foreign, sender not in my_proc",
    action: "add sender",
    enters: [{ state: "gather", reason: "foreignMessageInGather" }],
    when: (ring) => ring.receive(mcast(9, FOREIGN, 1, "x")),
    expected: (ring) => expect(ring.ring.processors).toEqual([1, 9]),
  },
  {
    event: "merge_detect, foreign, sender not in my_proc",
    action: "add sender",
    enters: [{ state: "gather", reason: "mergeInGather" }],
    when: (ring) => ring.receive(encodeMergeDetect({ systemFrom: 9, ringId: FOREIGN })),
    expected: (ring) => expect(ring.ring.processors).toEqual([1, 9]),
  },
  {
    event: "mcast or merge_detect, foreign, sender already in my_proc",
    ignored: true,
    when: (ring) => {
      ring.receive(mcast(1, FOREIGN, 1, "x"));
      ring.receive(encodeMergeDetect({ systemFrom: 1, ringId: FOREIGN }));
    },
  },
  {
    event: "join with our lists, others still missing",
    action: "sender joins the consensus set",
    when: (ring) => {
      ring.receive(join({ from: 2, processors: [1, 2, 3], ringSequence: 1 })).forget();
      ring.receive(join({ from: 2, processors: [1, 2, 3], ringSequence: 1 }));
    },
    expected: (ring) => expect(ring.trace).toEqual([]),
  },
  {
    event: "join with older information",
    ignored: true,
    when: (ring) => {
      ring.receive(join({ from: 2, processors: [1, 2, 3], ringSequence: 1 })).forget();
      ring.receive(join({ from: 3, processors: [3], ringSequence: 1 }));
    },
  },
  {
    event: "join of a failed node",
    ignored: true,
    when: (ring) => {
      ring.receive(join({ from: 2, processors: [1, 2], failed: [1], ringSequence: 1 })).forget();
      ring.receive(join({ from: 2, processors: [1, 2, 4], failed: [1], ringSequence: 1 }));
    },
  },
  {
    event: "join with news",
    action: "lists united, timers anew",
    enters: [{ state: "gather", reason: "mergeDuringJoin" }],
    when: (ring) => ring.receive(join({ from: 2, processors: [2, 3], ringSequence: 1 })),
    expected: (ring) => expect(ring.ring.processors).toEqual([1, 2, 3]),
  },
  {
    event: "join that calls this node failed",
    action: "sender failed",
    enters: [{ state: "gather", reason: "mergeDuringJoin" }],
    when: (ring) => ring.receive(join({ from: 2, processors: [1, 2], failed: [1], ringSequence: 1 })),
    expected: (ring) => {
      expect(Buffer.from(ring.sent.at(-1)!.bytes)).toEqual(
        Buffer.from(join({ from: 1, processors: [1, 2], failed: [2], ringSequence: 1 })),
      );
    },
  },
  {
    event: "join of a foreign C node with failed nodes",
    action: "its failed list is not adopted",
    enters: [{ state: "gather", reason: "mergeDuringJoin" }],
    when: (ring) =>
      ring.receive(join({ from: 2, processors: [1, 2, 9], failed: [9], ringSequence: 1, isFromC: true })),
    expected: (ring) => {
      expect(Buffer.from(ring.sent.at(-1)!.bytes)).toEqual(
        Buffer.from(join({ from: 1, processors: [1, 2, 9], ringSequence: 1 })),
      );
    },
  },
  {
    event: "join by which all agree, this node is the lowest",
    action: "creates the commit token",
    enters: [{ state: "commit" }],
    when: (ring) => {
      ring.receive(join({ from: 2, processors: [1, 2], ringSequence: 4 })).forget();
      ring.receive(join({ from: 2, processors: [1, 2], ringSequence: 4 }));
    },
    expected: (ring) => expect(ring.ring.ringId).toEqual({ representative: 1, sequence: 8 }),
  },
  {
    event: "join by which all agree, this node is not the lowest",
    action: "waits for the commit token",
    options: { nodeId: 2 },
    when: (ring) => {
      ring.receive(join({ from: 1, processors: [1, 2], ringSequence: 1 })).forget();
      ring.receive(join({ from: 1, processors: [1, 2], ringSequence: 1 }));
    },
    expected: (ring) => expect(ring.trace).toEqual([]),
  },
  {
    event: "commit token, matching set and newer seq",
    action: "7.2",
    enters: [{ state: "commit" }],
    options: { nodeId: 2 },
    when: (ring) => commitAfterJoin(ring, [1, 2], 1),
    expected: (ring) => expect(ring.trace).toEqual(["persist 9", "commit_token"]),
  },
  {
    event: "commit token, other set",
    ignored: true,
    options: { nodeId: 2 },
    when: (ring) => commitAfterJoin(ring, [1, 2, 3], 1),
  },
  {
    event: "commit token, at the turn of another member",
    // C would send it to itself, and install a ring with members that are not there.
    ignored: true,
    options: { nodeId: 2 },
    when: (ring) => commitAfterJoin(ring, [1, 2], 0),
  },
  {
    event: "commit token, not newer",
    ignored: true,
    options: { nodeId: 2 },
    when: (ring) => {
      const old = { representative: 1, sequence: 1 };
      ring.receive(join({ from: 1, processors: [1, 2], ringSequence: 1 })).forget();
      ring.receive(
        commitToken({ ringId: old, members: [1, 2], memberIndex: 1, entry: () => ({ ringId: old }) }),
      );
    },
  },
  {
    event: "hold cancel",
    ignored: true,
    when: (ring) => {
      loseToken(ring);
      ring.receive(encodeHoldCancel(2, ring.ring.ringId));
    },
  },
  {
    event: "join timer",
    action: "send join, re-arm",
    when: (ring) => ring.pass(100),
    expected: (ring) => expect(ring.trace).toEqual(["join", "join"]),
  },
  {
    event: "consensus timer, no agreement",
    action: "6.4: who is silent has failed",
    enters: [{ state: "gather", reason: "consensusTimeout" }],
    when: (ring) => {
      ring.receive(join({ from: 2, processors: [1, 2], ringSequence: 1 })).forget();
      ring.pass(CONSENSUS_MS);
    },
    expected: (ring) => {
      const joins = ring.ofType(PacketType.join);
      expect(Buffer.from(joins.at(-1)!.bytes)).toEqual(
        Buffer.from(join({ from: 1, processors: [1, 2], failed: [2], ringSequence: 1 })),
      );
      expect(ring.ring.counters.consensus_timeouts).toBe(1);
    },
  },
  {
    event: "consensus timer, agreement",
    action: "6.4: waits a token timeout for the commit token",
    options: { nodeId: 2 },
    when: (ring) => {
      ring.receive(join({ from: 1, processors: [1, 2], ringSequence: 1 }));
      ring.receive(join({ from: 1, processors: [1, 2], ringSequence: 1 }));
      ring.forget().pass(CONSENSUS_MS);
    },
    expected: (ring) => expect(ring.ring.counters.consensus_timeouts).toBe(1),
  },
  {
    event: "token timeout",
    action: "6.5: 6.4 once more, gather_token_lost + 1",
    enters: [
      { state: "gather", reason: "consensusTimeout" },
      { state: "gather", reason: "consensusTimeoutExpired" },
    ],
    options: { nodeId: 2 },
    when: (ring) => {
      ring.receive(join({ from: 1, processors: [1, 2], ringSequence: 1 }));
      ring.receive(join({ from: 1, processors: [1, 2], ringSequence: 1 }));
      ring.forget().pass(CONSENSUS_MS + TOKEN_MS);
    },
    expected: (ring) => {
      expect(ring.ring.counters).toMatchObject({ gather_token_lost: 1, continuous_gather: 1 });
      expect(ring.ring.counters.consensus_timeouts).toBe(2);
    },
  },
  {
    event: "retransmit, hold, merge timer",
    action: "no token and no merge_detect",
    when: (ring) => {
      loseToken(ring);
      ring.pass(3000);
    },
    expected: (ring) => expect(new Set(ring.trace)).toEqual(new Set(["join"])),
  },
  {
    event: "interface up/down",
    action: "the transport has its members again",
    enters: [{ state: "gather", reason: "interfaceChange" }],
    when: (ring) => ring.ring.interfaceChanged(),
    expected: (ring) => expect(ring.trace).toEqual(["join"]),
  },
]);
