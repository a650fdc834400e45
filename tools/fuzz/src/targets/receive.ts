import { type Authkey, authkeyFromBytes, createEnvelope } from "@corosync/crypto";
import { PacketReceiver, ReplayFilter } from "../internals.ts";
import { encapsulated, MEMBERSHIP_STATES, nodeIn, recordedPackets, type StateName } from "../ring-states.ts";
import {
  decodeSteps,
  encodeSteps,
  livePacket,
  mutateSteps,
  PacketFlag,
  packetStep,
  type Step,
  StepKind,
  step,
  stepFields,
} from "../steps.ts";
import { check, type Target } from "../target.ts";
import { reach, WatchedNode } from "../watched-node.ts";

/** Bits of the set-up byte. */
const SetUp = { representative: 1, slowAcknowledgement: 2, honestPeer: 4 } as const;

const ATTACKER = "10.0.0.9";
const HELLO = "hello";
const HELLO_MS = 500;

/** Ids and sequences that the nodes of these rings have. */
export const VALUES = [1, 2, 3, 9, 4, 5, 8, 9, 12, 16, 2 ** 32 - 1, 0x100000, 0x10000000];
export const COVERS = [
  "packages/totem/dist/wire/",
  "packages/totem/dist/ring/",
  "packages/totem/dist/group/",
];

/** How a packet enters the node: directly, or through the envelope as in the transports. */
type Entry = (node: WatchedNode, packet: Uint8Array, flags: number) => void;

const bare: Entry = (node, packet) => node.receive(packet, ATTACKER);

const key: Authkey = authkeyFromBytes(
  Uint8Array.from({ length: 128 }, (_, i) => (i * 7 + 1) & 0xff),
  "fuzz",
);
const envelope = createEnvelope({
  cipher: "aes256",
  hash: "sha256",
  key,
  fillRandom: (bytes) => bytes.fill(7),
})!;
const sealedBytes = new Uint8Array(65_536);

/** A packet mutated before sealing imitates a faulty member; one mutated afterwards imitates an outsider. */
const sealed: Entry = (node, packet, flags) => {
  let refusals = 0;
  const filter = new ReplayFilter({
    nodeId: node.nodeId,
    envelope,
    // Every nonce is zero, so that an input can answer a challenge.
    fillRandom: () => undefined,
    now: () => 0,
    peers: () => [],
    send: () => undefined,
    sendsToAll: false,
    restarted: () => undefined,
    restored: () => undefined,
    log: () => undefined,
  });
  const packets = new PacketReceiver([], filter);
  packets.receiver = {
    receive: (opened, from) => {
      check((flags & PacketFlag.unsealed) === 0, "accepts an unsealed packet");
      node.input(() => node.totem.receive(opened, from));
    },
    refused: (from, reason) => {
      check(from === ATTACKER && reason.length > 0, "rejects a packet without naming sender and reason");
      refusals++;
    },
    multicastSent: () => undefined,
    suspect: () => undefined,
    heard: () => undefined,
    pathChanged: () => undefined,
  };
  if ((flags & PacketFlag.unsealed) !== 0) {
    packets.take(packet, 0, packet.length, ATTACKER);
    // An empty datagram only tests whether the port is open, so it is dropped without a report.
    check(refusals === Math.min(packet.length, 1), "does not report an unsealed packet once");
    return;
  }
  if (envelope.sealedLength(packet.length) > sealedBytes.length) return;
  const length = envelope.seal(packet, 0, packet.length, sealedBytes, 0);
  const altered = (flags & PacketFlag.altered) !== 0;
  if (altered) sealedBytes[(packet[0] ?? 0) % length]! ^= 1 << ((packet[1] ?? 0) & 7);
  packets.take(sealedBytes, 0, length, ATTACKER);
  check(refusals === (altered ? 1 : 0), altered ? "accepts an altered packet" : "rejects a sealed packet");
};

/** Feeds packets and time to a whole node in one state, and then checks that it recovers. */
function receiveTarget(name: string, state: StateName, entry: Entry): Target {
  return {
    name,
    weight: 4,
    covers: COVERS,
    seeds,
    values: VALUES,
    fields: stepFields,
    mutate: (input, other, random) => mutateSteps(input, other, VALUES, random),
    run: (input) => {
      const setUp = input[0] ?? 0;
      const node = nodeIn(state, (setUp & SetUp.representative) !== 0);
      node.acknowledge = (setUp & SetUp.slowAcknowledgement) === 0;
      for (const item of decodeSteps(input)) takeStep(item, node, entry);
      node.acknowledge = true;
      node.totem.groups.acknowledgeTransition();
      recoversAlone(node);
      if ((setUp & SetUp.honestPeer) !== 0) findsPeer(node);
    },
  };
}

export function takeStep(item: Step, node: WatchedNode, entry: Entry = bare): void {
  const { network } = node;
  switch (item.kind) {
    case StepKind.packet:
      entry(node, livePacket(item, node), item.flags);
      return;
    case StepKind.time:
      network.run(item.value * 2);
      return;
    case StepKind.events:
      for (let i = 0; i < item.value % 16; i++) network.step();
      return;
    case StepKind.send:
      node.send("m".repeat(4 + item.value * 20));
      return;
    default:
      node.totem.groups.acknowledgeTransition();
  }
}

/** Checks that the node, left alone, forms a ring of one that delivers messages. */
function recoversAlone(node: WatchedNode): void {
  reach(node.network, () => node.network.isRing([node.nodeId]), "a ring of this node alone");
  checkDelivery(node, node, "its own message");
}

/** Sends messages until one arrives. One that follows a forged fragment may be lost, but not all of them. */
function checkDelivery(from: WatchedNode, to: WatchedNode, what: string): void {
  const { network } = from;
  to.seen.length = 0;
  let next = network.nowMs;
  const arrived = (): boolean => {
    if (network.nowMs >= next) {
      from.send(HELLO);
      next = network.nowMs + HELLO_MS;
    }
    return to.messages.includes(HELLO);
  };
  reach(network, arrived, what);
}

/** Checks that a fresh node, which has seen no hostile packet, still forms a ring with this one. */
function findsPeer(node: WatchedNode): void {
  const peer = new WatchedNode(node.network, node.nodeId === 1 ? 2 : 1);
  peer.start();
  findEachOther(node, peer);
}

/** Two nodes form a ring, and messages of each reach the other. */
export function findEachOther(first: WatchedNode, second: WatchedNode): void {
  const { network } = first;
  reach(network, () => network.isRing([1, 2]), "a ring with an honest peer");
  checkDelivery(first, second, "a message to the peer");
  checkDelivery(second, first, "a message of the peer");
}

function recordedSeeds(): Uint8Array[] {
  const seeds: Uint8Array[] = [];
  for (const representative of [false, true]) {
    const setUp = representative ? SetUp.representative : 0;
    const packets = MEMBERSHIP_STATES.flatMap((other) => recordedPackets(other, representative));
    const byKind = new Map<string, Uint8Array>();
    for (const packet of packets) {
      byKind.set(`${packet[3]} ${packet[4]} ${packet.length}`, packet);
      if (packet[3] === 1) byKind.set(`encapsulated ${packet.length}`, encapsulated(packet));
    }
    for (const packet of byKind.values()) {
      seeds.push(encodeSteps(setUp, [packetStep(packet)]));
      seeds.push(encodeSteps(setUp | SetUp.honestPeer, [packetStep(packet, PacketFlag.ownRing)]));
      seeds.push(
        encodeSteps(setUp | SetUp.slowAcknowledgement, [
          step(StepKind.send, 40),
          packetStep(packet, PacketFlag.ownRing | PacketFlag.ownSequences),
          step(StepKind.events, 3),
          packetStep(packet, PacketFlag.ownRing | PacketFlag.ownSequences),
          step(StepKind.time, 200),
        ]),
      );
    }
  }
  return seeds;
}

const seeds = recordedSeeds();

export const receiveTargets: readonly Target[] = MEMBERSHIP_STATES.flatMap((state) => [
  receiveTarget(`receive-${state}`, state, bare),
  receiveTarget(`receive-${state}-sealed`, state, sealed),
]);
