import { describe, expect, it } from "vitest";
import type { TotemSettings } from "../src/index.ts";
import { totemConfig } from "../src/internal.ts";
import type { VirtualNetwork } from "../src/testing/virtual-network.ts";
import { PacketType, TYPE_AT } from "../src/wire/header.ts";
import { ring } from "./node-states.ts";

/** The value of heartbeatFailuresAllowed that turns the heartbeat off. */
const NO_HEARTBEAT = 0;

function reconfigure(network: VirtualNetwork, settings: TotemSettings): void {
  for (const { totem } of network.nodes.values()) totem.reconfigure(totemConfig(3, settings));
}

/** Milliseconds from the crash of node 3 to the loss of the token. */
function failover(network: VirtualNetwork): number {
  network.nodes.get(3)!.crash();
  const since = network.nowMs;
  network.runUntil(() => network.nodes.get(1)!.totem.state === "gather", 20_000);
  return network.nowMs - since;
}

describe("a live change of values (spec totem section 5)", () => {
  it.each([10_000, 400])(
    "replaces a token timeout of %i ms when the timer is next armed",
    (tokenTimeoutMs) => {
      const network = ring([1, 2, 3], { tokenTimeoutMs });
      reconfigure(network, { tokenTimeoutMs: 1000 });
      network.run(5000);
      const elapsed = failover(network);
      expect(elapsed).toBeGreaterThan(400);
      expect(elapsed).toBeLessThan(1001);
    },
  );

  it("does not change a running timer", () => {
    const network = ring([1, 2, 3], { tokenTimeoutMs: 3000 });
    network.nodes.get(3)!.crash();
    network.run(100);
    reconfigure(network, { tokenTimeoutMs: 200 });
    const since = network.nowMs;
    network.runUntil(() => network.nodes.get(1)!.totem.state === "gather", 20_000);
    expect(network.nowMs - since).toBeGreaterThan(2000);
  });

  /** Whether the crash of node 3 is detected by the heartbeat rather than the token timeout. */
  const heartbeatDetects = (network: VirtualNetwork): boolean => {
    failover(network);
    return network.nodes.get(2)!.logs.some((line) => line.includes("The heartbeat timed out"));
  };

  it("lets the heartbeat follow a longer token timeout", () => {
    const heartbeat = { heartbeatFailuresAllowed: 3 };
    const network = ring([1, 2, 3], { ...heartbeat, tokenTimeoutMs: 1000 });
    const ringSequence = () => network.nodes.get(1)!.totem.ringId.sequence;
    const before = ringSequence();
    reconfigure(network, { ...heartbeat, tokenTimeoutMs: 10_000 });
    network.run(30_000);
    expect(ringSequence()).toBe(before);
    expect(heartbeatDetects(network)).toBe(true);
  });

  it.each([
    { to: "on", before: NO_HEARTBEAT, after: 1, detects: true },
    { to: "off", before: 1, after: NO_HEARTBEAT, detects: false },
  ])("turns the heartbeat $to", ({ before, after, detects }) => {
    const network = ring([1, 2, 3], { heartbeatFailuresAllowed: before });
    reconfigure(network, { heartbeatFailuresAllowed: after });
    network.run(5000);
    expect(heartbeatDetects(network)).toBe(detects);
  });

  it("sends the packets of a raised window and max_messages", () => {
    const network = ring([1, 2, 3]);
    let sent = 0;
    let most = 0;
    const { filter } = network;
    network.filter = (packet) => {
      if (packet.from === 1 && packet.bytes[TYPE_AT] === PacketType.orfToken) sent = 0;
      if (packet.from === 1 && packet.to === 2 && packet.bytes[TYPE_AT] === PacketType.mcast) sent++;
      most = Math.max(most, sent);
      return filter(packet);
    };
    const flood = (count: number): void => {
      for (let i = 0; i < 200; i++) network.nodes.get(1)!.send("p".repeat(1380));
      network.runUntil(() => network.nodes.get(3)!.messages.length === count, 5000);
    };
    flood(200);
    expect(most).toBe(17);
    reconfigure(network, { windowSizePackets: 300, maxMessagesPackets: 60 });
    flood(400);
    expect(most).toBe(60);
  });

  it("stops warning when the warning is turned off", () => {
    const network = ring([1, 2, 3], { tokenTimeoutMs: 10_000, tokenWarningPercent: 10 });
    const { logs } = network.nodes.get(1)!;
    const warnings = (): number => logs.filter((line) => line.includes("Token has not been received")).length;
    network.nodes.get(2)!.crash();
    network.run(1500);
    expect(warnings()).toBe(1);
    reconfigure(network, { tokenTimeoutMs: 10_000, tokenWarningPercent: 0 });
    network.run(5000);
    expect(warnings()).toBe(2);
  });
});
