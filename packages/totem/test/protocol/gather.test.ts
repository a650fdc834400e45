import { describe, expect, it } from "vitest";
import { NODE_ID_AT, PacketType } from "../../src/wire/header.ts";
import { encodeMergeDetect } from "../../src/wire/merge-detect.ts";
import { encodeStabilityProbe } from "../../src/wire/stability-probe.ts";
import { byNodeId, opinion } from "../situation.ts";
import { commitToken, type JoinFields, join, mcast } from "./scripted-packets.ts";
import { CONSENSUS_MS, ringIn, ScriptedRing, TOKEN_MS } from "./scripted-ring.ts";

const FOREIGN = { representative: 7, sequence: 99 };
const joinsOf = (ring: ScriptedRing) => ring.ofType(PacketType.join).map(({ bytes }) => Buffer.from(bytes));
const encoded = (fields: JoinFields) => Buffer.from(join(fields));

describe("start (spec totem 4, 4.1, 4.2)", () => {
  it("takes the stored ring sequence plus one, in memory only", () => {
    const ring = new ScriptedRing({ nodeId: 3 }).start(0x0d);
    expect(ring.ring.ringId).toEqual({ representative: 3, sequence: 0x0e });
    expect(joinsOf(ring)).toEqual([encoded({ from: 3, processors: [3], ringSequence: 0x0e })]);
    expect(ring.trace).toEqual(["join"]);
  });

  it("enters GATHER for an interface change, with itself as the only member", () => {
    const ring = new ScriptedRing().start();
    expect(ring.gatherReasons).toEqual(["interfaceChange"]);
    expect(ring.ring.state).toBe("gather");
    expect(ring.ring.processors).toEqual([1]);
    expect(ring.ring.members).toEqual([]);
  });

  it("neither receives nor sends before it starts", () => {
    const ring = new ScriptedRing();
    ring.receive(join({ from: 2, processors: [2], ringSequence: 1 }));
    ring.pass(10_000);
    expect(ring.trace).toEqual([]);
    expect(ring.ring.state).toBe("operational");
  });
});

describe("every reason for GATHER, with its number (spec totem 4.3)", () => {
  const reasons: readonly { number: number; text: string; enter: () => ScriptedRing }[] = [
    {
      number: 0,
      text: "consensus timeout",
      enter: () =>
        ringIn("gather")
          .receive(join({ from: 2, processors: [1, 2], ringSequence: 1 }))
          .forget()
          .pass(CONSENSUS_MS),
    },
    {
      number: 2,
      text: "The token was lost in the OPERATIONAL state.",
      enter: () => ringIn("operational").pass(TOKEN_MS),
    },
    {
      number: 3,
      text: "The consensus timeout expired.",
      enter: () => {
        const ring = ringIn("gather", { nodeId: 2 });
        return ring
          .receive(join({ from: 1, processors: [1, 2], ringSequence: 1 }))
          .receive(join({ from: 1, processors: [1, 2], ringSequence: 1 }))
          .pass(CONSENSUS_MS + TOKEN_MS);
      },
    },
    {
      number: 4,
      text: "The token was lost in the COMMIT state.",
      enter: () => ringIn("commit").pass(TOKEN_MS),
    },
    {
      number: 5,
      text: "The token was lost in the RECOVERY state.",
      enter: () => ringIn("recovery").pass(TOKEN_MS),
    },
    {
      number: 6,
      text: "failed to receive",
      enter: () => {
        const ring = ringIn("operational", { settings: { failRecvConst: 1 } });
        return ring.token({ seq: 1, aru: 0, aruAddr: 1 }).token({ seq: 1, aru: 0, aruAddr: 1 });
      },
    },
    {
      number: 7,
      text: "foreign message in operational state",
      enter: () => ringIn("operational").receive(mcast(9, FOREIGN, 1, "x")),
    },
    {
      number: 8,
      text: "foreign message in gather state",
      enter: () => ringIn("gather").receive(mcast(9, FOREIGN, 1, "x")),
    },
    {
      number: 9,
      text: "merge during operational state",
      enter: () => ringIn("operational").receive(encodeMergeDetect({ systemFrom: 9, ringId: FOREIGN })),
    },
    {
      number: 10,
      text: "merge during gather state",
      enter: () => ringIn("gather").receive(encodeMergeDetect({ systemFrom: 9, ringId: FOREIGN })),
    },
    {
      number: 11,
      text: "merge during join",
      enter: () => ringIn("gather").receive(join({ from: 2, processors: [2], ringSequence: 1 })),
    },
    {
      number: 12,
      text: "join during operational state",
      enter: () => ringIn("operational").receive(join({ from: 2, processors: [1, 2, 3], ringSequence: 5 })),
    },
    {
      number: 13,
      text: "join during commit state",
      enter: () => ringIn("commit").receive(join({ from: 2, processors: [1, 2, 3], ringSequence: 5 })),
    },
    {
      number: 14,
      text: "join during recovery",
      enter: () => ringIn("recovery").receive(join({ from: 2, processors: [1, 2, 3], ringSequence: 5 })),
    },
    { number: 15, text: "interface change", enter: () => new ScriptedRing().start() },
  ];
  for (const { number, text, enter } of reasons) {
    it(`${number}: ${text}`, () => {
      expect(enter().logs).toContain(`debug entering GATHER state from ${number}(${text}).`);
    });
  }
});

describe("entering GATHER (spec totem 6.1)", () => {
  it("resets the consensus, which must be reached again", () => {
    const ring = ringIn("gather", { nodeId: 2 });
    ring.receive(join({ from: 1, processors: [1, 2, 3], ringSequence: 1 }));
    ring.receive(join({ from: 1, processors: [1, 2, 3], ringSequence: 1 }));
    ring.receive(join({ from: 3, processors: [1, 2, 3, 4], ringSequence: 1 }));
    ring.receive(join({ from: 3, processors: [1, 2, 3, 4], ringSequence: 1 }));
    ring.receive(join({ from: 4, processors: [1, 2, 3, 4], ringSequence: 1 }));
    ring.forget();
    // Node 1 agreed only to the earlier set, without node 4, so the timeout marks it as failed.
    ring.pass(CONSENSUS_MS);
    expect(joinsOf(ring).at(-1)).toEqual(
      encoded({ from: 2, processors: [2, 1, 3, 4], failed: [1], ringSequence: 1 }),
    );
  });

  it("drops ORF tokens until the next RECOVERY", () => {
    const ring = ringIn("operational");
    ring.ring.forceGather();
    ring.forget().token();
    expect(ring.trace).toEqual([]);
  });
});

describe("joins (spec totem 6.2)", () => {
  it("carry the sender's ring sequence and both lists in its own order", () => {
    const ring = new ScriptedRing({ nodeId: 3 });
    ring.start(41);
    ring.receive(join({ from: 9, processors: [9, 1], ringSequence: 7 }));
    ring.forget();
    ring.pass(50);
    expect(joinsOf(ring)).toEqual([encoded({ from: 3, processors: [3, 9, 1], ringSequence: 42 })]);
  });

  it("loop back asynchronously to their sender, which lets a lone node form a ring", () => {
    const ring = new ScriptedRing().start();
    expect(ring.ring.state).toBe("gather");
    expect(ring.looped).toHaveLength(1);
    ring.loopBack();
    expect(ring.ring.state).toBe("commit");
  });
});

describe("a received join (spec totem 6.3)", () => {
  it("raises the ring sequence that a new ring starts from, in every state, even where it is ignored", () => {
    for (const state of ["commit", "recovery", "operational"] as const) {
      // The join comes from a non-member that lists this node as failed.
      const ring = ringIn(state).receive(
        join({ from: 9, processors: [9, 1], failed: [1], ringSequence: 1000 }),
      );
      ring.ring.forceGather();
      ring.agree([1, 2, 3]);
      expect(ring.ring.ringId.sequence, state).toBe(1004);
    }
    const gathering = ringIn("gather");
    gathering.receive(join({ from: 2, processors: [2], ringSequence: 1000 }));
    gathering.agree([1, 2]);
    expect(gathering.ring.ringId.sequence).toBe(1004);
  });

  it("of an old member with failed nodes makes them failed here", () => {
    const ring = ringIn("operational").receive(
      join({ from: 2, processors: [1, 2, 3], failed: [3], ringSequence: 5 }),
    );
    expect(joinsOf(ring)).toEqual([
      encoded({ from: 1, processors: [1, 2, 3], failed: [3], ringSequence: 5 }),
    ]);
  });

  it("with a leave does not count towards consensus", () => {
    const ring = ringIn("gather", { nodeId: 2 });
    ring.receive(join({ from: 1, processors: [1, 2], ringSequence: 1 }));
    ring.receive(join({ from: 1, processors: [1, 2], ringSequence: 1, leave: true }));
    ring.forget();
    ring.pass(CONSENSUS_MS);
    expect(joinsOf(ring).at(-1)).toEqual(
      encoded({ from: 2, processors: [2, 1], failed: [1], ringSequence: 1 }),
    );
  });
});

describe("the consensus timeout (spec totem 6.4, 6.5)", () => {
  it("marks silent nodes as failed, but not those that agreed", () => {
    const ring = ringIn("gather");
    ring.receive(join({ from: 2, processors: [1, 2, 3], ringSequence: 1 }));
    ring.receive(join({ from: 2, processors: [1, 2, 3], ringSequence: 1 }));
    ring.forget();
    ring.pass(CONSENSUS_MS);
    expect(joinsOf(ring).at(-1)).toEqual(
      encoded({ from: 1, processors: [1, 2, 3], failed: [3], ringSequence: 1, unheard: [3] }),
    );
  });

  it("after agreement, waits a token timeout for the commit token, then fails nodes that did not agree again", () => {
    const ring = ringIn("gather", { nodeId: 2 });
    ring.receive(join({ from: 1, processors: [1, 2], ringSequence: 1 }));
    ring.receive(join({ from: 1, processors: [1, 2], ringSequence: 1 }));
    ring.forget();
    ring.pass(CONSENSUS_MS + TOKEN_MS - 1);
    expect(joinsOf(ring).at(-1)).toEqual(encoded({ from: 2, processors: [2, 1], ringSequence: 1 }));
    ring.pass(1);
    expect(joinsOf(ring).at(-1)).toEqual(
      encoded({ from: 2, processors: [2, 1], failed: [1], ringSequence: 1 }),
    );
  });

  it("ends when the commit token comes in time", () => {
    const ring = ringIn("gather", { nodeId: 2 });
    ring.receive(join({ from: 1, processors: [1, 2], ringSequence: 1 }));
    ring.receive(join({ from: 1, processors: [1, 2], ringSequence: 1 }));
    ring.pass(4400);
    ring.receive(
      commitToken({
        ringId: { representative: 1, sequence: 5 },
        members: [1, 2],
        memberIndex: 1,
        tokenSeq: 1,
      }),
    );
    expect(ring.ring.state).toBe("commit");
  });
});

describe("foreign traffic (spec totem 6.6)", () => {
  it("is attributed to its system_from, whichever node forwarded it", () => {
    const packet = mcast(9, FOREIGN, 1, "x");
    new DataView(packet.buffer).setUint32(NODE_ID_AT, 8, true);
    const ring = ringIn("gather").receive(packet);
    expect(ring.ring.processors).toEqual([1, 9]);
  });

  it("is dropped and counted in COMMIT and RECOVERY", () => {
    for (const state of ["commit", "recovery"] as const) {
      const ring = ringIn(state).receive(mcast(9, FOREIGN, 1, "x"));
      expect(ring.ring.counters.rx_msg_dropped).toBe(1);
      expect(ring.ring.processors).not.toContain(9);
    }
  });
});

it.each([
  { sender: 9, isIgnored: true, state: "operational" },
  { sender: 9, isIgnored: false, state: "gather" },
  { sender: 3, isIgnored: true, state: "gather" },
])(
  "a node that ignores this one ends the ring only if it is a member: %o (spec totem 6.8)",
  ({ sender, isIgnored, state }) => {
    const ring = ringIn("operational", { peers: [2, 3, 9] });
    const opinions = byNodeId({ 1: opinion({ isIgnored }) });
    ring.receive(encodeStabilityProbe({ sender, isAnswer: false, sentMs: 0, opinions }));
    ring.receive(encodeMergeDetect({ systemFrom: sender, ringId: FOREIGN }));
    expect(ring.ring.state).toBe(state);
  },
);
