import { OWN } from "@corosync/totem/testing";
import { check } from "./target.ts";
import { reach, slowNetwork, WatchedNode } from "./watched-node.ts";

export const MEMBERSHIP_STATES = ["operational", "gather", "commit", "recovery"] as const;
export type StateName = (typeof MEMBERSHIP_STATES)[number];

const MCAST_HEADER_BYTES = 45;

interface Received {
  readonly atMs: number;
  readonly packet: Uint8Array;
  readonly from: string;
}

/** How a node reached a state: the number of messages it sent, and the packets it received from its peer. */
interface Recording {
  readonly nodeId: number;
  readonly messages: number;
  readonly received: readonly Received[];
}

const recordings = new Map<string, Recording>();

/**
 * Creates a node in the given state, whose peer has just fallen silent. It is node 1 if it is the representative, and
 * node 2 otherwise. In RECOVERY it holds messages of its old ring that the peer missed.
 */
export function nodeIn(state: StateName, representative: boolean): WatchedNode {
  const key = `${state} ${representative}`;
  let recording = recordings.get(key);
  if (recording === undefined) {
    recording = record(state, representative ? 1 : 2);
    recordings.set(key, recording);
  }
  return replay(recording);
}

/** All packets that the peer sent in the recording of a state. They serve as valid seeds. */
export function recordedPackets(state: StateName, representative: boolean): Uint8Array[] {
  nodeIn(state, representative);
  return recordings.get(`${state} ${representative}`)!.received.map(({ packet }) => packet);
}

/**
 * Wraps an mcast in another, as RECOVERY does (spec totem 8.1). The running node's ring id and sequence are filled in
 * later.
 */
export function encapsulated(mcast: Uint8Array): Uint8Array {
  const packet = new Uint8Array(MCAST_HEADER_BYTES + mcast.length);
  packet.set(mcast.subarray(0, MCAST_HEADER_BYTES));
  packet.set(mcast, MCAST_HEADER_BYTES);
  packet[4] = 1;
  new DataView(packet.buffer).setUint32(17, 1, true);
  return packet;
}

function record(state: StateName, nodeId: number): Recording {
  const network = slowNetwork();
  const received: Received[] = [];
  const nodes = [1, 2].map((id) => new WatchedNode(network, id));
  const subject = nodes[nodeId - 1]!;
  const receive = subject.receive.bind(subject);
  subject.receive = (packet, from) => {
    if (from !== OWN) received.push({ atMs: network.nowMs, packet, from });
    receive(packet, from);
  };
  for (const node of nodes) node.start();
  const inState = (): boolean => subject.totem.state === state;
  if (state === "gather" || state === "commit") {
    reach(network, () => inState() && received.length > 0, state);
    return { nodeId, messages: 0, received };
  }
  reach(network, () => network.isRing([1, 2]), "a ring of two");
  for (let i = 0; i < MESSAGES; i++) for (const node of nodes) node.send(text(i));
  if (state === "recovery") {
    // The peer misses what is sent from here on, then the token gets lost and a new ring is formed.
    network.filter = ({ from, bytes }) => !(from === nodeId && bytes[3] === 1);
    network.run(5);
    network.filter = ({ bytes }) => bytes[3] !== 0;
    reach(network, () => subject.totem.state === "gather", "gather");
    network.filter = () => true;
    reach(network, inState, state);
  } else {
    network.run(20);
  }
  check(inState(), `recording of ${state} ended in ${subject.totem.state}`);
  return { nodeId, messages: MESSAGES, received };
}

const MESSAGES = 12;

/** The text of a message. The longer ones need fragmentation. */
function text(message: number): string {
  return "m".repeat(4 + 100 * message);
}

function replay({ nodeId, messages, received }: Recording): WatchedNode {
  const network = slowNetwork();
  const node = new WatchedNode(network, nodeId);
  node.start();
  let left = messages;
  for (const { atMs, packet, from } of received) {
    while (network.step(atMs - 0.001));
    network.nowMs = atMs;
    node.receive(packet, from);
    if (left > 0 && node.totem.state === "operational" && node.totem.members.length === 2)
      for (; left > 0; left--) node.send(text(messages - left));
  }
  return node;
}
