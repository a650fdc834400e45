import { describe, expect, it } from "vitest";
import type { TotemSettings } from "../../src/index.ts";
import type { RingCounters } from "../../src/ring/counters.ts";
import { STATISTICS_INTERVAL_MS } from "../../src/ring/statistics.ts";
import { HEADER_BYTES, PacketType, TYPE_AT } from "../../src/wire/header.ts";
import { encodeHoldCancel } from "../../src/wire/hold-cancel.ts";
import { encodeMergeDetect } from "../../src/wire/merge-detect.ts";
import { FIRST_UNKNOWN_TYPE } from "../wire-layout.ts";
import { GroupEnd } from "./group-end.ts";
import { commitToken, join, mcast } from "./scripted-packets.ts";
import { CONSENSUS_MS, RETRANSMIT_MS, ringIn, type ScriptedRing, TOKEN_MS } from "./scripted-ring.ts";

const RING = { representative: 1, sequence: 5 };
const FOREIGN = { representative: 7, sequence: 99 };
const FAIL_AT_ONCE: TotemSettings = { failRecvConst: 1 };

type State = "operational" | "gather" | "commit" | "recovery";

interface CounterRow {
  readonly counter: keyof RingCounters;
  /** The counted event, as worded in the specification's table. */
  readonly when: string;
  readonly in: State;
  readonly by?: number;
  readonly settings?: TotemSettings;
  count(ring: ScriptedRing): void;
}

const headerOnly = (type: number): Uint8Array => {
  const bytes = encodeHoldCancel(2, RING).slice(0, HEADER_BYTES);
  bytes[TYPE_AT] = type;
  return bytes;
};

const ROWS: readonly CounterRow[] = [
  {
    counter: "orf_token_tx",
    when: "an initial token is sent, no other",
    in: "commit",
    count: (ring) => {
      ring.recover();
      ring.token();
      ring.pass(RETRANSMIT_MS);
    },
  },
  {
    counter: "token_retx",
    when: "the retransmit timer expires",
    in: "operational",
    count: (ring) => ring.token().pass(RETRANSMIT_MS),
  },
  {
    counter: "orf_token_rx",
    when: "a valid header of that type",
    in: "gather",
    count: (ring) => ring.receive(headerOnly(PacketType.orfToken)),
  },
  {
    counter: "mcast_rx",
    when: "a valid header of that type",
    in: "gather",
    count: (ring) => ring.receive(headerOnly(PacketType.mcast)),
  },
  {
    counter: "mcast_rx",
    when: "own looped copies included",
    in: "operational",
    by: 2,
    count: (ring) => {
      ring.waiting.push("a", "b");
      ring.token();
    },
  },
  {
    counter: "mcast_rx",
    when: "a message, and the own copy of its retransmission",
    in: "operational",
    by: 2,
    count: (ring) =>
      ring.receive(mcast(2, RING, 1, "x")).token({ seq: 2, aru: 0, aruAddr: 3, requests: [1] }),
  },
  {
    counter: "memb_merge_detect_rx",
    when: "a valid header of that type",
    in: "gather",
    count: (ring) => ring.receive(headerOnly(PacketType.mergeDetect)),
  },
  {
    counter: "memb_join_rx",
    when: "a valid header of that type",
    in: "gather",
    count: (ring) => ring.receive(headerOnly(PacketType.join)),
  },
  {
    counter: "memb_commit_token_rx",
    when: "a valid header of that type",
    in: "gather",
    count: (ring) => ring.receive(headerOnly(PacketType.commitToken)),
  },
  {
    counter: "token_hold_cancel_rx",
    when: "a valid header of that type",
    in: "gather",
    count: (ring) => ring.receive(headerOnly(PacketType.holdCancel)),
  },
  {
    counter: "mcast_tx",
    when: "a packet of the application is stamped",
    in: "operational",
    by: 2,
    count: (ring) => {
      ring.waiting.push("a", "b");
      ring.token();
    },
  },
  {
    counter: "mcast_retx",
    when: "a retransmission is answered",
    in: "operational",
    count: (ring) =>
      ring.receive(mcast(2, RING, 1, "x")).token({ seq: 2, aru: 0, aruAddr: 3, requests: [1, 2] }),
  },
  { counter: "memb_join_tx", when: "a join is sent", in: "gather", count: (ring) => ring.pass(50) },
  {
    counter: "memb_join_tx",
    when: "a leave is sent",
    in: "operational",
    count: (ring) => ring.ring.leave(),
  },
  {
    counter: "memb_merge_detect_tx",
    when: "sent",
    in: "operational",
    count: (ring) => ring.pass(200),
  },
  {
    counter: "memb_commit_token_tx",
    when: "sent, repetitions left out",
    in: "commit",
    count: (ring) =>
      ring
        .receive(commitToken({ ringId: RING, members: [1, 2, 3], memberIndex: 3, tokenSeq: 3 }))
        .pass(RETRANSMIT_MS),
  },
  {
    counter: "token_hold_cancel_tx",
    when: "sent",
    in: "operational",
    count: (ring) => {
      while (!ring.ring.tokenHeld) ring.token();
      ring.ring.wakeHeldToken();
    },
  },
  { counter: "operational_entered", when: "state entered", in: "recovery", count: (ring) => ring.install() },
  {
    counter: "gather_entered",
    when: "state entered",
    in: "operational",
    count: (ring) => ring.ring.forceGather(),
  },
  { counter: "commit_entered", when: "state entered", in: "gather", count: (ring) => ring.agree([1, 2]) },
  {
    counter: "recovery_entered",
    when: "state entered",
    in: "commit",
    count: (ring) =>
      ring.receive(commitToken({ ringId: RING, members: [1, 2, 3], memberIndex: 3, tokenSeq: 3 })),
  },
  {
    counter: "operational_token_lost",
    when: "token timeout in that state",
    in: "operational",
    count: (ring) => ring.pass(TOKEN_MS),
  },
  {
    counter: "gather_token_lost",
    when: "token timeout in that state",
    in: "gather",
    count: (ring) => ring.ring.forceGather(),
  },
  {
    counter: "commit_token_lost",
    when: "token timeout in that state",
    in: "commit",
    count: (ring) => ring.pass(TOKEN_MS),
  },
  {
    counter: "recovery_token_lost",
    when: "token timeout in that state",
    in: "recovery",
    count: (ring) => ring.pass(TOKEN_MS),
  },
  {
    counter: "recovery_token_lost",
    when: "also an accepted join",
    in: "recovery",
    count: (ring) => ring.receive(join({ from: 2, processors: [1, 2, 3], ringSequence: 5 })),
  },
  {
    counter: "consensus_timeouts",
    when: "the consensus timer expires",
    in: "gather",
    count: (ring) => ring.receive(join({ from: 2, processors: [2], ringSequence: 1 })).pass(CONSENSUS_MS),
  },
  {
    counter: "rx_msg_dropped",
    when: "bad type",
    in: "operational",
    count: (ring) => ring.receive(headerOnly(FIRST_UNKNOWN_TYPE)),
  },
  {
    counter: "rx_msg_dropped",
    when: "foreign mcast in COMMIT",
    in: "commit",
    count: (ring) => ring.receive(mcast(9, FOREIGN, 1, "x")),
  },
  {
    counter: "rx_msg_dropped",
    when: "foreign mcast in RECOVERY",
    in: "recovery",
    count: (ring) => ring.receive(mcast(9, FOREIGN, 1, "x")),
  },
  {
    counter: "malformed_rx",
    when: "a packet whose fields exceed its length",
    in: "operational",
    count: (ring) => ring.receive(headerOnly(PacketType.mcast)),
  },
  {
    counter: "assembly_abandoned",
    when: "the sender starts its message again",
    in: "operational",
    count: ({ ring }) => ring.discarded(3, "restarted"),
  },
  {
    counter: "assembly_dropped",
    when: "a message is too long",
    in: "operational",
    count: ({ ring }) => ring.discarded(3, "tooLong"),
  },
  {
    counter: "continuous_gather",
    when: "consecutive GATHERs because the consensus timeout expired",
    in: "gather",
    by: 2,
    count: (ring) => {
      ring.ring.forceGather();
      ring.ring.forceGather();
    },
  },
  {
    counter: "continuous_sendmsg_failures",
    when: "a multicast cannot be sent",
    in: "operational",
    count: (ring) => ring.ring.multicastSent(false),
  },
  {
    counter: "firewall_enabled_or_nic_failure",
    when: "15.2: more than three GATHERs in a row",
    in: "gather",
    count: (ring) => {
      for (let i = 0; i < 4; i++) ring.ring.forceGather();
      ring.pass(STATISTICS_INTERVAL_MS);
    },
  },
];

describe("every counter of stats.srp (spec totem 18)", () => {
  for (const { counter, when, in: state, by = 1, settings = {}, count } of ROWS) {
    it(`${counter}: ${when}`, () => {
      const ring = ringIn(state, { settings });
      const before = ring.ring.counters[counter];
      count(ring);
      expect(ring.ring.counters[counter] - before).toBe(by);
      ring.ring.clearCounters();
      expect(ring.ring.counters[counter]).toBe(0);
    });
  }

  it("is in this table, except the four means that are measured over time", () => {
    const measured = [
      "time_since_token_last_received",
      "mtt_rx_token",
      "avg_token_workload",
      "avg_backlog_calc",
    ];
    const tested = new Set([...ROWS.map(({ counter }) => counter), ...measured]);
    expect([...tested].sort()).toEqual(Object.keys(ringIn("gather").ring.counters).sort());
  });

  it("continuous_gather is cleared by COMMIT, RECOVERY and OPERATIONAL", () => {
    const ring = ringIn("gather");
    ring.ring.forceGather();
    expect(ring.ring.counters.continuous_gather).toBe(1);
    ring.agree([1]);
    expect(ring.ring.counters.continuous_gather).toBe(0);
  });

  it("continuous_sendmsg_failures is cleared by a success", () => {
    const ring = ringIn("operational");
    ring.ring.multicastSent(false);
    ring.ring.multicastSent(true);
    expect(ring.ring.counters.continuous_sendmsg_failures).toBe(0);
  });

  it("the means are recomputed every 1500 ms from the last tokens, in whole units", () => {
    const ring = ringIn("operational");
    ring.ring.clearCounters();
    ring.waiting.push("a", "b", "c", "d");
    // The window is full: nothing is sent, and the backlog stays.
    ring.pass(500);
    ring.token({ fcc: 50 });
    ring.pass(40);
    ring.token({ fcc: 50, backlog: 4 });
    ring.pass(21);
    ring.token({ fcc: 50, backlog: 4 });
    ring.pass(938);
    expect(ring.ring.counters.mtt_rx_token).toBe(0);
    ring.pass(1);
    expect(ring.ring.counters).toMatchObject({
      mtt_rx_token: 30,
      avg_backlog_calc: 4,
      avg_token_workload: 0,
      time_since_token_last_received: 939,
    });
    ring.ring.clearCounters();
    ring.pass(STATISTICS_INTERVAL_MS);
    expect(ring.ring.counters).toMatchObject({
      mtt_rx_token: 0,
      avg_backlog_calc: 0,
    });
  });

  it("a merge detect from this node's ring also counts as received", () => {
    const ring = ringIn("operational", { settings: FAIL_AT_ONCE });
    ring.receive(encodeMergeDetect({ systemFrom: 1, ringId: RING }));
    expect(ring.ring.counters.memb_merge_detect_rx).toBe(1);
  });
});

it("counts every discard of the assembly, and logs one a second for each node and cause (spec totem 14.5)", () => {
  const { ring, logs } = ringIn("operational");
  for (const cause of ["senderLeft", "mismatch", "mismatch", "mismatch"] as const) ring.discarded(3, cause);
  expect(ring.counters).toMatchObject({ assembly_abandoned: 1, assembly_dropped: 3 });
  expect(logs.filter((line) => line.includes("Discarded data from node 3"))).toEqual([
    expect.stringMatching(/^info .* left the ring/),
    expect.stringMatching(/^warning .* has lost the messages/),
  ]);
});

describe("the counters of stats.pg (spec totem 18)", () => {
  it("report the length of the active queue in packets", () => {
    const end = new GroupEnd(1);
    expect(end.groups.counters).toEqual({ msg_reserved: 0, msg_queue_avail: 2995 });
    end.send("x".repeat(14_000));
    expect(end.groups.counters).toEqual({ msg_reserved: 11, msg_queue_avail: 2985 });
    end.visit();
    expect(end.groups.counters.msg_reserved).toBe(0);
  });
});
