import { describe, expect, it } from "vitest";
import { totemConfig } from "../src/internal.ts";
import { NO_QUARANTINE } from "../src/ring/totem-config.ts";
import { VirtualNetwork } from "../src/testing/virtual-network.ts";

const ALL = [1, 2, 3];
const QUARANTINE_MS = 25_000;
/** Ample for a merge, and far less than the quarantine time. */
const MERGE_MS = 3000;

function ring(quarantineMs: number): VirtualNetwork {
  const network = new VirtualNetwork();
  network.delayMs = 2;
  for (const id of ALL) network.add(id, ALL, { quarantineMs }).start();
  network.runUntil(() => network.isRing(ALL));
  return network;
}

/** Each cut is too short for an exclusion, but longer than the token timeout, and little is delivered in between. */
function stallByNode3(network: VirtualNetwork): void {
  for (let i = 0; i < 10; i++) {
    network.split([1, 2], [3]);
    network.run(7000);
    network.heal();
    network.run(200);
  }
  network.run(MERGE_MS);
}

function reconfigure(network: VirtualNetwork, quarantineMs: number): void {
  for (const { totem } of network.nodes.values())
    totem.reconfigure(totemConfig(ALL.length, { quarantineMs }));
  network.run(MERGE_MS);
}

const membersOf = (network: VirtualNetwork) => network.nodes.get(1)!.totem.members;

describe("a quarantine time of 0 (spec totem 6.8)", () => {
  it("keeps a node that stalls the ring", { tags: "slow" }, () => {
    const network = ring(NO_QUARANTINE);
    stallByNode3(network);
    expect(membersOf(network)).toEqual(ALL);
  });

  it("ends a quarantine when it is set in a running ring", { tags: "slow" }, () => {
    const network = ring(QUARANTINE_MS);
    stallByNode3(network);
    expect(membersOf(network)).toEqual([1, 2]);
    reconfigure(network, NO_QUARANTINE);
    expect(membersOf(network)).toEqual(ALL);
  });

  it("can be replaced again, after which a quarantine begins and ends as usual", { tags: "slow" }, () => {
    const network = ring(QUARANTINE_MS);
    stallByNode3(network);
    reconfigure(network, NO_QUARANTINE);
    reconfigure(network, QUARANTINE_MS);
    stallByNode3(network);
    expect(membersOf(network)).toEqual([1, 2]);
    network.run(QUARANTINE_MS);
    expect(membersOf(network)).toEqual(ALL);
  });
});

it("a quarantine ends although the node returns with C, which answers no probes (spec totem 6.8)", {
  tags: "slow",
}, () => {
  const network = ring(QUARANTINE_MS);
  stallByNode3(network);
  const old = network.nodes.get(3)!;
  old.crash();
  network.cNodes = [3];
  network.add(3, ALL, {}, old.storedSequence).start();
  network.run(MERGE_MS);
  expect(membersOf(network)).toEqual([1, 2]);
  network.run(QUARANTINE_MS);
  expect(membersOf(network)).toEqual(ALL);
});
