import { ByteSpan } from "@corosync/codec";
import { describe, expect, it } from "vitest";
import type { TotemSettings } from "../src/ring/totem-config.ts";
import { VirtualNetwork } from "../src/testing/virtual-network.ts";
import { PacketType, TYPE_AT } from "../src/wire/header.ts";
import { decodeLivenessProbe, isLivenessProbe } from "../src/wire/liveness-probe.ts";

const ALL = Array.from({ length: 24 }, (_, i) => i + 1);
const VICTIM = 24;
const SURVIVORS = ALL.filter((id) => id !== VICTIM);
const TIMEOUTS = { tokenTimeoutMs: 5000, consensusMs: 6000 };

/** A ring of all, whose last node has just died. */
function afterCrash(cNodes: readonly number[] = [], settings: TotemSettings = {}): VirtualNetwork {
  const network = new VirtualNetwork(1);
  network.cNodes = cNodes;
  const nodes = ALL.map((id) => network.add(id, ALL, { ...TIMEOUTS, ...settings }));
  for (const node of nodes) node.start();
  network.runUntil(() => network.isRing(ALL));
  network.nodes.get(VICTIM)!.crash();
  return network;
}

/** Runs for a time, and counts the joins that node 5 sends to each node. */
function joinsOfNode5(network: VirtualNetwork, forMs: number): (to: number) => number {
  const receivers: number[] = [];
  network.filter = ({ from, to, bytes }) => {
    if (bytes[TYPE_AT] === PacketType.join && from === 5) receivers.push(to);
    // Without a commit token the node stays in GATHER.
    return bytes[TYPE_AT] !== PacketType.commitToken;
  };
  network.run(forMs);
  return (to) => receivers.filter((id) => id === to).length;
}

describe("joins in a large ring (spec totem 6.2)", () => {
  it("go to all every 360 ms, and at first more often to the representative", () => {
    const network = afterCrash();
    network.runUntil(() => network.nodes.get(5)!.totem.state === "gather");
    const sentTo = joinsOfNode5(network, 3700);
    expect(sentTo(9)).toBe(10);
    expect(sentTo(1)).toBe(13);
  });

  it("are not sent for each node that starts", () => {
    const network = new VirtualNetwork(1);
    for (const node of ALL.map((id) => network.add(id, ALL))) node.start();
    const sentTo = joinsOfNode5(network, 60);
    expect(sentTo(1)).toBe(6);
  });

  it("go to the representative and to a node that is being excluded every 50 ms", () => {
    const network = afterCrash();
    const untilExclusionMs = TIMEOUTS.tokenTimeoutMs + TIMEOUTS.consensusMs;
    joinsOfNode5(network, untilExclusionMs + 325);
    const sentTo = joinsOfNode5(network, 800);
    expect(sentTo(9)).toBe(2);
    expect(sentTo(1)).toBe(16);
    expect(sentTo(VICTIM)).toBe(16);
  });

  it.each([{ cNodes: [] }, { cNodes: [1] }, { cNodes: [7, 8, 23] }])(
    "exclude only the dead node when three in ten are lost, with C on $cNodes",
    ({ cNodes }) => {
      const network = afterCrash(cNodes);
      network.filter = ({ bytes }) => bytes[TYPE_AT] !== PacketType.join || network.random() > 0.3;
      network.run(TIMEOUTS.tokenTimeoutMs + TIMEOUTS.consensusMs + 500);
      expect(network.isRing(SURVIVORS)).toBe(true);
    },
  );
});

describe("probes in a large ring (spec totem 13.6)", () => {
  it.each([
    { cNodes: [], expected: [1, 6, 7] },
    { cNodes: [6, 8], expected: [1, 6, 7, 8, 9] },
  ])(
    "go to the representative and up to the second successor of ours, with C on $cNodes",
    ({ cNodes, expected }) => {
      const network = afterCrash(cNodes);
      const probed = new Set<number>();
      network.filter = ({ from, to, bytes }) => {
        const packet = new ByteSpan(bytes);
        const isProbe = bytes[TYPE_AT] === PacketType.holdCancel && isLivenessProbe(packet);
        if (from === 5 && isProbe && !decodeLivenessProbe(packet).isAnswer) probed.add(to);
        return true;
      };
      network.run(3000);
      expect(probed).toEqual(new Set(expected));
    },
  );

  it("make all nodes witnesses when one has evidence", () => {
    const network = afterCrash([], { trustPortUnreachable: true });
    network.run(50);
    network.nodes.get(12)!.totem.suspect(VICTIM, "refused");
    network.run(600);
    expect(network.isRing(SURVIVORS)).toBe(true);
  });
});
