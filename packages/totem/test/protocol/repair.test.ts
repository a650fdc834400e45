import { describe, expect, it } from "vitest";
import type { RepairTarget } from "../../src/ring/environment.ts";
import { C_TOTEM_BEHAVIOUR } from "../../src/totem-behaviour.ts";
import { join, mcast, mcastSeq, readToken } from "./scripted-packets.ts";
import { ScriptedRing, type ScriptedRingOptions, TOKEN_MS } from "./scripted-ring.ts";

/** More than the 17 packets that one visit may send. */
const PACKETS = 20;
const ALL_PACKETS = Array.from({ length: PACKETS }, (_, i) => i + 1);

/** Node 1 of three, which has received 20 packets from node 2. */
function member(options: ScriptedRingOptions = {}) {
  let sent: { seq: number; target: RepairTarget | null }[] = [];
  const node = new ScriptedRing({
    ...options,
    environment: {
      multicast(batch) {
        for (const packet of batch.packets())
          sent.push({ seq: mcastSeq(packet), target: batch.repairTarget });
      },
    },
  });
  node.start().agree([1, 2, 3]).commit().recover().install();
  for (const seq of ALL_PACKETS) node.receive(mcast(2, node.ring.ringId, seq, "m"));
  let seq = PACKETS;
  /** Brings a token with these requests, and returns what node 1 has sent and which requests it has passed on. */
  function visit(requests: readonly number[], aruAddr = 3) {
    sent = [];
    const passed = readToken(node.token({ seq, aru: 0, aruAddr, requests }).tokens.at(-1)!);
    seq = passed.seq;
    return { sent, requests: passed.requests };
  }
  return { node, visit };
}

describe("a packet that is requested again and again (spec totem 10.8)", () => {
  const toNode3 = (fragmentCopies: number) => ({ nodeIds: [3], fragmentCopies });

  it("is multicast twice, and then sent with more and more copies to the node in aru_addr", () => {
    const { visit } = member();
    const targets = Array.from({ length: 7 }, () => visit([1]).sent[0]!.target);
    expect(targets).toEqual([null, null, toNode3(2), toNode3(2), toNode3(3), toNode3(3), toNode3(3)]);
  });

  it("stays requested once it needs copies, so that the next member tries its path too", () => {
    const { visit } = member();
    expect([visit([1]), visit([1]), visit([1])].map(({ requests }) => requests)).toEqual([[], [], [1]]);
  });

  it("stays requested when the multicasts start again, so that its requester can give up in time", () => {
    const { visit } = member();
    for (let i = 0; i < 16; i++) visit([1, 9]);
    expect(visit([1, 9])).toEqual({ sent: [1, 9].map((seq) => ({ seq, target: null })), requests: [1, 9] });
  });

  it("goes to a second member that aru_addr has named, until that has not happened for a token timeout", () => {
    const { node, visit } = member();
    for (let i = 0; i < 3; i++) visit([], 2);
    const targetAfter = (ms: number) => {
      node.pass(ms);
      return visit([1]).sent[0]!.target?.nodeIds;
    };
    expect([0, 0, TOKEN_MS - 1, 1].map(targetAfter)).toEqual([undefined, undefined, [2, 3], [3]]);
  });

  it("does not keep a second member waiting for another packet", () => {
    const { visit } = member();
    for (let i = 0; i < 3; i++) visit([1]);
    const sent = Array.from({ length: 16 }, () => visit([1, 9]).sent).flat();
    expect(sent).toContainEqual({ seq: 9, target: null });
  });

  it.each([
    ["this node", 1],
    ["no node", 0],
    ["a node outside the ring", 7],
  ])("is multicast if aru_addr names %s", (_, aruAddr) => {
    const { visit } = member();
    for (let i = 0; i < 4; i++) expect(visit([1], aruAddr).sent).toEqual([{ seq: 1, target: null }]);
  });
});

describe("a member whose retransmissions fill its visit (spec totem 10.8)", () => {
  const seqsOf = ({ sent }: { sent: readonly { seq: number }[] }) => sent.map(({ seq }) => seq);

  it("sends its own message at the next visit, and leaves the requests to the next member", () => {
    const { node, visit } = member();
    node.waiting.push("own");
    expect(seqsOf(visit(ALL_PACKETS))).toEqual(ALL_PACKETS.slice(0, 17));
    const next = visit(ALL_PACKETS);
    expect(seqsOf(next)).toEqual([PACKETS + 1]);
    expect(next.requests).toEqual(ALL_PACKETS);
    expect(seqsOf(visit(ALL_PACKETS))).toHaveLength(17);
  });

  it("continues to retransmit if it has nothing to send", () => {
    const { visit } = member();
    visit(ALL_PACKETS);
    expect(seqsOf(visit(ALL_PACKETS))).toHaveLength(17);
  });

  it("continues to retransmit if it could also send some of its own messages", () => {
    const { node, visit } = member();
    node.waiting.push(...Array(40).fill("own"));
    visit([1]);
    expect(seqsOf(visit([1]))).toContain(1);
  });

  it("continues to retransmit in a ring with a C member", () => {
    const { node, visit } = member();
    node.receive(join({ from: 2, processors: [1, 2, 3], ringSequence: 0, isFromC: true }));
    node.waiting.push("own");
    for (let i = 0; i < 2; i++) expect(seqsOf(visit(ALL_PACKETS))).toEqual(ALL_PACKETS.slice(0, 17));
  });

  it("never gets to its own message if it behaves like C", () => {
    const { node, visit } = member({ behaviour: C_TOTEM_BEHAVIOUR });
    node.waiting.push("own");
    for (let i = 0; i < 4; i++) visit(ALL_PACKETS);
    expect(node.waiting).toEqual(["own"]);
  });
});
