import { ByteSpan } from "@corosync/codec";
import { Authkey, createEnvelope } from "@corosync/crypto";
import { ALL_RECEIVERS, fillSystemRandom, ReceivedLabel } from "@corosync/crypto/internal";
import { describe, expect, it } from "vitest";
import { HEADER_BYTES, PacketType, writeHeader } from "../wire/header.ts";
import { encodeOutOfBand } from "../wire/out-of-band.ts";
import { ReplayFilter } from "./replay-filter.ts";

const PEERS = [1, 2, 3].map((nodeId) => ({ nodeId, address: `10.0.0.${nodeId}`, port: 5405 }));
const key = new Authkey(new Uint8Array(128).fill(1));
const envelope = createEnvelope({ cipher: "aes256", hash: "sha256", key, fillRandom: fillSystemRandom })!;

/** A packet that names a node in its header and as `system_from`. */
function packetOf(type: number, nodeId: number): Uint8Array {
  const view = new DataView(new ArrayBuffer(60));
  writeHeader(view, 0, type, 0, nodeId);
  view.setUint32(HEADER_BYTES, nodeId, true);
  return new Uint8Array(view.buffer);
}

function unlabelled(packet: Uint8Array): Uint8Array {
  const sealed = new Uint8Array(envelope.sealedLength(packet.length));
  envelope.seal(packet, 0, packet.length, sealed, 0);
  return sealed;
}

/** Filters on a network on which each step takes half a round trip. */
class Network {
  nowMs = 0;
  inTransit: { readonly from: number; readonly to: number; readonly sealed: Uint8Array }[] = [];
  readonly filters = new Map<number, ReplayFilter>();
  readonly events: string[] = [];
  /** The members that all nodes list. Node n runs at the n-th address, whichever id is listed there. */
  peers = PEERS;
  readonly addressed: number[] = [];
  readonly deaf = new Set<number>();
  isOverloaded = false;

  /** @param index the first random number, which is the index */
  start(nodeId: number, index?: number): void {
    let first = index;
    const filter = new ReplayFilter({
      ...{ nodeId, envelope, sendsToAll: false, now: () => this.nowMs, peers: () => this.peers },
      fillRandom: (bytes) => {
        if (first === undefined) fillSystemRandom(bytes);
        else bytes.fill(first);
        first = undefined;
      },
      send: (to, sealed) => {
        this.addressed.push(to);
        const at = this.peers.findIndex((peer) => peer.nodeId === to) + 1;
        if (this.filters.has(at)) this.inTransit.push({ from: nodeId, to: at, sealed });
      },
      isOverloaded: () => this.isOverloaded,
      restarted: (other) => this.events.push(`${other} has restarted`),
      restored: () => this.events.push(`${nodeId} was restored`),
      log: (_level, text) => this.events.push(text),
    });
    this.filters.set(nodeId, filter);
  }

  /** Sends a packet to node 2, and returns it as it is on the wire. */
  send(type: number, receiver = ALL_RECEIVERS, from = 1): Uint8Array {
    const filter = this.filters.get(from)!;
    const packet = packetOf(type, from);
    filter.multicasts(packet);
    const sealed = new Uint8Array(filter.guard.sealedLength(packet.length));
    filter.guard.seal(packet, 0, packet.length, sealed, 0, receiver);
    this.inTransit.push({ from, to: 2, sealed });
    return sealed;
  }

  admits(to: number, sealed: Uint8Array, from = 1): boolean {
    const filter = this.filters.get(to)!;
    const opened = new ByteSpan(new Uint8Array(200));
    const label = new ReceivedLabel();
    opened.length = filter.guard.open(sealed, 0, sealed.length, opened.bytes, 0, label);
    return filter.judge(opened, label, `10.0.0.${from}`) === "pass";
  }

  /** Returns how many packets node 2 has admitted in each step, until the network is empty. */
  run(): number[] {
    const admitted: number[] = [];
    while (this.inTransit.length > 0) {
      const arriving = this.inTransit.splice(0).filter(({ to }) => !this.deaf.has(to));
      admitted.push(
        arriving.filter(({ from, to, sealed }) => this.admits(to, sealed, from) && to === 2).length,
      );
    }
    this.nowMs += 200;
    return admitted;
  }
}

function proven(index?: number): Network {
  const network = new Network();
  network.start(1, index);
  network.start(2);
  network.send(PacketType.join);
  network.run();
  network.nowMs += 1000;
  return network;
}

describe("replay protection on udpu and udp (spec replay 5)", () => {
  it("delays the first join by one round trip, and reports a restart", () => {
    const network = proven();
    network.start(1);
    network.send(PacketType.join);
    expect(network.run().indexOf(1)).toBe(2);
    expect(network.events).toEqual(["1 has restarted"]);
  });

  it("refuses a packet that comes again, from any address, or that was for another node", () => {
    const network = proven();
    const sealed = network.send(PacketType.mcast);
    expect(network.run()).toEqual([1]);
    const { report } = network.filters.get(2)!;
    report.packets = 0;
    const token = network.send(PacketType.orfToken, 3);
    expect([network.admits(2, sealed), network.admits(2, sealed, 3), network.admits(2, token)]).toEqual([
      false,
      false,
      false,
    ]);
    expect([report.packets, network.admits(1, sealed, 2)]).toEqual([3, false]);
  });

  it("refuses the withheld packets of a node outside the ring, and admits it after one challenge", () => {
    const network = proven();
    const [withheld, later] = [network.send(PacketType.join), network.send(PacketType.join)];
    network.inTransit = [];
    network.nowMs += 1000;
    network.filters.get(2)!.guard.doubtOthers([2, 3]);
    expect(network.admits(2, withheld)).toBe(false);
    network.run();
    network.send(PacketType.mergeDetect);
    expect([network.run(), network.admits(2, later), network.events]).toEqual([[1], false, []]);
  });

  it("reaches a node that is listed with a guessed id", () => {
    const network = new Network();
    network.peers = PEERS.map((peer) => ({ ...peer, nodeId: peer.nodeId + 100 }));
    for (const nodeId of [1, 2]) network.start(nodeId);
    network.send(PacketType.join);
    expect(network.admits(2, network.inTransit.pop()!.sealed)).toBe(false);
    expect(network.addressed).toContain(101);
    expect(network.run()).toContain(1);
  });

  it.each([
    ["a listed node that has moved to", [3, 2, 1]],
    ["a new node that has replaced a proven one at", [3, 2]],
  ])("reaches %s the address of another id", (_case, idsByAddress) => {
    const network = proven();
    network.start(3);
    network.send(PacketType.join, ALL_RECEIVERS, 3);
    network.run();
    network.filters.delete(3);
    network.start(1);
    network.peers = idsByAddress.map((nodeId, i) => ({ ...PEERS[i]!, nodeId }));
    network.send(PacketType.join);
    expect(network.run()).toContain(1);
  });

  it("accepts an unproven announcement once", () => {
    const network = new Network();
    for (const nodeId of [1, 2]) network.start(nodeId);
    const { guard } = network.filters.get(1)!;
    const packet = encodeOutOfBand(1, Uint8Array.of(1, 2, 5));
    const sealed = new Uint8Array(guard.sealedLength(packet.length));
    guard.seal(packet, 0, packet.length, sealed, 0, ALL_RECEIVERS);
    expect(network.admits(2, sealed)).toBe(true);
    network.nowMs += 60_000;
    expect(network.admits(2, sealed)).toBe(false);
  });

  it("admits a node again that was restored from a snapshot", () => {
    const network = proven(5);
    for (let i = 0; i < 100; i++) network.send(PacketType.mcast);
    network.run();
    network.start(1, 5);
    network.send(PacketType.mergeDetect);
    network.run();
    network.send(PacketType.mergeDetect);
    expect(network.run()).toEqual([1]);
    expect(network.events).toContain("1 has restarted");
    expect(network.events).toContain("1 was restored");
  });

  it("says why it keeps out an unlabelled process that has replaced a labelled one", () => {
    const network = proven();
    network.filters.delete(1);
    for (let i = 0; i < 20; i++) {
      network.admits(2, unlabelled(packetOf(PacketType.mergeDetect, 1)));
      network.run();
    }
    expect(network.events.filter((line) => line.startsWith("Node 1"))).toEqual([
      expect.stringContaining("or that node now runs C Corosync"),
    ]);
  });

  it.each([
    ["in", [1, 2]],
    ["outside", [2]],
  ])("takes the recorded packets of a dead node %s the ring for no one-way link", (_where, members) => {
    const network = proven();
    const recorded = network.send(PacketType.mergeDetect);
    network.run();
    network.filters.delete(1);
    network.filters.get(2)!.guard.doubtOthers(members);
    for (let i = 0; i < 20; i++) {
      network.admits(2, recorded);
      network.run();
    }
    expect([network.filters.get(2)!.isOneWay(1), ...network.events]).toEqual([
      false,
      expect.stringContaining("the packet has arrived before"),
    ]);
  });

  it("admits a mcast that an unlabelled node retransmits", () => {
    const mcast = unlabelled(packetOf(PacketType.mcast, 1));
    const network = proven();
    expect([network.admits(2, mcast, 3), network.admits(2, mcast, 1)]).toEqual([true, false]);
  });

  it("advises checking this host if none of the others answers its challenges", () => {
    const network = new Network();
    network.peers = [1, 2, 3].map((nodeId) => ({ ...PEERS[0]!, nodeId, address: `10.0.0.${nodeId}` }));
    for (const nodeId of [1, 2, 3]) network.start(nodeId);
    network.deaf.add(1).add(3);
    for (let i = 0; i < 25; i++) {
      for (const from of network.deaf) network.send(PacketType.mergeDetect, ALL_RECEIVERS, from);
      network.run();
    }
    expect(network.events.filter((line) => line.includes("check this host first"))).toHaveLength(2);
  });

  it("reports a node that answers no challenge as behind a one-way link, until it does", () => {
    const network = new Network();
    for (const nodeId of [1, 2]) network.start(nodeId);
    const isOneWayAfter = (packets: number) => {
      for (let i = 0; i < packets; i++) {
        network.send(PacketType.mergeDetect);
        network.run();
      }
      return network.filters.get(2)!.isOneWay(1);
    };
    network.deaf.add(1);
    expect([isOneWayAfter(5), isOneWayAfter(20)]).toEqual([false, true]);
    network.deaf.clear();
    expect(isOneWayAfter(1)).toBe(false);
    expect(network.events.filter((line) => line.startsWith("Node 1"))).toEqual([
      expect.stringContaining("does not receive our packets. Check that UDP port 5405 is open"),
      "Node 1 receives our packets again.",
    ]);
  });

  it("does not advise opening a port while this node is overloaded", () => {
    const network = new Network();
    for (const nodeId of [1, 2]) network.start(nodeId);
    network.deaf.add(1);
    network.isOverloaded = true;
    for (let i = 0; i < 25; i++) {
      network.send(PacketType.mergeDetect);
      network.run();
    }
    expect(network.events.filter((line) => line.startsWith("Node 1"))).toEqual([
      expect.stringMatching(/our packets\. This node is short of processor time/),
    ]);
  });
});
