import { describe, expect, it } from "vitest";
import { totemConfig } from "../src/index.ts";
import { NO_QUARANTINE } from "../src/ring/totem-config.ts";
import { VirtualNetwork } from "../src/testing/virtual-network.ts";

const ALL = [1, 2, 3];
const QUARANTINE_MS = 25_000;
/** Ample for a merge, and far less than the quarantine time. */
const MERGE_MS = 3000;

function ring(quarantineMs: number, cNodes: number[] = []): VirtualNetwork {
  const network = new VirtualNetwork();
  network.delayMs = 2;
  network.cNodes = cNodes;
  for (const id of ALL) network.add(id, ALL, { quarantineMs }).start();
  network.runUntil(() => network.isRing(ALL));
  return network;
}

function cutOffNode3Twice(network: VirtualNetwork): void {
  for (let i = 0; i < 2; i++) {
    network.split([1, 2], [3]);
    network.runUntil(() => network.isRing([1, 2]) && network.isRing([3]));
    network.run(MERGE_MS);
    network.heal();
    network.run(MERGE_MS);
  }
}

function reconfigure(network: VirtualNetwork, quarantineMs: number): void {
  for (const { totem } of network.nodes.values())
    totem.reconfigure(totemConfig(ALL.length, { quarantineMs }));
  network.run(MERGE_MS);
}

const membersOf = (network: VirtualNetwork) => network.nodes.get(1)!.totem.members;

describe("a quarantine time of 0 (spec totem 6.8)", () => {
  it("lets a node return at once from repeated failures", () => {
    const network = ring(NO_QUARANTINE);
    cutOffNode3Twice(network);
    expect(membersOf(network)).toEqual(ALL);
  });

  it("ends a quarantine when it is set in a running ring", () => {
    const network = ring(QUARANTINE_MS);
    cutOffNode3Twice(network);
    expect(membersOf(network)).toEqual([1, 2]);
    reconfigure(network, NO_QUARANTINE);
    expect(membersOf(network)).toEqual(ALL);
  });

  it("can be replaced again, after which a quarantine begins and ends as usual", () => {
    const network = ring(QUARANTINE_MS);
    cutOffNode3Twice(network);
    reconfigure(network, NO_QUARANTINE);
    reconfigure(network, QUARANTINE_MS);
    cutOffNode3Twice(network);
    expect(membersOf(network)).toEqual([1, 2]);
    network.run(QUARANTINE_MS);
    expect(membersOf(network)).toEqual(ALL);
  });
});

it("a ring with a C member does not wait for the quarantine time when the node returns with C (spec totem 6.8)", () => {
  const network = ring(QUARANTINE_MS, [1]);
  const restartNode3 = () => {
    const old = network.nodes.get(3)!;
    old.crash();
    network.runUntil(() => network.isRing([1, 2]));
    network.add(3, ALL, {}, old.storedSequence).start();
    network.run(MERGE_MS);
  };
  restartNode3();
  restartNode3();
  expect(membersOf(network)).toEqual([1, 2]);
  network.cNodes = [1, 3];
  restartNode3();
  expect(membersOf(network)).toEqual(ALL);
});
