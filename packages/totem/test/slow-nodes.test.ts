import { ByteSpan } from "@corosync/codec";
import { describe, expect, it } from "vitest";
import { type SentPacket, VirtualNetwork } from "../src/testing/virtual-network.ts";
import { TOTEM_BEHAVIOUR } from "../src/totem-behaviour.ts";
import { PacketType, TYPE_AT } from "../src/wire/header.ts";
import { decodeJoin } from "../src/wire/join.ts";
import { decodeStabilityProbe, isStabilityProbe } from "../src/wire/stability-probe.ts";
import { join } from "./protocol/scripted-packets.ts";
import { ScriptedRing } from "./protocol/scripted-ring.ts";

const TIMEOUTS = { tokenTimeoutMs: 4000, consensusMs: 4800 };
const FAILOVER_MS = 8800;
const LATE_MS = 160;

/** A ring whose timers run late from now on, and have made it fall behind. */
function ringOf(count: number, timerDelayMs = LATE_MS) {
  const ids = Array.from({ length: count }, (_, i) => i + 1);
  const network = new VirtualNetwork(1);
  const nodes = ids.map((id) => network.add(id, ids, TIMEOUTS));
  for (const node of nodes) node.start();
  network.runUntil(() => network.isRing(ids));
  for (const node of nodes) node.timerDelayMs = timerDelayMs;
  network.run(3000);
  /** Runs for a time, and returns the packets that were sent. */
  const sentIn = (ms: number, passes: VirtualNetwork["filter"] = () => true) => {
    const sent: SentPacket[] = [];
    network.filter = (packet) => sent.push(packet) > 0 && passes(packet);
    network.run(ms);
    return sent;
  };
  return { network, nodes, ids, sentIn };
}

const isJoin = ({ bytes }: SentPacket) => bytes[TYPE_AT] === PacketType.join;
function isProbe({ bytes }: SentPacket): boolean {
  const packet = new ByteSpan(bytes);
  const isProbeOrAnswer = bytes[TYPE_AT] === PacketType.holdCancel && isStabilityProbe(packet);
  return isProbeOrAnswer && !decodeStabilityProbe(packet).isAnswer;
}
const avoidsPath = ({ from, to }: SentPacket) => from === 1 || to === 1;

it("a node that keeps ending up alone is not behind, although its probes were due long ago (spec totem 6.9)", () => {
  const node = new ScriptedRing({ behaviour: TOTEM_BEHAVIOUR, settings: { failureTimeoutMs: 800 } }).start();
  for (let attempt = 0; attempt < 6; attempt++) {
    node.forget().ring.requestRing();
    node.pass(50).agree([1]).recover().install().ring.acknowledgeTransition();
    expect([node.ring.state, node.ring.members]).toEqual(["operational", [1]]);
    node.pass(500);
    const processors = [1, 10 + attempt];
    node
      .receive(join({ from: 10 + attempt, processors, ringSequence: node.ring.ringId.sequence }))
      .pass(1000);
    expect(node.ring["core"].health.defersJudgement(node.nowMs)).toBe(false);
  }
});

describe("nodes that are behind (spec totem 6.9)", () => {
  it.each([
    { timerDelayMs: 0, judges: true },
    { timerDelayMs: LATE_MS, judges: false },
  ])("with timers $timerDelayMs ms late, probes and verdicts: $judges", ({ timerDelayMs, judges }) => {
    const { nodes, sentIn } = ringOf(3, timerDelayMs);
    const sent = sentIn(FAILOVER_MS + 3000, avoidsPath);
    const joins = sent.filter(isJoin).map(({ bytes }) => decodeJoin(new ByteSpan(bytes)));
    expect({
      hasExcluded: joins.some(({ failed }) => failed.length > 0),
      probes: sent.some(isProbe),
      reports: joins.some(({ unheard }) => unheard.length > 0),
      verdicts: nodes.some(({ totem }) => totem.excluded.size > 0),
    }).toEqual({ hasExcluded: true, probes: judges, reports: judges, verdicts: judges });
  });

  it("get rid of a broken path although they never catch up", { tags: "slow" }, () => {
    const { nodes, sentIn } = ringOf(3);
    sentIn(30_000 + FAILOVER_MS, avoidsPath);
    expect(sentIn(60_000, avoidsPath).filter(isJoin)).toEqual([]);
    expect(nodes[0]!.totem.members).toHaveLength(2);
  });

  it("defer again when a host boots late", () => {
    const network = new VirtualNetwork(1);
    const first = network.add(1, [1, 2], TIMEOUTS);
    first.timerDelayMs = LATE_MS;
    first.start();
    network.run(40_000);
    network.filter = ({ from, to }) => from === 2 || to === 1;
    network.add(2, [1, 2], TIMEOUTS).start();
    network.run(2 * FAILOVER_MS);
    expect([first.totem.counters.consensus_timeouts > 0, first.totem.excluded.size]).toEqual([true, 0]);
  });

  it("continue to probe if a peer has a penalty, which only probes can end", () => {
    const { nodes, sentIn } = ringOf(3, 0);
    const isolates3 = ({ from, to }: SentPacket) => from !== 3 && to !== 3;
    sentIn(TIMEOUTS.tokenTimeoutMs + 2000, isolates3);
    nodes[0]!.timerDelayMs = LATE_MS;
    sentIn(1000, isolates3);
    expect(sentIn(1000, isolates3).some((packet) => packet.from === 1 && isProbe(packet))).toBe(true);
  });

  it("say so, and do not advise opening a port", { tags: "slow" }, () => {
    const { nodes, sentIn } = ringOf(3);
    sentIn(55_000, ({ from, to }) => to !== 3 || from === 3);
    expect(nodes[0]!.logs.filter((line) => line.startsWith("warning"))).toEqual([
      expect.stringMatching(/short of processor time.* late, now by 160 ms\. Check the load/),
      "warning Node 3 reaches this node but does not receive our packets. This node is short of processor time, so check the load of this host first.",
    ]);
  });

  it("do not advise checking the firewall if no ring can form", { tags: "slow" }, () => {
    const { nodes, sentIn } = ringOf(3);
    nodes[0]!.totem.requestRing();
    sentIn(60_000, ({ bytes }) => bytes[TYPE_AT] !== PacketType.commitToken);
    const lines = nodes.flatMap(({ logs }) => logs).filter((line) => line.includes("No ring can form"));
    expect(lines.at(-1)).toMatch(/members\. This node is short of processor time/);
  });

  describe("in a ring of 16", { tags: "slow" }, () => {
    function afterCrash() {
      const ring = ringOf(16);
      ring.nodes[15]!.crash();
      return ring;
    }

    it("pause their joins to all, but still send ten before the timeout for a dead node", () => {
      const { network, nodes, sentIn } = afterCrash();
      network.runUntil(() => nodes[4]!.totem.state === "gather");
      const joinsIn = (ms: number) =>
        sentIn(ms).filter((packet) => packet.from === 5 && packet.to === 9 && isJoin(packet)).length;
      expect(joinsIn(TIMEOUTS.tokenTimeoutMs / 4 - 1)).toBe(0);
      expect(joinsIn(TIMEOUTS.consensusMs - TIMEOUTS.tokenTimeoutMs / 4)).toBeGreaterThanOrEqual(10);
    });

    it("send few joins throughout if all are alive and agree, and only the commit token is late", () => {
      const { nodes, sentIn } = ringOf(16);
      nodes[0]!.totem.requestRing();
      // The representative creates no commit token while it lacks one node's join.
      const sent = sentIn(3900, (packet) => !isJoin(packet) || packet.from !== 16 || packet.to !== 1);
      const joins = sent.filter((packet) => packet.from === 5 && packet.to === 9 && isJoin(packet));
      expect(joins).toHaveLength(4);
    });

    it("exclude only a dead node when three joins in ten are lost", () => {
      const { network, nodes, ids, sentIn } = afterCrash();
      sentIn(FAILOVER_MS + 3000, (packet) => !isJoin(packet) || network.random() > 0.3);
      const left = nodes.flatMap(({ changes }) => changes.flatMap((change) => change.left));
      expect(new Set(left)).toEqual(new Set([16]));
      expect(network.isRing(ids.slice(0, -1))).toBe(true);
    });
  });
});
