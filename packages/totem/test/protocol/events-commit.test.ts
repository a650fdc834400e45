import { expect } from "vitest";
import { encodeHoldCancel } from "../../src/wire/hold-cancel.ts";
import { encodeMergeDetect } from "../../src/wire/merge-detect.ts";
import { eventTable } from "./event-table.ts";
import { commitToken, join, mcast, orfToken } from "./scripted-packets.ts";
import { RETRANSMIT_MS, TOKEN_MS } from "./scripted-ring.ts";

const FOREIGN = { representative: 7, sequence: 99 };

eventTable("12.3", "commit", [
  {
    event: "ORF token",
    ignored: true,
    when: (ring) => {
      ring.receive(orfToken({ ringId: ring.ring.ringId, tokenSeq: 0 }));
      ring.receive(orfToken({ ringId: FOREIGN, tokenSeq: 0 }));
    },
  },
  {
    event: "mcast, ring id == my_ring_id (new ring)",
    // C stores it according to its encapsulated flag, so a normal mcast goes into the old ring's queue (Q9).
    ignored: true,
    when: (ring) => {
      ring.receive(mcast(2, ring.ring.ringId, 1, "normal"));
      ring.receive(mcast(2, ring.ring.ringId, 2, mcast(2, FOREIGN, 1, "recovered")));
    },
    expected: (ring) => expect(ring.ring.counters.rx_msg_dropped).toBe(0),
  },
  {
    event: "mcast, foreign",
    action: "rx_msg_dropped + 1",
    when: (ring) => ring.receive(mcast(9, FOREIGN, 1, "x")),
    expected: (ring) => {
      expect(ring.trace).toEqual([]);
      expect(ring.ring.counters.rx_msg_dropped).toBe(1);
    },
  },
  {
    event: "merge_detect",
    ignored: true,
    when: (ring) => ring.receive(encodeMergeDetect({ systemFrom: 9, ringId: FOREIGN })),
  },
  {
    event: "join from a member of my_new_memb_list, ring_seq >= my_ring_id.seq, no news",
    action: "process",
    enters: [{ state: "gather", reason: "joinInCommit" }],
    when: (ring) =>
      ring.receive(join({ from: 2, processors: [1, 2, 3], ringSequence: ring.ring.ringId.sequence })),
  },
  {
    event: "join from a member of my_new_memb_list, ring_seq >= my_ring_id.seq, news",
    action: "process",
    enters: [
      { state: "gather", reason: "mergeDuringJoin" },
      { state: "gather", reason: "joinInCommit" },
    ],
    when: (ring) =>
      ring.receive(join({ from: 2, processors: [1, 2, 3, 4], ringSequence: ring.ring.ringId.sequence })),
    expected: (ring) => {
      // Each entry into GATHER sends a join.
      expect(ring.trace).toEqual(["join", "join"]);
      expect(ring.ring.processors).toEqual([1, 2, 3, 4]);
    },
  },
  {
    event: "join from a member, older",
    ignored: true,
    when: (ring) =>
      ring.receive(join({ from: 2, processors: [1, 2, 3, 4], ringSequence: ring.ring.ringId.sequence - 1 })),
  },
  {
    event: "join from a foreign node",
    ignored: true,
    when: (ring) => ring.receive(join({ from: 9, processors: [9], ringSequence: 1000 })),
  },
  {
    event: "commit token, same ring seq, fully filled",
    action: "8.1",
    enters: [{ state: "recovery" }],
    when: (ring) => ring.filledCommitToken(3),
    expected: (ring) => expect(ring.trace).toEqual(["commit_token"]),
  },
  {
    event: "commit token, not fully filled",
    ignored: true,
    when: (ring) => ring.receive(commitToken({ ringId: ring.ring.ringId, memberIndex: 2 })),
  },
  {
    event: "commit token, other ring seq",
    ignored: true,
    when: (ring) => ring.receive(commitToken({ ringId: { representative: 1, sequence: 99 } })),
  },
  {
    event: "hold cancel, own ring",
    action: "rep resends the saved (commit) token",
    when: (ring) => ring.receive(encodeHoldCancel(2, ring.ring.ringId)),
    expected: (ring) => expect(ring.trace).toEqual(["commit_token"]),
  },
  {
    event: "hold cancel, own ring, not the representative",
    ignored: true,
    options: { nodeId: 2 },
    when: (ring) => ring.receive(encodeHoldCancel(3, ring.ring.ringId)),
  },
  {
    event: "token timeout",
    action: "commit_token_lost + 1",
    enters: [{ state: "gather", reason: "tokenLostInCommit" }],
    when: (ring) => ring.pass(TOKEN_MS),
    expected: (ring) => expect(ring.ring.counters.commit_token_lost).toBe(1),
  },
  {
    event: "retransmit timer",
    action: "resend commit token, re-arm",
    when: (ring) => ring.pass(2 * RETRANSMIT_MS),
    expected: (ring) => expect(ring.trace).toEqual(["commit_token", "commit_token"]),
  },
  {
    event: "hold, merge timer",
    ignored: true,
    when: (ring) => ring.pass(RETRANSMIT_MS - 1),
  },
  {
    event: "interface up/down",
    action: "the transport has its members again",
    enters: [{ state: "gather", reason: "interfaceChange" }],
    when: (ring) => ring.ring.interfaceChanged(),
    expected: (ring) => expect(ring.trace).toEqual(["join"]),
  },
]);
