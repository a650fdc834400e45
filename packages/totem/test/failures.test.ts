import { ByteSpan } from "@corosync/codec";
import { waitFor } from "@corosync/lab-process";
import { describe, expect, it } from "vitest";
import type { TotemSettings } from "../src/index.ts";
import { totemConfig } from "../src/internal.ts";
import { type SentPacket, VirtualNetwork } from "../src/testing/virtual-network.ts";
import { PacketType, TYPE_AT } from "../src/wire/header.ts";
import { decodeHoldCancel } from "../src/wire/hold-cancel.ts";
import { decodeLivenessProbe, encodeLivenessProbe, isLivenessProbe } from "../src/wire/liveness-probe.ts";
import { OrfToken } from "../src/wire/orf-token.ts";
import { NO_RING } from "../src/wire/ring-id-field.ts";
import { openNodes, SOCKET_KINDS } from "./socket-ring.ts";

const IDS = [1, 2, 3];
const NO_FAILURE_TIMEOUT = 0;
const TRUST = { trustPortUnreachable: true };

/** An idle ring of three, with the settings of each node. */
function ringOf(settings: readonly TotemSettings[] = [], cNodes: readonly number[] = []) {
  const network = new VirtualNetwork();
  network.cNodes = cNodes;
  const nodes = IDS.map((id) => network.add(id, IDS, settings[id - 1]));
  for (const node of nodes) node.start();
  network.runUntil(() => network.isRing(IDS));
  network.run(1000);
  /** Runs until `done`, and returns how long that took. */
  const timeUntil = (done: () => boolean): number => {
    const startMs = network.nowMs;
    network.runUntil(done);
    return network.nowMs - startMs;
  };
  /** Sends a message from a node, and returns how long it takes until all have it. */
  const delayOf = (id: number, text = "x"): number => {
    const counts = nodes.map(({ messages }) => messages.length);
    nodes[id - 1]!.send(text);
    return timeUntil(() => nodes.every(({ messages }, i) => messages.length > counts[i]!));
  };
  /** Loses the next packet that matches. */
  const loseOne = (matches: (packet: SentPacket) => boolean): void => {
    network.filter = (packet) => {
      if (!matches(packet)) return true;
      network.filter = () => true;
      return false;
    };
  };
  return { network, nodes, timeUntil, delayOf, loseOne };
}

const typeOf = ({ bytes }: SentPacket): number => bytes[TYPE_AT]!;

describe("a liveness probe (spec totem 2.10)", () => {
  const probe = {
    sender: 7,
    isAnswer: true,
    tokenOverdue: false,
    needsWitnesses: false,
    ringId: { representative: 2, sequence: 2 ** 33 },
    sentMs: 1234.5,
    failureTimeoutMs: 800,
    tokenTimeoutMs: 3650,
    unresponsive: new Map([[3, 120]]),
  };
  const bytes = encodeLivenessProbe(probe);

  it("decodes to what was encoded", () => {
    expect(decodeLivenessProbe(new ByteSpan(bytes))).toEqual(probe);
  });

  it("is read by C as a hold cancel for no ring", () => {
    expect(decodeHoldCancel(new ByteSpan(bytes))).toEqual(NO_RING);
  });

  it("is rejected when truncated", () => {
    const [node] = ringOf().nodes;
    // Anything shorter is not recognized as a probe.
    const shortestBytes = 26;
    for (let length = shortestBytes; length < bytes.length; length++)
      node!.receive(bytes.slice(0, length), "node 7");
    expect(node!.refused).toHaveLength(bytes.length - shortestBytes);
  });

  it("is never sent in a healthy ring without a failure timeout", () => {
    const { network, delayOf } = ringOf();
    let probes = 0;
    network.filter = (packet) => {
      if (typeOf(packet) === PacketType.holdCancel && isLivenessProbe(new ByteSpan(packet.bytes))) probes++;
      return true;
    };
    for (const pauseMs of [5, 50, 300, 320, 700, 5000]) {
      for (const id of IDS) delayOf(id);
      network.run(pauseMs);
    }
    expect(probes).toBe(0);
  });
});

describe("lost packets (spec totem 10.7)", () => {
  it.each(IDS)("delay a message by milliseconds when the token of node %i is lost", (from) => {
    const { delayOf, loseOne } = ringOf();
    delayOf(1);
    loseOne((packet) => packet.from === from && typeOf(packet) === PacketType.orfToken);
    const totalDelayMs = delayOf(2) + delayOf(1);
    expect(totalDelayMs).toBeLessThan(20);
  });

  it.each([{ cNodes: [] }, { cNodes: [1] }])(
    "delay it by milliseconds when its hold cancel is lost, with C on $cNodes",
    ({ cNodes }) => {
      const { delayOf, loseOne } = ringOf([], cNodes);
      loseOne((packet) => packet.to === 1 && typeOf(packet) === PacketType.holdCancel);
      expect(delayOf(3)).toBeLessThan(10);
    },
  );

  it("are repaired on request when an idle token was lost", () => {
    const { network, delayOf, loseOne } = ringOf();
    loseOne((packet) => packet.from === 2 && typeOf(packet) === PacketType.orfToken);
    expect(delayOf(3)).toBeLessThan(80);
    expect(network.isRing(IDS)).toBe(true);
  });

  it("do not end a new ring when the second commit token of the representative is lost", () => {
    const { network, nodes, timeUntil } = ringOf();
    let commits = 0;
    network.filter = (packet) => {
      if (packet.from !== 1 || typeOf(packet) !== PacketType.commitToken) return true;
      commits++;
      const isLost = commits >= 2 && commits <= 4;
      return !isLost;
    };
    nodes[1]!.totem.forceGather();
    const formationMs = timeUntil(() => network.isRing(IDS));
    expect(formationMs).toBeLessThan(200);
    expect(commits).toBeGreaterThan(4);
  });
});

describe("the repair of a lost packet (spec totem 10.8)", () => {
  it.each([
    { cNodes: [], rotations: 4 },
    { cNodes: IDS, rotations: 7 },
  ])(
    "takes fewer rotations on a long line than miss_count_const allows, with C on $cNodes",
    ({ cNodes, rotations }) => {
      const { network, delayOf, loseOne } = ringOf([], cNodes);
      network.delayMs = 20;
      const rotationMs = IDS.length * network.delayMs;
      for (let i = 0; i < 40; i++) delayOf(1);
      loseOne((packet) => packet.to === 3 && typeOf(packet) === PacketType.mcast);
      const delayMs = delayOf(1);
      expect(delayMs).toBeLessThan(rotations * rotationMs);
      expect(delayMs).toBeGreaterThan((rotations - 2) * rotationMs);
    },
  );

  it("sends more copies of each fragment only after the same packet has been lost again and again", () => {
    const { network, nodes } = ringOf();
    const copies: number[] = [];
    const [first] = nodes;
    const multicast = first!.multicast.bind(first);
    first!.multicast = (batch) => {
      copies.push(batch.repairTarget?.fragmentCopies ?? 1);
      multicast(batch);
    };
    network.filter = (packet) => typeOf(packet) !== PacketType.mcast || copies.length > 6;
    first!.send("x");
    network.runUntil(() => nodes[2]!.messages.length > 0);
    expect(copies).toEqual([1, 1, 1, 2, 2, 3, 3]);
  });
});

describe("evidence that a daemon has died (spec totem 13.6)", () => {
  /** Kills node 3 of a busy ring, and gives node 1 the evidence. */
  function killed(evidence: "refused" | "restarted", settings: TotemSettings = {}) {
    const ring = ringOf([settings, settings, settings]);
    for (let i = 0; i < 20; i++) ring.delayOf(1);
    ring.network.run(5);
    ring.nodes[2]!.crash();
    ring.network.run(20);
    ring.nodes[0]!.totem.suspect(3, evidence);
    const stallMs = ring.timeUntil(() => ring.network.isRing([1, 2]));
    return { ...ring, stallMs };
  }

  it.each([
    { evidence: "refused", settings: TRUST, waitMs: 0, text: "its host reports that the port is closed" },
    { evidence: "restarted", settings: {}, waitMs: 1000, text: "its daemon has restarted" },
  ] as const)(
    "excludes the node when it is $evidence, after $waitMs ms, and gives the reason",
    ({ evidence, settings, waitMs, text }) => {
      const { nodes, stallMs } = killed(evidence, settings);
      expect(stallMs).toBeGreaterThan(waitMs);
      expect(stallMs).toBeLessThan(waitMs + 200);
      expect(nodes[0]!.reasons.at(-1)).toMatchObject({
        cause: { kind: "noAnswer", by: [3] },
        left: [{ kind: evidence, nodeIds: [3], text }],
      });
    },
  );

  it.each([30, 100, 200, 300, 400, 600])(
    "does not exclude a node that stops receiving %i ms after the last message, because it is still heard",
    (idleMs) => {
      const { network, nodes, delayOf } = ringOf([TRUST, TRUST, TRUST]);
      const { ringId } = nodes[0]!.totem;
      delayOf(1);
      network.run(idleMs);
      network.filter = ({ to }) => to !== 3;
      nodes[1]!.send("x");
      for (let i = 0; i < 200; i++) {
        for (const node of nodes) node.totem.suspect(3, "refused");
        network.run(10);
      }
      expect(nodes[0]!.totem.ringId).toEqual(ringId);
    },
  );

  it("needs no confirmation from a C member whose joins have all been lost", () => {
    const ids = [1, 2, 3, 4];
    const network = new VirtualNetwork();
    network.cNodes = [1, 3, 4];
    // Only the representative has to hear all nodes, so the ring can form before this link is up.
    network.filter = ({ from, to }) => from !== 4 || to !== 2;
    const nodes = ids.map((id) => network.add(id, ids, TRUST));
    for (const node of nodes) node.start();
    network.runUntil(() => network.isRing(ids));
    network.filter = () => true;
    nodes[2]!.crash();
    network.run(20);
    nodes[1]!.totem.suspect(3, "refused");
    network.run(300);
    expect(network.isRing([1, 2, 4])).toBe(true);
  });

  it("is ignored by default if it is a closed port", () => {
    expect(killed("refused").stallMs).toBeGreaterThan(7900);
  });

  it.each([{ cNodes: [] }, { cNodes: [3] }])(
    "does not end a ring in which the node is alive, with C on $cNodes",
    ({ cNodes }) => {
      const { network, nodes, delayOf } = ringOf([TRUST, TRUST, TRUST], cNodes);
      const { ringId } = nodes[0]!.totem;
      for (let i = 0; i < 300; i++) {
        if (i % 100 === 0) delayOf(2);
        for (const node of nodes) node.totem.suspect(3, "refused");
        network.run(20);
      }
      expect(nodes.map(({ totem }) => totem.ringId)).toEqual([ringId, ringId, ringId]);
    },
  );

  it.each(SOCKET_KINDS)(
    "comes from udpu when a port is closed, with %s sockets",
    { tags: "slow" },
    async (sockets) => {
      const { nodes } = await openNodes(3, () => null, { sockets, settings: () => TRUST });
      await waitFor(() => nodes.every(({ totem }) => totem.members.length === 3));
      await nodes[2]!.driver.close();
      await waitFor(() => nodes[0]!.totem.members.length === 2);
      expect(nodes[0]!.logs.join("\n")).toContain("left: node 3 (its host reports that the port is closed)");
    },
  );
});

describe("timeouts that differ among the members (spec totem 13.6)", () => {
  const SHORT = { tokenTimeoutMs: 1000 };
  const LONG = { tokenTimeoutMs: 30_000 };
  const warnings = (logs: readonly string[]) => logs.filter((line) => line.startsWith("warning"));

  it("keep an idle ring whose representative is ours and holds the token for too long", () => {
    const { network, nodes } = ringOf([LONG, LONG, SHORT]);
    const { ringId } = nodes[2]!.totem;
    network.run(60_000);
    expect(nodes[2]!.totem.ringId).toEqual(ringId);
    expect(warnings(nodes[2]!.logs)).toContainEqual(
      expect.stringContaining("The token timeout is 30000 ms on node 1 and 1000 ms on this node"),
    );
  });

  it("keep an idle ring whose representative is C and holds the token for too long", { tags: "slow" }, () => {
    const { network, nodes } = ringOf([LONG, LONG, SHORT], [1, 2]);
    const { ringId } = nodes[2]!.totem;
    network.run(60_000);
    expect(nodes[2]!.totem.ringId).toEqual(ringId);
  });

  it("shorten the hold for a C member that times out on the token, and log that member", () => {
    const { network, nodes } = ringOf([LONG, LONG, SHORT], [3]);
    network.run(5000);
    const { ringId } = nodes[2]!.totem;
    network.run(60_000);
    expect(nodes[2]!.totem.ringId).toEqual(ringId);
    expect(warnings(nodes[0]!.logs)).toEqual([
      expect.stringContaining("Node 3 declares the token lost after about"),
    ]);
  });

  function silenceMs({ network, timeUntil }: ReturnType<typeof ringOf>): number {
    network.split([1, 2], [3]);
    return timeUntil(() => network.isRing([1, 2]));
  }
  const withTimeouts = (...values: number[]) =>
    ringOf(values.map((failureTimeoutMs) => ({ failureTimeoutMs })));

  it.each([
    ["token", [LONG, SHORT]],
    ["failure_timeout", [{ failureTimeoutMs: 800 }, { failureTimeoutMs: 2000 }]],
  ])("cause no warning while a reload changes %s on one node after the other", (_key, values) => {
    const { network, nodes, delayOf } = ringOf();
    for (const settings of [...values, ...values]) {
      for (const node of nodes) {
        node.totem.reconfigure(totemConfig(3, settings));
        // A reload delays the token, which makes the nodes probe each other.
        const untilMs = network.nowMs + 200;
        network.filter = (packet) => typeOf(packet) !== PacketType.orfToken || network.nowMs > untilMs;
        delayOf(2);
      }
      network.run(10_000);
    }
    expect(nodes.flatMap(({ logs }) => warnings(logs))).toEqual([]);
  });

  it("apply the longest failure timeout", () => {
    const ring = withTimeouts(800, 800, 2000);
    ring.network.run(4000);
    expect(silenceMs(ring)).toBeGreaterThan(1600);
    const causes = ring.nodes.slice(0, 2).map(({ reasons }) => reasons.at(-1)!.cause.text);
    expect(causes).toContainEqual(expect.stringContaining("node 3 did not answer"));
    expect(warnings(ring.nodes[0]!.logs)[0]).toContain("800 ms on this node and 2000 ms on node 3");
  });

  it("apply none while a member has none, and follow a change at run time", () => {
    const ring = withTimeouts(800, 800, NO_FAILURE_TIMEOUT);
    ring.network.run(4000);
    expect(warnings(ring.nodes[0]!.logs)).toEqual([expect.stringContaining("it is not set on node 3")]);
    ring.nodes[2]!.totem.reconfigure(totemConfig(3, { failureTimeoutMs: 800 }));
    ring.network.run(1000);
    expect(ring.nodes[0]!.logs).toContain("notice failure_timeout of 800 ms is in effect.");
    ring.nodes[2]!.totem.reconfigure(totemConfig(3));
    ring.network.run(1000);
    expect(silenceMs(ring)).toBeGreaterThan(7000);
  });

  it("let a node be silent for a failure timeout that is longer than token and consensus", () => {
    const ring = withTimeouts(20_000, 20_000, 20_000);
    expect(silenceMs(ring)).toBeGreaterThan(16_000);
  });
});

it.each([2 ** 31, 2 ** 32])(
  "a ring lasts while only the token's sequence number passes %d (spec totem 3.1)",
  (limit) => {
    const settings = { sequenceBase: limit - 300 };
    const { network, nodes, delayOf } = ringOf([settings, settings, settings]);
    const { ringId } = nodes[0]!.totem;
    const tokens = new Set<number>();
    network.filter = (packet) => {
      if (typeOf(packet) !== PacketType.orfToken) return true;
      const tokenSeq = new ByteSpan(packet.bytes).u32(OrfToken.tokenSeqAt);
      const isRepeat = tokens.has(tokenSeq);
      tokens.add(tokenSeq);
      return isRepeat || tokenSeq !== limit >>> 0;
    };
    for (let i = 0; i < 100; i++) {
      delayOf(2);
      network.run(83);
    }
    expect([...tokens]).toEqual(expect.arrayContaining([limit - 1, (limit + 10) >>> 0]));
    expect(nodes.map(({ totem }) => totem.ringId)).toEqual([ringId, ringId, ringId]);
  },
);
