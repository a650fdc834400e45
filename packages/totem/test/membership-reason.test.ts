import type { MembershipReason } from "@corosync/virtual-synchrony";
import { assert, describe, expect, it } from "vitest";
import { VirtualNetwork } from "../src/testing/virtual-network.ts";
import { join, mcast } from "./protocol/scripted-packets.ts";
import { RETRANSMIT_MS, ringIn, type ScriptedRing, TOKEN_MS } from "./protocol/scripted-ring.ts";

const IDS = [1, 2, 3];
const FOREIGN = { representative: 7, sequence: 99 };

/** A ring of these nodes that has been idle for a while. */
function ring(ids: readonly number[] = IDS, prepare: (network: VirtualNetwork) => void = () => {}) {
  const network = new VirtualNetwork();
  prepare(network);
  for (const id of ids) network.add(id, IDS).start();
  network.runUntil(() => network.isRing(ids));
  network.run(5000);
  return network;
}

/** The reason that a node has for its present ring. */
function reasonOf(network: VirtualNetwork, id: number): MembershipReason {
  return network.nodes.get(id)!.reasons.at(-1)!;
}

/** Lets these nodes form a ring, and returns each node's reason. */
function reasons(network: VirtualNetwork, ids: readonly number[]): MembershipReason[] {
  network.runUntil(() => network.isRing(ids));
  return ids.map((id) => reasonOf(network, id));
}

describe("the reason for a membership change", () => {
  it("is startup on a new node", () => {
    const network = new VirtualNetwork();
    const node = network.add(1, IDS);
    node.start();
    network.runUntil(() => network.isRing([1]));
    expect(node.reasons).toMatchObject([
      { cause: { kind: "started" }, left: [], joined: [{ kind: "started", nodeIds: [1] }] },
    ]);
  });

  it("is a detected node when another joins", () => {
    const network = new VirtualNetwork();
    network.add(1, IDS).start();
    network.runUntil(() => network.isRing([1]));
    network.add(2, IDS).start();
    const [first] = reasons(network, [1, 2]);
    expect(first).toMatchObject({
      cause: { kind: "foreignNode", by: [2], text: "node 2 was detected outside the ring" },
      joined: [{ kind: "merged", nodeIds: [2], text: "came from ring 2.5" }],
    });
  });

  it("is present when a node's own late join makes a ring of one re-form immediately", () => {
    const alone = ringIn("gather").agree([1, 2, 3], [2, 3]);
    alone.pass(60_000);
    alone.loopBack();
    alone.agree([1]).recover().install();
    expect(alone.ring.members).toEqual([1]);
    alone.forget().receive(join({ from: 1, processors: [1], ringSequence: alone.ring.ringId.sequence }));
    expect(alone.ring.state).toBe("commit");
    alone.recover().install();
    expect(alone.reason).toMatchObject({ cause: { kind: "joinReceived", by: [1] }, left: [], joined: [] });
  });

  it("is a lost token when a node dies, with the token's last sender and the duration of the silence", () => {
    const network = ring();
    network.nodes.get(3)!.crash();
    const diedMs = network.nowMs;
    for (const { cause, left, joined } of reasons(network, [1, 2])) {
      // The node whose timer expires first loses the token; the other learns of it from a join.
      expect(["tokenLost", "joinReceived"]).toContain(cause.kind);
      // An idle rotation takes up to a retransmission timeout, so the nodes last saw the token up to that far apart.
      expect(cause.ms).toBeGreaterThan(TOKEN_MS - RETRANSMIT_MS);
      expect(cause.ms).toBeLessThanOrEqual(TOKEN_MS);
      expect(joined).toEqual([]);
      expect(left).toMatchObject([{ kind: "silent", nodeIds: [3] }]);
      const deadForMs = network.nowMs - diedMs;
      expect(Math.abs(deadForMs - left[0]!.ms)).toBeLessThan(RETRANSMIT_MS);
    }
    const timedOut = [1, 2].find((id) => reasonOf(network, id).cause.kind === "tokenLost");
    assert(timedOut !== undefined);
    const predecessor = timedOut === 1 ? 3 : 1;
    expect(reasonOf(network, timedOut).cause.by).toEqual([predecessor]);
  });

  it("is the node that shut down", () => {
    const network = ring();
    network.nodes.get(3)!.totem.leave();
    for (const reason of reasons(network, [1, 2])) {
      expect(reason.left).toMatchObject([{ kind: "shutDown", nodeIds: [3], text: "shut down" }]);
      expect(reason.cause.ms).toBeLessThan(400);
    }
    expect([1, 2].map((id) => reasonOf(network, id).cause)).toContainEqual(
      expect.objectContaining({ kind: "shutDown", by: [3] }),
    );
  });

  it.each(["commit", "recovery"])(
    "is the node that shut down if its leave message arrives in %s",
    (state) => {
      const network = ring();
      const two = network.nodes.get(2)!;
      const late: Uint8Array[] = [];
      network.filter = ({ from, to, bytes }) => {
        const isLate = from === 3 && to === 2;
        if (isLate) late.push(bytes);
        return !isLate;
      };
      network.nodes.get(3)!.totem.leave();
      network.runUntil(() => two.totem.state === state);
      for (const bytes of late) two.receive(bytes, "node 3");
      network.runUntil(() => network.isRing([1, 2]));
      expect(reasonOf(network, 2).left).toMatchObject([{ kind: "shutDown", nodeIds: [3] }]);
    },
  );

  it("is silence on both sides of a partition, and another ring after it heals", () => {
    const network = ring();
    network.split([1, 2], [3]);
    network.runUntil(() => network.isRing([1, 2]) && network.isRing([3]));
    expect(reasonOf(network, 1).left).toMatchObject([{ kind: "silent", nodeIds: [3] }]);
    expect(reasonOf(network, 3).left).toMatchObject([{ kind: "silent", nodeIds: [1, 2] }]);
    network.run(5000);
    network.heal();
    const [first, , third] = reasons(network, IDS);
    expect(first).toMatchObject({
      cause: { kind: "foreignNode", by: [3] },
      left: [],
      joined: [{ kind: "merged" }],
    });
    expect(third!.joined).toMatchObject([
      { nodeIds: [1, 2], text: expect.stringMatching(/^came from ring 1\./) },
    ]);
  });

  it("is a one-way link for a node that cannot receive", () => {
    const network = ring();
    network.filter = ({ to }) => to !== 3;
    for (const { left } of reasons(network, [1, 2]))
      expect(left).toMatchObject([{ kind: "oneWayLink", nodeIds: [3] }]);
  });

  it("is a partial partition for a node that another member does not hear", () => {
    const parted = ring();
    parted.filter = ({ from, to }) => from === 1 || to === 1 || from === to;
    parted.runUntil(() => parted.isRing([1, 2]) || parted.isRing([1, 3]));
    const other = parted.isRing([1, 2]) ? 2 : 3;
    expect(reasonOf(parted, 1).left).toMatchObject([
      { kind: "partialPartition", nodeIds: [other === 2 ? 3 : 2], by: [other] },
    ]);
  });

  it("is the nodelist when a node is removed from it", () => {
    const network = ring();
    for (const id of [1, 2]) network.nodes.get(id)!.memberIds = [1, 2];
    for (const { left } of reasons(network, [1, 2]))
      expect(left).toMatchObject([{ kind: "unlisted", nodeIds: [3] }]);
  });

  it("is the same for a C member", () => {
    const network = ring(IDS, (made) => {
      made.cNodes = [2];
    });
    network.nodes.get(2)!.crash();
    const [first] = reasons(network, [1, 3]);
    expect(first!.left).toMatchObject([{ kind: "silent", nodeIds: [2] }]);
  });

  it("is a request when a new ring is forced", () => {
    const network = ring();
    network.nodes.get(1)!.totem.forceGather();
    const [first, second] = reasons(network, IDS);
    expect(first).toMatchObject({ cause: { kind: "forced" }, left: [], joined: [] });
    expect(second!.cause).toMatchObject({ kind: "joinReceived", by: [1] });
  });

  it("is logged", () => {
    const network = ring();
    network.nodes.get(3)!.totem.leave();
    reasons(network, [1, 2]);
    expect([1, 2].flatMap((id) => network.nodes.get(id)!.logs)).toContain(
      "notice The ring was formed because node 3 shut down; left: node 3 (shut down).",
    );
  });
});

describe("a paused process (spec totem 13.3)", () => {
  it.each([
    { event: "its timers", notice: (ring: ScriptedRing) => ring.wakeNext() },
    {
      event: "a join",
      notice: (ring: ScriptedRing) => ring.receive(join({ from: 2, processors: [1, 2, 3], ringSequence: 5 })),
    },
    {
      event: "a message of another ring",
      notice: (ring: ScriptedRing) => ring.receive(mcast(7, FOREIGN, 1, "x")),
    },
  ])("reports the pause when it first sees $event", ({ notice }) => {
    const scripted = ringIn("operational");
    scripted.token();
    scripted.pass(700);
    scripted.forget();
    scripted.nowMs += 10_000;
    notice(scripted);
    scripted.wakeNext();
    scripted.agree([1, 2, 3, 7], [3, 7]).commit().recover().install();
    assert(scripted.reason !== null);
    const { kind, ms } = scripted.reason.cause;
    // The pause counts from the last run of the pause timer, which adds up to a fifth of the token timeout.
    expect(ms).toBeGreaterThanOrEqual(10_000);
    expect(ms).toBeLessThanOrEqual(10_730);
    expect(kind).toBe("paused");
  });
});
