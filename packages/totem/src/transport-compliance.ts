import { deepEqual, equal, ok } from "node:assert/strict";
import { PacketBatch } from "./ring/environment.ts";
import { totemConfig } from "./ring/totem-config.ts";
import type { Member, OpenTransport, Transport } from "./transport/transport.ts";
import { HEADER_BYTES, PacketType, writeHeader } from "./wire/header.ts";
import { Encapsulated } from "./wire/mcast.ts";

/** The test network on which a compliance test of a transport runs. Create a separate network for each test. */
export interface TransportNetwork {
  /**
   * Returns a member list with the node ids 1 to `count`. No other test network may use the same addresses, and
   * repeated calls must return the same addresses.
   */
  members(count: number): readonly Member[];
  /** Opens the transport under test for one node. */
  readonly open: OpenTransport;
  /**
   * Waits until `condition` returns true.
   * @throws if the wait takes too long
   */
  until(condition: () => boolean): Promise<void>;
}

/** A test of one guarantee of `Transport`, usable with any test framework. */
export interface TransportCase {
  readonly name: string;
  /**
   * Runs the test on the given network.
   * @throws if the transport violates the guarantee
   */
  run(network: TransportNetwork): Promise<void>;
}

/** A packet that a transport has passed on or refused. */
type Arrival =
  | { readonly kind: "received"; readonly text: string; readonly length: number }
  | { readonly kind: "refused"; readonly from: string; readonly reason: string };

/** A node on the network, and the packets that it received. */
interface End {
  readonly nodeId: number;
  readonly transport: Transport;
  readonly heard: Arrival[];
}

const CONTROL = PacketType.mergeDetect;
const TOKEN = PacketType.orfToken;
const MCAST = PacketType.mcast;
/** Separates the text of a packet from its padding. */
const TEXT_END = ".";
/** The sender in the header of a packet, unless it is the first that its node sends. */
const HEADER_NODE_ID = 1;

/** Builds a packet from a Totem header and a text, padded to `length` bytes. */
function packet(type: number, text: string, length = 0, nodeId = HEADER_NODE_ID): Uint8Array {
  const body = new TextEncoder().encode(text + TEXT_END);
  const bytes = new Uint8Array(Math.max(length, HEADER_BYTES + body.length));
  writeHeader(new DataView(bytes.buffer), 0, type, Encapsulated.normal, nodeId);
  bytes.set(body, HEADER_BYTES);
  return bytes;
}

function batch(packets: readonly Uint8Array[]): PacketBatch {
  const made = new PacketBatch(packets.length);
  made.bytes = Buffer.concat(packets);
  let at = 0;
  for (const { length } of packets) {
    made.add(at, length);
    at += length;
  }
  return made;
}

function received(text: string, length: number): Arrival {
  return { kind: "received", text, length };
}

function hasReceived({ heard }: End, text: string): boolean {
  return heard.some((arrival) => arrival.kind === "received" && arrival.text === text);
}

async function openEnd({ open }: TransportNetwork, nodeId: number, members: readonly Member[]): Promise<End> {
  const transport = await open({
    nodeId,
    members,
    config: totemConfig(members.length),
    log: () => undefined,
  });
  const heard: Arrival[] = [];
  transport.start({
    receive: (span) => {
      const body = new TextDecoder().decode(span.copy(HEADER_BYTES));
      const text = body.slice(0, body.indexOf(TEXT_END));
      heard.push(received(text, span.length));
    },
    refused: (from, reason) => heard.push({ kind: "refused", from, reason }),
    multicastSent: () => undefined,
    suspect: () => undefined,
    heard: () => undefined,
    pathChanged: () => undefined,
  });
  return { nodeId, transport, heard };
}

/** Opens nodes and waits until each hears the others. */
async function connected(network: TransportNetwork, count: number): Promise<readonly End[]> {
  const members = network.members(count);
  const ends: End[] = [];
  for (const { nodeId } of members) ends.push(await openEnd(network, nodeId, members));
  await reach(network, ends, ends);
  return ends;
}

/** Waits until each node of `from` is heard by all other nodes of `to`, then clears their received packets. */
async function reach(network: TransportNetwork, from: readonly End[], to: readonly End[]): Promise<void> {
  for (const sender of from) {
    const others = to.filter((end) => end !== sender);
    const name = `hello ${from.indexOf(sender)}`;
    await network.until(() => {
      sender.transport.multicastControl(packet(CONTROL, name, 0, sender.nodeId));
      return others.every((end) => hasReceived(end, name));
    });
  }
  await flush(network, to);
}

/** Waits for all packets in flight, then clears the received packets. */
async function flush(network: TransportNetwork, ends: readonly End[]): Promise<void> {
  const markerOf = (end: End) => `last ${ends.indexOf(end)}`;
  for (const end of ends) end.transport.multicastControl(packet(CONTROL, markerOf(end)));
  for (const receiver of ends) {
    const senders = ends.filter((end) => end !== receiver);
    const isHeard = (sender: End) => hasReceived(receiver, markerOf(sender));
    await network.until(() => senders.every(isHeard));
  }
  for (const { heard } of ends) heard.length = 0;
}

async function close(ends: readonly End[]): Promise<void> {
  await Promise.all(ends.map(({ transport }) => transport.close()));
}

/**
 * The compliance tests that every implementation of `Transport` must pass. Run each test on a separate network.
 *
 * @example
 * ```ts
 * import { test } from "node:test";
 * import { setTimeout } from "node:timers/promises";
 * import { createMemoryNetwork } from "@corosync/totem";
 * import { transportCases } from "@corosync/totem/transport-compliance";
 *
 * for (const { name, run } of transportCases) {
 *   test(name, () =>
 *     run({
 *       open: createMemoryNetwork().transport, // pass your own transport here
 *       members: (count) => Array.from({ length: count }, (_, i) => ({ nodeId: i + 1, addresses: [`node${i + 1}`] })),
 *       async until(condition) {
 *         const signal = AbortSignal.timeout(5000);
 *         while (!condition()) await setTimeout(10, undefined, { signal });
 *       },
 *     }),
 *   );
 * }
 * ```
 */
export const transportCases: readonly TransportCase[] = [
  {
    name: "delivers a batch intact and in order to every member except the sender",
    run: async (network) => {
      const ends = await connected(network, 3);
      const [sender, ...others] = ends;
      ok(sender);
      const { packetBytes } = sender.transport;
      const lengths = [20, 21, 500, packetBytes, 20, packetBytes - 1, 1000];
      const packets = lengths.map((length, i) => packet(MCAST, `m${i}`, length));
      sender.transport.multicast(batch(packets));
      const expected = lengths.map((length, i) => received(`m${i}`, length));
      for (const { heard } of others) deepEqual(heard, [], "packets must not be delivered synchronously");
      await network.until(() => others.every(({ heard }) => heard.length >= expected.length));
      for (const { heard } of others) deepEqual(heard, expected);
      deepEqual(sender.heard, []);
      await close(ends);
    },
  },
  {
    name: "delivers a token unchanged, only to its recipient, and after earlier packets",
    run: async (network) => {
      const ends = await connected(network, 3);
      const [sender, receiver, other] = ends;
      ok(sender && receiver && other);
      sender.transport.multicast(batch([packet(MCAST, "before", 30)]));
      const token = packet(TOKEN, "token", 60);
      ok(sender.transport.sendToken(2, token, 40));
      token.fill(0xff);
      await network.until(() => receiver.heard.length === 2);
      deepEqual(receiver.heard, [received("before", 30), received("token", 40)]);
      await network.until(() => other.heard.length > 0);
      deepEqual(other.heard, [received("before", 30)]);
      await close(ends);
    },
  },
  {
    name: "reports which nodes are configured, whether or not they are running",
    run: async (network) => {
      const members = network.members(2);
      const { transport } = await openEnd(network, 1, members);
      equal(transport.sendToken(2, packet(TOKEN, "token", 20), 20), true);
      equal(transport.sendToken(3, packet(TOKEN, "token", 20), 20), false);
      await transport.close();
    },
  },
  {
    name: "drops packets from a removed member until it is added again",
    run: async (network) => {
      const ends = await connected(network, 3);
      const [one, two, three] = ends;
      ok(one && two && three);
      const members = network.members(3);
      await one.transport.setMemberList(members.slice(0, 2));
      equal(one.transport.sendToken(3, packet(TOKEN, "token", 20), 20), false);
      await notHeard(network, three, one, two);
      await one.transport.setMemberList(members);
      await reach(network, ends, ends);
      await close(ends);
    },
  },
  {
    name: "drops packets from a blocked node until it is unblocked",
    run: async (network) => {
      const ends = await connected(network, 3);
      const [one, two, three] = ends;
      ok(one && two && three);
      one.transport.block([3]);
      await notHeard(network, three, one, two);
      one.transport.block([]);
      await reach(network, ends, ends);
      await close(ends);
    },
  },
  {
    name: "keeps working after it has discarded pending packets",
    run: async (network) => {
      const ends = await connected(network, 2);
      for (const { transport } of ends) transport.discardPending();
      await reach(network, ends, ends);
      await close(ends);
    },
  },
  {
    name: "neither receives nor throws after it is closed",
    run: async (network) => {
      const ends = await connected(network, 3);
      const [closed, ...others] = ends;
      ok(closed);
      await closed.transport.close();
      closed.transport.multicastControl(packet(CONTROL, "late"));
      closed.transport.multicast(batch([packet(MCAST, "late")]));
      await reach(network, others, others);
      deepEqual(closed.heard, []);
      await close(ends);
    },
  },
  {
    name: "shows each link to a member as connected, if it reports its links",
    run: async (network) => {
      const ends = await connected(network, 2);
      const { transport } = ends[0]!;
      await network.until(() => transport.links?.(2).every((link) => link.connected) ?? true);
      await close(ends);
    },
  },
];

/** Checks that a message from `sender` now reaches `bystander`, but not `blocker`. */
async function notHeard(network: TransportNetwork, sender: End, blocker: End, bystander: End): Promise<void> {
  sender.transport.multicastControl(packet(CONTROL, "unheard"));
  await network.until(() => hasReceived(bystander, "unheard"));
  bystander.transport.multicastControl(packet(CONTROL, "then"));
  await network.until(() => hasReceived(blocker, "then"));
  ok(!hasReceived(blocker, "unheard"), "a packet was received that should have been dropped");
}
