import { expect } from "vitest";
import { encodeHoldCancel } from "../../src/wire/hold-cancel.ts";
import { encodeMergeDetect } from "../../src/wire/merge-detect.ts";
import { INITIAL_ARU } from "../wire-layout.ts";
import { eventTable } from "./event-table.ts";
import { join, mcast, orfToken, readToken } from "./scripted-packets.ts";
import type { ScriptedRing } from "./scripted-ring.ts";
import { HOLD_MS, RETRANSMIT_MS, TOKEN_MS } from "./scripted-ring.ts";

const FOREIGN = { representative: 7, sequence: 99 };

/** Makes the node a representative whose commit token has gone round only once. */
function recoverBeforeInitialToken(ring: ScriptedRing): void {
  ring.ring.forceGather();
  ring.agree([1, 2, 3]);
  ring.filledCommitToken(3);
  expect(ring.ring.state).toBe("recovery");
  ring.forget();
}

eventTable("12.4", "recovery", [
  {
    event: "ORF token, own ring, new",
    action: "section 10 with 8.3",
    when: (ring) => ring.token({ aru: INITIAL_ARU, aruAddr: 1 }),
    expected: (ring) => expect(ring.trace).toEqual(["orf_token"]),
  },
  {
    event: "ORF token, own ring, new, for the fourth time with nothing to recover",
    action: "section 9",
    enters: [{ state: "operational" }],
    when: (ring) => ring.install(),
    expected: (ring) => expect(ring.trace.slice(-3)).toEqual(["orf_token", "transitional ", "regular 1,2,3"]),
  },
  {
    event: "ORF token, other ring or old token_seq",
    ignored: true,
    when: (ring) => {
      ring.token();
      ring.forget();
      ring.duplicateToken();
      ring.receive(orfToken({ ringId: FOREIGN, tokenSeq: 1000 }));
    },
  },
  {
    event: "mcast, own (new) ring, encapsulated",
    action: "8.4: kept, aru advanced, not delivered",
    when: (ring) => {
      ring.receive(mcast(2, ring.ring.ringId, 1, mcast(2, FOREIGN, 1, "of another old ring")));
      ring.token({ seq: 1 });
    },
    expected: (ring) => {
      expect(ring.trace).toEqual(["orf_token"]);
      expect(readToken(ring.tokens[0]!).aru).toBe(1);
    },
  },
  {
    event: "mcast, own (new) ring, normal",
    // C stores it in the old ring's queue (Q9).
    ignored: true,
    when: (ring) => ring.receive(mcast(2, ring.ring.ringId, 1, "early")),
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
    event: "join from a member, ring_seq >= my_ring_id.seq, no news",
    action: "process, restore old state, recovery_token_lost + 1",
    enters: [
      { state: "gather", reason: "tokenLostInRecovery" },
      { state: "gather", reason: "joinInRecovery" },
    ],
    when: (ring) =>
      ring.receive(join({ from: 2, processors: [1, 2, 3], ringSequence: ring.ring.ringId.sequence })),
    expected: (ring) => {
      expect(ring.trace).toEqual(["join", "join"]);
      expect(ring.ring.counters.recovery_token_lost).toBe(1);
    },
  },
  {
    event: "join from a member, ring_seq >= my_ring_id.seq, news",
    action: "process, restore old state",
    enters: [
      { state: "gather", reason: "mergeDuringJoin" },
      { state: "gather", reason: "tokenLostInRecovery" },
      { state: "gather", reason: "joinInRecovery" },
    ],
    when: (ring) =>
      ring.receive(join({ from: 2, processors: [1, 2, 3, 4], ringSequence: ring.ring.ringId.sequence })),
  },
  {
    event: "other join",
    ignored: true,
    when: (ring) => {
      ring.receive(join({ from: 2, processors: [2], ringSequence: ring.ring.ringId.sequence - 1 }));
      ring.receive(join({ from: 9, processors: [9], ringSequence: 1000 }));
    },
  },
  {
    event: "commit token, self is rep, not yet originated",
    action: "initial ORF token",
    when: (ring) => {
      recoverBeforeInitialToken(ring);
      ring.filledCommitToken(6);
    },
    expected: (ring) => {
      expect(ring.trace).toEqual(["orf_token"]);
      const initial = { seq: 0, tokenSeq: 0, aru: INITIAL_ARU, aruAddr: 1, backlog: 0, fcc: 0 };
      expect(readToken(ring.tokens[0]!)).toMatchObject({ ...initial, retransFlg: 0, requests: [] });
    },
  },
  {
    event: "commit token, initial token already sent",
    ignored: true,
    when: (ring) => ring.filledCommitToken(6),
  },
  {
    event: "commit token, not the representative",
    ignored: true,
    options: { nodeId: 2 },
    when: (ring) => ring.filledCommitToken(4),
  },
  {
    event: "hold cancel, own ring",
    action: "rep resends the saved token",
    when: (ring) => ring.receive(encodeHoldCancel(2, ring.ring.ringId)),
    expected: (ring) => expect(ring.trace).toEqual(["orf_token"]),
  },
  {
    event: "token timeout",
    action: "8.5: recovery_token_lost + 1",
    enters: [{ state: "gather", reason: "tokenLostInRecovery" }],
    when: (ring) => ring.pass(TOKEN_MS),
    expected: (ring) => expect(ring.ring.counters.recovery_token_lost).toBe(1),
  },
  {
    event: "retransmit timer, no ORF token yet",
    action: "resend the commit token, re-arm",
    options: { nodeId: 2 },
    when: (ring) => ring.pass(2 * RETRANSMIT_MS),
    expected: (ring) => expect(ring.trace).toEqual(["commit_token", "commit_token"]),
  },
  {
    event: "retransmit timer",
    action: "resend the ORF token, re-arm",
    when: (ring) => ring.token().pass(2 * RETRANSMIT_MS),
    expected: (ring) => expect(ring.trace).toEqual(["orf_token", "orf_token", "orf_token"]),
  },
  {
    event: "hold timer",
    action: "resend saved token",
    options: { settings: { seqnoUnchangedConst: 1 } },
    when: (ring) => {
      ring.token().token();
      ring.forget();
      ring.pass(HOLD_MS);
    },
    expected: (ring) => expect(ring.trace).toEqual(["orf_token"]),
  },
  {
    event: "merge timer",
    ignored: true,
    when: (ring) => {
      ring.token().token();
      ring.forget();
      ring.pass(400);
    },
  },
  {
    event: "interface up/down",
    action: "restore old state",
    enters: [{ state: "gather", reason: "interfaceChange" }],
    when: (ring) => ring.ring.interfaceChanged(),
    expected: (ring) => expect(ring.trace).toEqual(["join"]),
  },
]);
